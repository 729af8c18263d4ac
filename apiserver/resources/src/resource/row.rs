//! Row of the resource table: everything that the apiserver knows of one resource beyond its
//! schema. What can be data is data; the strategy has the rest.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use base::order::CollectOrdered;
use serde_json::Value;

use super::cell::Cell;
use super::conversion::Conversion;
use super::rule::Rule;
use super::strategy::Strategy;
use crate::custom_resource::CustomKind;
use objects::fields::at;
use objects::validation::names::NameCheck;
use objects::validation::{FieldError, metadata};

type Str = Cow<'static, str>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    Create,
    Delete,
    DeleteCollection,
    Get,
    List,
    Patch,
    Update,
    Watch,
}

/// A subresource as listed by discovery. The apiserver finds the handler by its name.
#[derive(Clone, Debug)]
pub struct Subresource {
    /// `status`, `scale`, `binding`, `eviction`, `log`, `finalize`, …
    pub name: Str,
    /// Group, version and kind of request and response, if not the parent's (`("autoscaling", "v1",
    /// "Scale")`, `("policy", "v1", "Eviction")`).
    pub response_kind: Option<(Str, Str, Str)>,
    pub verbs: Vec<Verb>,
}

/// A column of the Table form.
#[derive(Clone, Debug)]
pub struct Column {
    pub name: Str,
    /// `string`, `integer`, `number`, `boolean`, `date`.
    pub kind: Str,
    /// `name` for the first column, else usually empty.
    pub format: Str,
    pub description: Str,
    /// 0 is always shown, 1 with `-o wide`.
    pub priority: i32,
    pub source: Cell,
    /// Shown in a string column where the object has no value.
    pub absent: Str,
}

#[derive(Clone)]
pub struct Resource {
    /// Empty for the core group.
    pub group: Str,
    pub version: Str,
    pub kind: Str,
    pub plural: Str,
    pub singular: Str,
    pub short_names: Vec<Str>,
    pub categories: Vec<Str>,
    pub namespaced: bool,
    pub verbs: Vec<Verb>,
    pub subresources: Vec<Subresource>,
    pub columns: Vec<Column>,
    /// Selectable fields beyond `metadata.name` and `metadata.namespace`.
    pub selectable_fields: Vec<Str>,
    /// Validation of `metadata.name`.
    pub name_check: NameCheck,
    /// Checked before the strategy's own validation, in this order.
    pub rules: Vec<Rule>,
    /// Fields of the metadata that `/status` leaves alone.
    pub status_keeps: Vec<Str>,
    /// True if `metadata.generation` counts changes of the spec.
    pub has_generation: bool,
    /// True if a PUT to a missing name creates the object.
    pub creates_on_update: bool,
    /// True if a PUT without a resourceVersion overwrites any version.
    pub updates_any_version: bool,
    /// True if a finished delete answers the object; else it answers a Status.
    pub returns_deleted: bool,
    /// True if a delete without a propagation policy leaves the dependents.
    pub orphans_dependents: bool,
    /// True if objects expire an hour after their last write.
    pub expires: bool,
    /// Text of the `Warning` header of every response, as upstream does for deprecated kinds.
    pub deprecation: Option<Str>,
    /// Key prefix in the store, as upstream: `/registry/pods`, `/registry/services/specs`,
    /// `/registry/minions`. An object's key is `<prefix>[/<namespace>]/<name>`.
    pub storage_prefix: Str,
    pub strategy: Arc<dyn Strategy>,
    /// Set if objects are stored in another version, that of the row with the same prefix.
    pub conversion: Option<Conversion>,
    /// Kind of lists, if not `<kind>List`.
    pub list_kind: Option<Str>,
    /// Set for a version of a custom resource.
    pub custom: Option<CustomKind>,
}

/// Groups with which the API is extended. Finalizers of their kinds need no domain.
const EXTENSION_GROUPS: [&str; 3] =
    ["admissionregistration.k8s.io", "apiextensions.k8s.io", "apiregistration.k8s.io"];

impl Resource {
    /// `v1` or `apps/v1`.
    pub fn api_version(&self) -> String {
        if self.group.is_empty() {
            self.version.to_string()
        } else {
            format!("{}/{}", self.group, self.version)
        }
    }

