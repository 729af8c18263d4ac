//! IPAddress: the claim of a Service, or another object, on an address.

use serde_json::Value;

use super::GROUP;
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, same_at, text};
use objects::validation::{FieldError, ip, names, values};

pub fn row() -> Resource {
    Resource::row("IPAddress", "ipaddresses", IpAddressStrategy)
        .in_group(GROUP)
        .cluster_scoped()
        .short_names(&["ip"])
        .named_by(ip::canonical_address)
        .columns(vec![
            Column::object_name(),
            Column::new("ParentRef", "string", "Object that has the address.")
                .by(|address, _| parent(address)),
        ])
}

fn parent(address: &Value) -> Value {
    let Some(parent) = at(address, "spec.parentRef") else { return "<none>".into() };
    let part = |field: &str, before: char| match text(parent, field) {
        "" => String::new(),
        text => format!("{before}{text}"),
    };
    let resource = format!("{}{}", text(parent, "resource"), part("group", '.')).to_lowercase();
    format!("{resource}{}/{}", part("namespace", '/'), text(parent, "name")).into()
}

struct IpAddressStrategy;

impl Strategy for IpAddressStrategy {
    fn validate(&self, address: &Value) -> Vec<FieldError> {
        const PARENT: &str = "spec.parentRef";
        let Some(parent) = at(address, PARENT) else {
            return vec![FieldError::required(PARENT, "")];
        };
        let mut errors = checks::form_if_set(parent, "group", PARENT, names::dns1123_subdomain);
        for (field, is_required) in [("resource", true), ("name", true), ("namespace", false)] {
            let path = format!("{PARENT}.{field}");
            match text(parent, field) {
                "" if is_required => errors.push(FieldError::required(path, "")),
                name => errors.extend(values::form(path, name, names::path_segment)),
            }
        }
        errors
    }

    fn validate_update(&self, address: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = self.validate(address);
        if !same_at(address, old, "spec.parentRef") {
            errors.push(FieldError::invalid("spec.parentRef", Value::Null, "field is immutable"));
        }
        errors
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn an_address_has_a_parent_for_life() {
        let address = |parent: Value| json!({"metadata": {"name": "10.0.0.1"}, "spec": {"parentRef": parent}});
        let old = address(json!({"resource": "services", "namespace": "default", "name": "web"}));
        assert_eq!(IpAddressStrategy.validate_update(&old, &old), []);
        assert_eq!(
            aggregate(&IpAddressStrategy.validate_update(&address(Value::Null), &old)),
            "[spec.parentRef: Required value, spec.parentRef: Invalid value: null: field is \
             immutable]"
        );
        assert_eq!(
            aggregate(&IpAddressStrategy.validate(&address(json!({})))),
            "[spec.parentRef.resource: Required value, spec.parentRef.name: Required value]"
        );
        assert_eq!(row().cells(&old, 0), [json!("10.0.0.1"), json!("services/default/web")]);
    }
}
