//! IngressClass.

use serde_json::Value;

use super::{GROUP, ingress_rules};
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, entry, has, text, text_or};
use objects::validation::{FieldError, names, values};

const CONTROLLER_MAX_BYTES: usize = 250;
const DEFAULT_ANNOTATION: &str = "ingressclass.kubernetes.io/is-default-class";

pub fn row() -> Resource {
    Resource::row("IngressClass", "ingressclasses", IngressClassStrategy)
        .in_group(GROUP)
        .cluster_scoped()
        .with_generation()
        .columns(vec![
            Column::object_name().by(|class, _| name(class)),
            Column::new("Controller", "string", "Controller that serves ingresses of the class.")
                .at("spec.controller"),
            Column::new("Parameters", "string", "Object that configures the controller.")
                .by(|class, _| parameters(class)),
            Column::age(),
        ])
}

fn name(class: &Value) -> Value {
    let name = text(class, "metadata.name");
    match entry(class, "metadata.annotations", DEFAULT_ANNOTATION) {
        Some("true") => format!("{name} (default)").into(),
        _ => name.into(),
    }
}

fn parameters(class: &Value) -> Value {
    let Some(parameters) = at(class, "spec.parameters") else { return "<none>".into() };
    let (kind, name) = (text(parameters, "kind"), text(parameters, "name"));
    match text(parameters, "apiGroup") {
        "" => format!("{kind}/{name}").into(),
        group => format!("{kind}.{group}/{name}").into(),
    }
}

struct IngressClassStrategy;

impl Strategy for IngressClassStrategy {
    fn validate(&self, class: &Value) -> Vec<FieldError> {
        const CONTROLLER: &str = "spec.controller";
        let mut errors = Vec::new();
        let controller = text(class, CONTROLLER);
        errors.extend(checks::max_bytes(CONTROLLER, controller, CONTROLLER_MAX_BYTES));
        errors.extend(values::required_form(class, CONTROLLER, "", names::domain_prefixed_path));
        if let Some(parameters) = at(class, "spec.parameters") {
            errors.extend(ingress_rules::validate_reference(parameters, "spec.parameters"));
            errors.extend(validate_scope(parameters));
        }
        errors
    }

    fn validate_update(&self, class: &Value, old: &Value) -> Vec<FieldError> {
        let before = text(old, "spec.controller");
        let controller = text(class, "spec.controller");
        let mut errors = Vec::new();
        if controller != before {
            errors.push(FieldError::invalid("spec.controller", controller, "field is immutable"));
        }
        errors.extend(self.validate(class));
        errors
    }
}

fn validate_scope(parameters: &Value) -> Vec<FieldError> {
    const NAMESPACE: &str = "spec.parameters.namespace";
    let namespace = text(parameters, "namespace");
    match (text_or(parameters, "scope", "Cluster"), has(parameters, "namespace")) {
        ("Cluster", false) => Vec::new(),
        ("Cluster", true) => {
            let detail = "`parameters.scope` is set to 'Cluster'";
            vec![FieldError::forbidden(NAMESPACE, detail)]
        }
        ("Namespace", false) => {
            let detail = "`parameters.scope` is set to 'Namespace'";
            vec![FieldError::required(NAMESPACE, detail)]
        }
        ("Namespace", true) => values::form(NAMESPACE, namespace, names::dns1123_label),
        (other, _) => {
            let scopes = ["Cluster", "Namespace"];
            vec![FieldError::not_supported("spec.parameters.scope", other, &scopes)]
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn class(parameters: Value) -> Value {
        json!({"metadata": {"name": "nginx", "annotations": {DEFAULT_ANNOTATION: "true"}},
            "spec": {"controller": "example.com/ingress", "parameters": parameters}})
    }

    #[test]
    fn parameters_have_a_scope() {
        let check =
            |parameters: Value| aggregate(&IngressClassStrategy.validate(&class(parameters)));
        assert_eq!(check(json!({"kind": "A", "name": "a", "scope": "Cluster"})), "[]");
        assert_eq!(
            check(json!({"kind": "A", "name": "a", "scope": "Namespace"})),
            "spec.parameters.namespace: Required value: `parameters.scope` is set to 'Namespace'"
        );
        assert_eq!(
            check(json!({"kind": "A", "name": "a", "namespace": "b"})),
            "spec.parameters.namespace: Forbidden: `parameters.scope` is set to 'Cluster'"
        );
    }

    #[test]
    fn the_controller_stays() {
        let old = class(Value::Null);
        let mut new = old.clone();
        new["spec"] = json!({});
        assert_eq!(
            aggregate(&IngressClassStrategy.validate_update(&new, &old)),
            "[spec.controller: Invalid value: \"\": field is immutable, spec.controller: Required \
             value]"
        );
    }

    #[test]
    fn cells() {
        let class = class(json!({"kind": "Config", "name": "a", "apiGroup": "example.com"}));
        assert_eq!(
            Value::from(row().cells(&class, 0)),
            json!(["nginx (default)", "example.com/ingress", "Config.example.com/a", "<unknown>"])
        );
    }
}
