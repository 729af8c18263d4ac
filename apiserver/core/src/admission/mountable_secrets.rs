//! The limit that a service account may put on the Secrets of its pods.

use objects::fields::{entry, items, text};
use resources::Status;
use serde_json::Value;

use super::{Lister, Operation, Request};

const ANNOTATION: &str = "kubernetes.io/enforce-mountable-secrets";
const CONTAINERS: [(&str, &str); 3] = [
    ("spec.initContainers", "init container"),
    ("spec.containers", "container"),
    ("spec.ephemeralContainers", "ephemeral container"),
];

pub fn validate(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let adds_containers = request.is("", "pods") && request.operation == Operation::Create
        || request.is_any("", "pods") && request.subresource == "ephemeralcontainers";
    let refusal = request.object.as_deref().filter(|_| adds_containers).and_then(|pod| {
        let name = text(pod, "spec.serviceAccountName");
        let account = lister.get_shared("serviceaccounts", request.namespace, name)?;
        violation(pod, &account)
    });
    refusal.map_or(Ok(()), |text| Err(request.forbid(&text)))
}

/// The refusal of the pod's first Secret that its account does not list, if the account demands that.
fn violation(pod: &Value, account: &Value) -> Option<String> {
    let demand = entry(account, "metadata.annotations", ANNOTATION)?;
    if base::text::parse_bool(demand) != Some(true) {
        return None;
    }
    let is_unlisted = |list, name: &str| {
        !name.is_empty() && !items(account, list).iter().any(|listed| text(listed, "name") == name)
    };
    let (place, name, what) = match mounted(pod)
        .into_iter()
        .find(|(_, name)| is_unlisted("secrets", name))
    {
        Some((place, name)) => (format!("{place} secret.secretName"), name, "secret"),
        None => {
            let mut names =
                items(pod, "spec.imagePullSecrets").iter().map(|one| text(one, "name")).enumerate();
            let (index, name) = names.find(|(_, name)| is_unlisted("imagePullSecrets", name))?;
            (format!("imagePullSecrets[{index}].name"), name, "imagePullSecret")
        }
    };
    let account = text(account, "metadata.name");
    Some(format!(
        "{place}={name:?} is not allowed because service account {account} does not reference that {what}"
    ))
}

/// Places in a pod that can name a Secret, each with that name or an empty one.
fn mounted(pod: &Value) -> Vec<(String, &str)> {
    let volumes = items(pod, "spec.volumes").iter();
    let mut places: Vec<_> = volumes
        .map(|volume| ("volume with".to_owned(), text(volume, "secret.secretName")))
        .collect();
    for (list, kind) in CONTAINERS {
        for container in items(pod, list) {
            let place =
                |what: &str| format!("{kind} {} with {what} referencing", text(container, "name"));
            places.extend(items(container, "env").iter().map(|variable| {
                (
                    place(&format!("envVar {}", text(variable, "name"))),
                    text(variable, "valueFrom.secretKeyRef.name"),
                )
            }));
            let sources = items(container, "envFrom").iter();
            places.extend(sources.map(|source| (place("envFrom"), text(source, "secretRef.name"))));
        }
    }
    places
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_listed_secrets_pass_where_the_account_demands_it() {
        let account = json!({"metadata": {"annotations": {ANNOTATION: "true"}}, "secrets": [{"name": "own"}]});
        let debugger = json!({"name": "d", "envFrom": [{"secretRef": {"name": "other"}}]});
        for (spec, place) in [
            (json!({"volumes": [{"secret": {"secretName": "own"}}, {"emptyDir": {}}]}), None),
            (json!({"volumes": [{"secret": {"secretName": "other"}}]}), Some("volume")),
            (json!({"ephemeralContainers": [debugger]}), Some("ephemeral")),
            (
                json!({"imagePullSecrets": [{"name": "own"}]}),
                Some(r#"imagePullSecrets[0].name="own""#),
            ),
        ] {
            let pod = json!({"spec": spec});
            assert_eq!(
                violation(&pod, &account).as_deref().and_then(|text| text.split(' ').next()),
                place
            );
            assert_eq!(violation(&pod, &json!({})), None);
        }
    }
}