    /// `pods` or `deployments.apps`, as in error messages.
    pub fn group_resource(&self) -> String {
        if self.group.is_empty() {
            self.plural.to_string()
        } else {
            format!("{}.{}", self.plural, self.group)
        }
    }

    pub fn list_kind(&self) -> String {
        self.list_kind.as_ref().map_or_else(|| format!("{}List", self.kind), ToString::to_string)
    }

    pub fn subresource(&self, name: &str) -> Option<&Subresource> {
        self.subresources.iter().find(|subresource| subresource.name == name)
    }

    /// True if the main endpoint ignores `status` and `/status` ignores everything else.
    pub fn has_status(&self) -> bool {
        self.subresource("status").is_some()
    }

    /// Errors of finalizers that only Kubernetes' core kinds refuse.
    pub fn validate_finalizers(&self, object: &Value) -> Vec<FieldError> {
        if self.custom.is_some() || EXTENSION_GROUPS.contains(&&*self.group) {
            return Vec::new();
        }
        metadata::validate_domains_of_finalizers(object)
    }

    /// Validates a new object, except for its metadata.
    pub fn validate(&self, object: &Value) -> Vec<FieldError> {
        let mut errors: Vec<_> =
            self.rules.iter().flat_map(|rule| rule.faults(object, None)).collect();
        errors.extend(self.strategy.validate(object));
        distinct(errors, Vec::new())
    }

    /// Validates a changed object, except for its metadata. Faults that the stored object has too are
    /// accepted: it may be older than the rule, and must stay changeable. Custom resources decide that
    /// themselves, value by value.
    pub fn validate_update(&self, object: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors: Vec<_> =
            self.rules.iter().flat_map(|rule| rule.faults(object, Some(old))).collect();
        errors.extend(self.strategy.validate_update(object, old));
        let forgives = !errors.is_empty() && self.custom.is_none();
        let known = if forgives { self.validate(old) } else { Vec::new() };
        distinct(errors, known)
    }

    /// Cells of the `columns`, in that order. `now` in Unix seconds, for ages.
    pub fn cells(&self, object: &Value, now: i64) -> Vec<Value> {
        match self.strategy.cells(object, now) {
            Some(cells) => cells,
            None => self.columns.iter().map(|column| column.cell(object, now)).collect(),
        }
    }

    /// Values of the `selectable_fields`, in that order; empty strings for absent fields.
    pub fn selectable_values(&self, object: &Value) -> Vec<String> {
        let value = |path: &Str| match at(object, path) {
            Some(Value::String(text)) => text.clone(),
            Some(value) => value.to_string(),
            None => String::new(),
        };
        match self.strategy.selectable_values(object) {
            Some(values) => values,
            None => self.selectable_fields.iter().map(value).collect(),
        }
    }
}

/// Each error once, without those that are known.
fn distinct(mut errors: Vec<FieldError>, known: Vec<FieldError>) -> Vec<FieldError> {
    let mut seen: BTreeSet<String> = known.iter().map(ToString::to_string).collect_set();
    errors.retain(|error| seen.insert(error.to_string()));
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    struct Small;

    impl Strategy for Small {
        fn validate(&self, object: &Value) -> Vec<FieldError> {
            let size = &object["size"];
            let error = || FieldError::invalid("size", size.clone(), "must be small");
            // Twice, as where two rules find the same fault.
            if *size == 1 { Vec::new() } else { vec![error(), error()] }
        }
    }

    #[test]
    fn a_fault_is_told_once_and_an_old_one_not_at_all() {
        let row = Resource::row("Thing", "things", Small);
        let count = |errors: Vec<FieldError>| errors.len();
        assert_eq!(count(row.validate(&json!({"size": 2}))), 1);
        for (old, new, wanted) in [(1, 2, 1), (2, 2, 0), (2, 3, 1), (2, 1, 0)] {
            let (old, new) = (json!({"size": old}), json!({"size": new}));
            assert_eq!(count(row.validate_update(&new, &old)), wanted, "{old} {new}");
        }
    }
}
