//! AppArmor profiles that are named by a container's annotation instead of its field.

use serde_json::{Value, json};

use super::annotations::APP_ARMOR;
use super::paths::CONTAINER_LISTS;
use objects::fields::{at, ensure, has, items_mut, map, text};

/// The `appArmorProfile` that means the same as an annotation; `None` if no valid one does.
pub(super) fn profile_from_annotation(annotation: &str) -> Option<Value> {
    match annotation {
        "unconfined" => Some(json!({"type": "Unconfined"})),
        "runtime/default" => Some(json!({"type": "RuntimeDefault"})),
        other => {
            let name = other.strip_prefix("localhost/")?;
            let is_valid = !name.is_empty() && name.trim() == name;
            is_valid.then(|| json!({"type": "Localhost", "localhostProfile": name}))
        }
    }
}

/// Gives the containers of a new pod the profiles of their annotations, because the node reads only the field.
pub fn adopt_app_armor_annotations(pod: &mut Value) {
    if text(pod, "spec.os.name") == "windows" {
        return;
    }
    let inherited = at(pod, "spec.securityContext.appArmorProfile");
    let annotations = map(pod, "metadata.annotations").into_iter().flatten();
    let profiles: Vec<(String, Value)> = annotations
        .filter_map(|(key, value)| {
            Some((
                key.strip_prefix(APP_ARMOR)?.to_owned(),
                profile_from_annotation(value.as_str()?)?,
            ))
        })
        .filter(|(_, profile)| Some(profile) != inherited)
        .collect();
    for (name, profile) in profiles {
        for list in CONTAINER_LISTS {
            for container in items_mut(&mut pod["spec"], list) {
                if text(container, "name") == name
                    && !has(container, "securityContext.appArmorProfile")
                    && let Some(context) = ensure(container, "securityContext")
                {
                    context.insert("appArmorProfile".to_owned(), profile.clone());
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_annotation_becomes_the_field_unless_the_pod_has_that_profile() {
        for (annotation, expected) in [
            ("localhost/a", json!({"type": "Localhost", "localhostProfile": "a"})),
            ("unconfined", json!({"type": "Unconfined"})),
            ("runtime/default", Value::Null),
            ("localhost/", Value::Null),
        ] {
            let mut pod = json!({"spec": {"containers": [{"name": "a"}, {"name": "b"}],
                "securityContext": {"appArmorProfile": {"type": "RuntimeDefault"}}}});
            pod["metadata"]["annotations"][format!("{APP_ARMOR}b")] = annotation.into();
            adopt_app_armor_annotations(&mut pod);
            let containers = &pod["spec"]["containers"];
            assert_eq!(containers[0], json!({"name": "a"}));
            assert_eq!(containers[1]["securityContext"]["appArmorProfile"], expected);
        }
    }
}
