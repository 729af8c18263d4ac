//! Removal of fields that the schema does not have.

use base::order::Order;
use objects::bounds::Paths;
use serde_json::Value;

use super::types::{Additional, Path, Schema, Step};

/// Fields of every resource. They have no need of a schema, and have their own rules.
pub(super) const TYPE_AND_METADATA: [&str; 3] = ["apiVersion", "kind", "metadata"];

impl Schema {
    /// Removes unknown fields from a whole resource; returns their paths, sorted.
    pub fn prune(&self, resource: &mut Value) -> Vec<String> {
        let mut unknown = Paths::default();
        prune(resource, Some(self), true, &mut Path::default(), &mut unknown);
        let mut unknown = unknown.into_vec();
        unknown.order();
        unknown
    }

    /// The same for the value of one field.
    pub(crate) fn prune_value(&self, value: &mut Value) -> Vec<String> {
        let mut unknown = Paths::default();
        prune(value, Some(self), self.embedded, &mut Path::default(), &mut unknown);
        unknown.into_vec()
    }

    /// The schema that prunes members beyond `properties`. The outer `None` means that there may be
    /// none; the inner that nothing is known of their values.
    fn additional(&self) -> Option<Option<&Schema>> {
        match &self.additional {
            Additional::Undefined => None,
            Additional::Refused | Additional::Any => Some(None),
            Additional::Values(values) => Some(Some(values)),
        }
    }
}

fn prune(
    value: &mut Value,
    schema: Option<&Schema>,
    is_resource: bool,
    path: &mut Path,
    unknown: &mut Paths,
) {
    let keeps_unknown = schema.is_some_and(|schema| schema.preserves_unknown);
    match value {
        Value::Object(members) => members.retain(|name, member| {
            if is_resource && TYPE_AND_METADATA.contains(&name.as_str()) {
                return true;
            }
            path.within(Step::Field(name), |path| {
                let known = schema.and_then(|schema| match schema.property(name) {
                    Some(property) => Some(Some(&**property)),
                    None => schema.additional(),
                });
                if let Some(field) = known {
                    let is_resource = field.is_some_and(|field| field.embedded);
                    prune(member, field, is_resource, path, unknown);
                } else if !keeps_unknown {
                    unknown.push(path.as_str());
                }
                known.is_some() || keeps_unknown
            })
        }),
        Value::Array(elements) => {
            let items = schema.and_then(|schema| schema.items.as_deref());
            if keeps_unknown && items.is_none() {
                return;
            }
            let is_resource = items.is_some_and(|items| items.embedded);
            for (index, element) in elements.iter_mut().enumerate() {
                path.within(Step::Index(index), |path| {
                    prune(element, items, is_resource, path, unknown);
                });
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
