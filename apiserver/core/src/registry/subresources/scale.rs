//! `/scale`: an autoscaling/v1 Scale of spec.replicas and status.replicas.

use objects::fields::{at, number, text};
use objects::validation::FieldError;
use resources::Status;
use resources::custom_resource::definition::Scale;
use resources::custom_resource::scale::Scaled;
use serde_json::{Map, Value, json};

use crate::registry::Kind;

impl Kind {
    /// The paths of a custom object's replicas; `None` for built-in kinds.
    pub fn scale_paths(&self) -> Option<&Scale> {
        self.row.custom.as_ref()?.version().scale.as_ref()
    }

    pub fn scale_of(&self, object: &Value) -> Value {
        match self.scale_paths() {
            Some(paths) => scale_with(object, &paths.read(object)),
            None => scale_of(object),
        }
    }

    /// The object with the replicas of a Scale.
    pub fn scaled(&self, object: &Value, scale: &Value) -> Result<Value, Status> {
        let mut object = object.clone();
        let Some(paths) = self.scale_paths() else {
            set_replicas(&mut object, scale)?;
            return Ok(object);
        };
        let replicas = at(scale, "spec.replicas").and_then(Value::as_i64);
        let is_missing = replicas.is_none() && paths.read(&object).replicas.is_none();
        if is_missing {
            let path = &paths.spec_replicas_path;
            let message = format!("the spec replicas field \"{path}\" cannot be empty");
            return Err(Status::bad_request(message));
        }
        copy_preconditions(&mut object, scale);
        paths.set(&mut object, replicas.unwrap_or_default());
        Ok(object)
    }

    /// Path of the wanted number of replicas.
    pub fn replicas_path(&self) -> Vec<&str> {
        let path = self.scale_paths().map_or(".spec.replicas", |paths| &paths.spec_replicas_path);
        path.split('.').skip(1).collect()
    }
}

/// The Scale of an object that has its resourceVersion set.
fn scale_of(object: &Value) -> Value {
    let scaled = Scaled {
        replicas: Some(number(object, "spec.replicas")),
        current_replicas: number(object, "status.replicas"),
        selector: selector_text(object),
    };
    scale_with(object, &scaled)
}

/// The same for a custom object, whose fields are elsewhere.
fn scale_with(object: &Value, scaled: &Scaled) -> Value {
    let mut metadata = Map::new();
    for field in ["name", "namespace", "uid", "resourceVersion", "creationTimestamp"] {
        if let Some(value) = object["metadata"].get(field) {
            metadata.insert(field.into(), value.clone());
        }
    }
    let mut status = json!({ "replicas": scaled.current_replicas });
    if !scaled.selector.is_empty() {
        status["selector"] = json!(scaled.selector);
    }
    let mut spec = Map::new();
    // As upstream, zero is omitted.
    if let Some(replicas) = scaled.replicas.filter(|replicas| *replicas != 0) {
        spec.insert("replicas".into(), json!(replicas));
    }
    json!({
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": metadata,
        "spec": spec,
        "status": status,
    })
}

/// The pods' selector in its string form. That of a ReplicationController is a plain map.
fn selector_text(object: &Value) -> String {
    let Some(selector) = at(object, "spec.selector") else { return String::new() };
    let plain = selector.as_object().is_some_and(|map| map.values().all(Value::is_string));
    let object = if plain { json!({ "matchLabels": selector }) } else { selector.clone() };
    objects::selector::LabelSelector::from_object(Some(&object))
        .map(|selector| selector.to_string())
        .unwrap_or_default()
}

/// The first field of a Scale that has the wrong type, as an error text.
pub fn scale_fault(scale: &Value) -> Option<String> {
    let schema = objects::schema::lookup("autoscaling", "v1", "Scale")?;
    schema.check_types(scale).err().map(|error| error.to_string())
}

/// Sets the replicas of a Scale in the object. The Scale's resourceVersion and uid, if present, are
/// also copied, so that the update checks them.
fn set_replicas(object: &mut Value, scale: &Value) -> Result<(), Status> {
    let replicas = number(scale, "spec.replicas");
    let name = text(object, "metadata.name").to_owned();
    if replicas < 0 {
        let error =
            FieldError::invalid("spec.replicas", replicas, "must be greater than or equal to 0");
        return Err(Status::invalid("autoscaling", "Scale", &name, &[error]));
    }
    if i32::try_from(replicas).is_err() {
        return Err(Status::bad_request(format!("spec.replicas: {replicas} is no 32-bit number")));
    }
    copy_preconditions(object, scale);
    object["spec"]["replicas"] = json!(replicas);
    Ok(())
}

/// Takes resourceVersion and uid from a Scale that has them.
fn copy_preconditions(object: &mut Value, scale: &Value) {
    for field in ["resourceVersion", "uid"] {
        let path = format!("metadata.{field}");
        if !text(scale, &path).is_empty() {
            object["metadata"][field] = scale["metadata"][field].clone();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scale_shows_and_sets_replicas() {
        let mut object = json!({
            "apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": "web", "namespace": "a", "uid": "u", "resourceVersion": "7", "labels": {"x": "y"}},
            "spec": {"replicas": 3, "selector": {"matchLabels": {"app": "web"}}},
            "status": {"replicas": 2},
        });
        let scale = scale_of(&object);
        assert_eq!(
            scale,
            json!({
                "kind": "Scale", "apiVersion": "autoscaling/v1",
                "metadata": {"name": "web", "namespace": "a", "uid": "u", "resourceVersion": "7"},
                "spec": {"replicas": 3},
                "status": {"replicas": 2, "selector": "app=web"},
            })
        );
        set_replicas(
            &mut object,
            &json!({"metadata": {"resourceVersion": "6"}, "spec": {"replicas": 5}}),
        )
        .unwrap();
        assert_eq!(object["spec"]["replicas"], 5);
        assert_eq!(object["metadata"]["resourceVersion"], "6");
        let negative = json!({"spec": {"replicas": -1}});
        assert_eq!(set_replicas(&mut object, &negative).unwrap_err().code, 422);
        assert_eq!(scale_fault(&negative), None);
        let fault = scale_fault(&json!({"spec": {"replicas": "5"}})).unwrap_or_default();
        assert!(fault.contains("spec.replicas"), "{fault}");
    }

    #[test]
    fn a_replication_controllers_selector_is_a_plain_map() {
        let object = json!({"metadata": {}, "spec": {"selector": {"a": "b", "c": "d"}}});
        assert_eq!(scale_of(&object)["status"]["selector"], "a=b,c=d");
    }
}
