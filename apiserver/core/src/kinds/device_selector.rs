//! Hooks of the kinds that select devices: the expressions have to compile.

use cel::{Environment, Field, Library, Schema, Type};
use objects::fields::text;
use objects::validation::FieldError;
use serde_json::Value;

use super::Hooks;

/// Longer expressions are refused for their length.
const MAX_EXPRESSION_BYTES: usize = 10 << 10;
/// Fields on the way to the selectors of classes, claims and claim templates.
const PARENTS: [&str; 6] =
    ["spec", "devices", "requests", "exactly", "firstAvailable", "selectors"];

pub struct SelectorHooks;

impl Hooks for SelectorHooks {
    fn validate(&self, object: &Value) -> Vec<FieldError> {
        check(&object["spec"], "spec")
    }

    fn validate_update(&self, object: &Value, old: &Value) -> Vec<FieldError> {
        if object["spec"] == old["spec"] { Vec::new() } else { self.validate(object) }
    }
}

fn check(value: &Value, path: &str) -> Vec<FieldError> {
    let expression = text(value, "cel.expression");
    if (1..=MAX_EXPRESSION_BYTES).contains(&expression.len()) {
        let faults = fault(expression).into_iter().collect();
        return FieldError::each(&format!("{path}.cel.expression"), expression, faults);
    }
    let items = value.as_array().into_iter().flatten().enumerate();
    let items = items.map(|(index, item)| (item, format!("{path}[{index}]")));
    let fields =
        PARENTS.iter().filter_map(|name| Some((value.get(name)?, format!("{path}.{name}"))));
    items.chain(fields).flat_map(|(inner, path)| check(inner, &path)).collect()
}

fn fault(expression: &str) -> Option<String> {
    let by_domain = |values| Schema::map(Schema::map(values, None), None);
    let fields = vec![
        Field::new("driver", Schema::string()),
        Field::new("allowMultipleAllocations", Schema::bool()),
        Field::new("attributes", by_domain(Schema::any())),
        Field::new("capacity", by_domain(Schema::library(Library::Quantity))),
    ];
    let device = Schema::named_object("kubernetes.DRADevice", fields);
    match Environment::new().with_bind().variable("device", device).compile(expression) {
        Err(error) => Some(format!("compilation failed: {error}")),
        Ok(program) => match program.output_type() {
            Type::Bool | Type::Dyn => None,
            other => Some(format!("must evaluate to bool or the unknown type, not {other}")),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_compile_to_conditions() {
        let good = "device.capacity['a.io'].memory.isLessThan(quantity('1Gi'))";
        let selectors = [good, "device.attributes['a.io'].fast", "1", "device.x"]
            .map(|expression| serde_json::json!({"cel": {"expression": expression}}));
        let errors = SelectorHooks.validate(&serde_json::json!({"spec": {"selectors": selectors}}));
        let fields: Vec<_> = errors.into_iter().map(|error| error.field).collect();
        assert_eq!(fields, [2, 3].map(|index| format!("spec.selectors[{index}].cel.expression")));
    }
}
