//! StorageVersionMigration.

use serde_json::{Value, json};

use crate::custom_resource::status::is_true;
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, items, same_at, text};
use objects::validation::{FieldError, names, validate_conditions, values};

pub fn row() -> Resource {
    Resource::row("StorageVersionMigration", "storageversionmigrations", MigrationStrategy)
        .in_group("storagemigration.k8s.io")
        .cluster_scoped()
        .updating_known_versions()
        .status()
        .status_keeps_metadata()
        .columns(vec![
            Column::unmarked_name(),
            Column::new("Resource", "string", "Resource whose objects are written again.")
                .by(|migration, _| resource(migration).into()),
            Column::new("Status", "string", "Latest state of the migration.")
                .by(|migration, _| state(migration).into()),
        ])
}

fn resource(migration: &Value) -> String {
    let resource = text(migration, "spec.resource.resource");
    match text(migration, "spec.resource.group") {
        "" => resource.to_owned(),
        group => format!("{resource}.{group}"),
    }
}

const CONDITIONS: &str = "status.conditions";

fn state(migration: &Value) -> &str {
    let states = ["Running", "Failed", "Succeeded"];
    let conditions = items(migration, CONDITIONS).iter();
    let holding = conditions.filter(|condition| text(condition, "status") == "True");
    let mut holding = holding.map(|condition| text(condition, "type"));
    holding.rfind(|kind| states.contains(kind)).unwrap_or("Unknown")
}

struct MigrationStrategy;

impl Strategy for MigrationStrategy {
    fn prepare_for_create(&self, migration: &mut Value) {
        migration["status"] = json!({});
    }

    /// Labels, annotations, owners and finalizers belong to the main endpoint.
    fn validate(&self, migration: &Value) -> Vec<FieldError> {
        const RESOURCE: &str = "spec.resource.resource";
        const GROUP: &str = "spec.resource.group";
        let mut errors = match text(migration, RESOURCE) {
            "" => vec![FieldError::required(RESOURCE, "resource is required to be set")],
            resource => values::form(RESOURCE, resource, names::dns1035_label),
        };
        errors.extend(checks::form_if_set(migration, GROUP, "", names::dns1123_subdomain));
        errors
    }

    fn validate_update(&self, migration: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(migration);
        if !same_at(migration, old, "spec") {
            let resource = at(migration, "spec.resource").cloned().unwrap_or_default();
            let shown = json!({ "Resource": resource });
            errors.push(FieldError::invalid("spec", shown, "field is immutable"));
        }
        errors
    }

    fn validate_status_update(&self, migration: &Value, old: &Value) -> Vec<FieldError> {
        const VERSION: &str = "status.resourceVersion";
        let (version, before) = (text(migration, VERSION), text(old, VERSION));
        let mut errors = Vec::new();
        if !version.is_empty() && version.parse::<u128>().is_err() {
            let detail = "resource version is not well formed";
            errors.push(FieldError::invalid(VERSION, version, detail));
        }
        errors.extend(validate_conditions(items(migration, CONDITIONS), CONDITIONS));
        if !before.is_empty() && version != before {
            errors.push(FieldError::invalid(VERSION, version, "field is immutable"));
        }
        errors.extend(validate_outcome(migration, old));
        errors
    }
}

/// A migration ends once, in one way.
fn validate_outcome(migration: &Value, old: &Value) -> Vec<FieldError> {
    let ends_anew = |kind: &str| is_true(old, kind) && !is_true(migration, kind);
    let faults = [
        (
            is_true(migration, "Succeeded") && is_true(migration, "Failed"),
            "Both success and failed conditions cannot be true at the same time",
        ),
        (ends_anew("Succeeded"), "Success condition cannot be set to false once it is true"),
        (ends_anew("Failed"), "Failed condition cannot be set to false once it is true"),
    ];
    let shown = at(migration, CONDITIONS).cloned().unwrap_or_default();
    faults
        .into_iter()
        .filter(|(is_fault, _)| *is_fault)
        .map(|(_, detail)| FieldError::invalid(CONDITIONS, shown.clone(), detail))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    fn migration(ended: &[&str]) -> Value {
        let conditions: Vec<Value> = ended
            .iter()
            .map(|kind| {
                json!({"type": kind, "status": "True", "reason": "X",
                    "lastTransitionTime": "2026-01-01T00:00:00Z"})
            })
            .collect();
        json!({"metadata": {"name": "cm"}, "spec": {"resource": {"resource": "configmaps"}},
            "status": {"conditions": conditions}})
    }

    #[test]
    fn a_migration_ends_once() {
        let check = |new: &[&str], old: &[&str]| {
            let errors = MigrationStrategy.validate_status_update(&migration(new), &migration(old));
            errors.into_iter().map(|error| error.detail).collect::<Vec<_>>()
        };
        assert_eq!(check(&["Succeeded"], &["Running"]), Vec::<String>::new());
        assert_eq!(
            check(&["Succeeded", "Failed"], &[]),
            ["Both success and failed conditions cannot be true at the same time"]
        );
        assert_eq!(
            check(&["Running"], &["Failed"]),
            ["Failed condition cannot be set to false once it is true"]
        );
    }

    #[test]
    fn the_resource_stays() {
        let (mut new, old) = (migration(&[]), migration(&[]));
        new["spec"]["resource"]["resource"] = json!("secrets");
        assert_eq!(
            aggregate(&MigrationStrategy.validate_update(&new, &old)),
            "spec: Invalid value: {\"Resource\":{\"resource\":\"secrets\"}}: field is immutable"
        );
    }

    #[test]
    fn cells_tell_the_latest_state() {
        let running = migration(&["Running", "Succeeded"]);
        assert_eq!(
            row().cells(&running, 0),
            [json!("cm"), json!("configmaps"), json!("Succeeded")]
        );
    }
}
