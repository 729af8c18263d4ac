//! PersistentVolumeClaim.

use serde_json::{Value, json};

use super::claim_spec;
use super::volume_cells::{access_modes, class, phase, size, text_or_unset};
use crate::resource::{Column, Resource, Strategy, checks};
use objects::amounts::amount;
use objects::fields::{at, at_mut, map, restore, same_at, text};
use objects::quantity::Quantity;
use objects::validation::{FieldError, names, values};

const SOURCES: [&str; 2] = ["dataSource", "dataSourceRef"];
const RESIZE_STATES: [&str; 5] = [
    "ControllerResizeInProgress",
    "ControllerResizeInfeasible",
    "NodeResizeInProgress",
    "NodeResizeInfeasible",
    "NodeResizePending",
];
const IMMUTABLE: &str = "spec is immutable after creation except resources.requests and \
                         volumeAttributesClassName for bound claims";

pub fn row() -> Resource {
    let column = |name, description| Column::new(name, "string", description);
    Resource::row("PersistentVolumeClaim", "persistentvolumeclaims", ClaimStrategy)
        .short_names(&["pvc"])
        .returning_deleted()
        .status()
        .columns(vec![
            Column::object_name(),
            column("Status", "Phase of the claim.").by(|claim, _| phase(claim).into()),
            column("Volume", "The volume that it is bound to.").at("spec.volumeName"),
            column("Capacity", "Size of the volume.")
                .by(|claim, _| size(claim, "status.capacity").into()),
            column("Access Modes", "How the volume can be mounted.")
                .by(|claim, _| access_modes(claim, "status.accessModes").into()),
            column("StorageClass", "Class of the volume.").by(|claim, _| class(claim).into()),
            column("VolumeAttributesClass", "Class of the volume's attributes.")
                .by(|claim, _| text_or_unset(claim, "spec.volumeAttributesClassName").into()),
            Column::age(),
            Column::wide("VolumeMode", "string", "Block or Filesystem.")
                .by(|claim, _| text_or_unset(claim, "spec.volumeMode").into()),
        ])
}

struct ClaimStrategy;

impl Strategy for ClaimStrategy {
    fn prepare_for_create(&self, claim: &mut Value) {
        claim["status"] = json!({"phase": "Pending"});
        if let Some(spec) = at_mut(claim, "spec") {
            claim_spec::align_sources(spec);
        }
    }

    /// A client that does not know the sources leaves them out.
    fn prepare_for_update(&self, claim: &mut Value, old: &Value) {
        if let Some(spec) = at_mut(claim, "spec") {
            let is_kept =
                |source: &&str| at(spec, source).is_none() || same_at(spec, &old["spec"], source);
            if SOURCES.iter().all(is_kept) {
                SOURCES.iter().for_each(|source| restore(spec, &old["spec"], source));
            } else {
                claim_spec::align_sources(spec);
            }
        }
    }

    fn warnings(&self, claim: &Value) -> Vec<String> {
        let fractional = |kind| {
            let size = amount(claim, &format!("spec.resources.{kind}"), "storage")?;
            (size.milli_value() % 1000 != 0).then(|| {
                format!("spec.resources.{kind}[storage]: fractional byte value \"{size}\" is invalid, must be an integer")
            })
        };
        ["requests", "limits"].into_iter().filter_map(fractional).collect()
    }

    fn update_warnings(&self, claim: &Value, _old: &Value) -> Vec<String> {
        self.warnings(claim)
    }

    fn validate(&self, claim: &Value) -> Vec<FieldError> {
        claim_spec::validate(at(claim, "spec").unwrap_or(&Value::Null), "spec")
    }

    fn validate_update(&self, claim: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(claim);
        errors.extend(validate_changes(claim, old));
        errors.extend(validate_shrinking(claim, old));
        // Upstream's name of the field.
        let spec = |claim| at(claim, "spec").unwrap_or(&Value::Null);
        errors.extend(values::unchanged(spec(claim), spec(old), "volumeMode"));
        errors
    }

    fn validate_status_update(&self, claim: &Value, _old: &Value) -> Vec<FieldError> {
        let mut errors = objects::amounts::validate_quantities(claim, "status.capacity");
        errors.extend(values::required(claim, "status.phase", ""));
        errors.extend(validate_resizing(claim));
        errors
    }
}

fn validate_resizing(claim: &Value) -> Vec<FieldError> {
    const STATES: &str = "status.allocatedResourceStatuses";
    const SIZES: &str = "status.allocatedResources";
    let mut errors = objects::amounts::validate_quantities(claim, SIZES);
    for path in [STATES, SIZES] {
        for (name, _) in map(claim, path).into_iter().flatten() {
            errors.extend(values::form(path, name, names::qualified_name));
            if name != "storage" && (!name.contains('/') || name.contains("kubernetes.io/")) {
                errors.push(FieldError::not_supported(path, name.as_str(), &["storage"]));
            }
        }
    }
    for (_, state) in map(claim, STATES).into_iter().flatten() {
        errors.extend(checks::supported(STATES, text(state, ""), &RESIZE_STATES));
    }
    errors
}

/// A volume can be set once, so can a class; the size and the attributes of a bound claim can change.
fn validate_changes(claim: &Value, old: &Value) -> Option<FieldError> {
    let is_bound = text(claim, "status.phase") == "Bound";
    let mut may_change = Vec::new();
    if text(old, "spec.volumeName").is_empty() {
        may_change.push("volumeName");
    }
    if at(old, "spec.storageClassName").is_none() {
        may_change.push("storageClassName");
    }
    if is_bound {
        may_change.extend(["volumeAttributesClassName", "resources"]);
    }
    let null = Value::Null;
    let spec = |claim| at(claim, "spec").unwrap_or(&null);
    let changed = claim_spec::changed(spec(claim), spec(old), &may_change);
    let detail = format!("{IMMUTABLE}\n{}", changed.join("\n"));
    (!changed.is_empty()).then(|| FieldError::forbidden("spec", detail))
}

/// A request can be taken back, but the volume does not shrink.
fn validate_shrinking(claim: &Value, old: &Value) -> Option<FieldError> {
    let size = |claim, path| amount(claim, path, "storage").unwrap_or(Quantity::ZERO);
    const REQUESTS: &str = "spec.resources.requests";
    let (now, before) = (size(claim, REQUESTS), size(old, REQUESTS));
    (now < before && now <= size(old, "status.capacity")).then(|| {
        let detail = "field can not be less than status.capacity";
        FieldError::forbidden("spec.resources.requests.storage", detail)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim(phase: &str, size: &str) -> Value {
        json!({"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}},
            "status": {"phase": phase, "capacity": {"storage": "10Gi"}}})
    }

    #[test]
    fn only_bound_claims_grow() {
        let fields = |new: &Value, old: &Value| -> Vec<String> {
            ClaimStrategy.validate_update(new, old).into_iter().map(|error| error.field).collect()
        };
        assert_eq!(fields(&claim("Pending", "20Gi"), &claim("Pending", "10Gi")), ["spec"]);
        assert!(fields(&claim("Bound", "20Gi"), &claim("Bound", "10Gi")).is_empty());
        let shrunk = fields(&claim("Bound", "1Gi"), &claim("Bound", "10Gi"));
        assert_eq!(shrunk, ["spec.resources.requests.storage"]);
        let mut bound = claim("Pending", "10Gi");
        bound["spec"]["volumeName"] = json!("pv");
        assert!(fields(&bound, &claim("Pending", "10Gi")).is_empty());
        assert_eq!(fields(&claim("Pending", "10Gi"), &bound), ["spec"]);
    }
}
