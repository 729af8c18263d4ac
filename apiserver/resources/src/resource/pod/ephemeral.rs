//! Rules of `pods/ephemeralcontainers`: containers are added, and nothing else changes.

use serde_json::Value;

use super::subresource::stored;
use objects::fields::{at, ensure, entry, items, same, text};
use objects::validation::FieldError;

const LIST: &str = "spec.ephemeralContainers";
const MIRROR: &str = "kubernetes.io/config.mirror";

pub(super) fn prepare(pod: &mut Value, old: &Value) {
    let mut next = stored(pod, old);
    if let Some(spec) = ensure(&mut next, "spec") {
        match at(pod, LIST) {
            Some(containers) => spec.insert("ephemeralContainers".to_owned(), containers.clone()),
            None => spec.remove("ephemeralContainers"),
        };
    }
    *pod = next;
}

pub(super) fn validate(pod: &Value, old: &Value) -> Vec<FieldError> {
    if is_static(old) {
        return vec![FieldError::forbidden("", "static pods do not support ephemeral containers")];
    }
    let mut errors = Vec::new();
    for before in items(old, LIST) {
        let name = text(before, "name");
        let now = items(pod, LIST).iter().find(|container| text(container, "name") == name);
        let what = match now {
            None => "removed",
            Some(now) if !same(now, before) => "changed",
            Some(_) => continue,
        };
        let detail = format!("existing ephemeral containers \"{name}\" may not be {what}\n");
        errors.push(FieldError::forbidden(LIST, detail));
    }
    errors
}

/// True for the API's image of a pod that a node runs from a file.
pub(super) fn is_static(pod: &Value) -> bool {
    entry(pod, "metadata.annotations", MIRROR).is_some()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn pod(containers: Value) -> Value {
        json!({"metadata": {"name": "p"}, "spec": {"nodeName": "n", "ephemeralContainers": containers}})
    }

    #[test]
    fn only_the_list_changes() {
        let old = json!({"metadata": {"name": "p", "uid": "u"}, "spec": {"nodeName": "n"}});
        let mut new = json!({"metadata": {"name": "p", "labels": {"a": "b"}, "uid": "v"},
            "spec": {"nodeName": "m", "ephemeralContainers": [{"name": "a"}]}});
        prepare(&mut new, &old);
        assert_eq!(
            new,
            json!({"metadata": {"name": "p", "uid": "v"},
                "spec": {"nodeName": "n", "ephemeralContainers": [{"name": "a"}]}})
        );
    }

    #[test]
    fn containers_stay() {
        let old = pod(json!([{"name": "a", "image": "i"}]));
        let check = |new: Value| aggregate(&validate(&pod(new), &old));
        assert_eq!(check(json!([{"name": "b"}, {"name": "a", "image": "i"}])), "[]");
        for (new, what) in
            [(json!([]), "removed"), (json!([{"name": "a", "image": "j"}]), "changed")]
        {
            assert_eq!(
                check(new),
                format!(
                    "spec.ephemeralContainers: Forbidden: existing ephemeral containers \"a\" may \
                     not be {what}\n"
                )
            );
        }
    }
}
