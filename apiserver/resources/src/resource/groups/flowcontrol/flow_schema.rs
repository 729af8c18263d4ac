//! FlowSchema.

use base::order::Order;
use serde_json::{Value, json};

use super::{GROUP, condition, flow_rules, mandatory};
use crate::resource::age::age;
use crate::resource::{Column, Resource, Strategy, TableRow};
use objects::fields::{at, items, number, same, text, text_or};
use objects::validation::{FieldError, names, values};

const HIGHEST_PRECEDENCE: i64 = 10_000;

pub fn row() -> Resource {
    Resource::row("FlowSchema", mandatory::SCHEMAS, FlowSchemaStrategy)
        .in_group(GROUP)
        .cluster_scoped()
        .with_generation()
        .status()
        .status_keeps_metadata()
        .columns(vec![
            Column::object_name(),
            Column::new("PriorityLevel", "string", "Priority level of the requests."),
            Column::new("MatchingPrecedence", "string", "Order of schemas; the lowest match wins."),
            Column::new("DistinguisherMethod", "string", "How requests are divided into flows."),
            Column::age(),
            Column::new("MissingPL", "string", "True if there is no such priority level."),
        ])
}

struct FlowSchemaStrategy;

impl Strategy for FlowSchemaStrategy {
    fn prepare_for_create(&self, schema: &mut Value) {
        schema["status"] = json!({});
    }

    fn validate(&self, schema: &Value) -> Vec<FieldError> {
        let mut errors: Vec<FieldError> = validate_precedence(schema).into_iter().collect();
        if let Some(method) = at(schema, "spec.distinguisherMethod") {
            let (kind, known) = (text(method, "type"), ["ByNamespace", "ByUser"]);
            if !known.contains(&kind) {
                let shown = json!({ "Type": kind });
                let path = "spec.distinguisherMethod.type";
                errors.push(FieldError::not_supported(path, shown, &known));
            }
        }
        const LEVEL: &str = "spec.priorityLevelConfiguration.name";
        match text(schema, LEVEL) {
            "" => errors.push(FieldError::required(LEVEL, "must reference a priority level")),
            level => errors.extend(values::form(LEVEL, level, names::dns1123_subdomain)),
        }
        for (index, rule) in items(schema, "spec.rules").iter().enumerate() {
            errors.extend(flow_rules::validate(rule, &format!("spec.rules[{index}]")));
        }
        errors.extend(validate_fixed(schema));
        errors.extend(condition::validate_status(schema));
        errors
    }

    fn validate_status_update(&self, schema: &Value, _old: &Value) -> Vec<FieldError> {
        condition::validate_status(schema)
    }

    fn cells(&self, schema: &Value, now: i64) -> Option<Vec<Value>> {
        let dangling = items(schema, "status.conditions")
            .iter()
            .find(|condition| text(condition, "type") == "Dangling");
        Some(vec![
            text(schema, "metadata.name").into(),
            text(schema, "spec.priorityLevelConfiguration.name").into(),
            number(schema, "spec.matchingPrecedence").into(),
            text_or(schema, "spec.distinguisherMethod.type", "<none>").into(),
            age(schema, now).into(),
            dangling.map_or("?", |condition| text(condition, "status")).into(),
        ])
    }

    /// Schemas are shown in the order in which they are matched: by precedence, and then by name as in any list.
    fn table_arrangement(&self) -> Option<fn(&mut [TableRow])> {
        Some(|rows| rows.order_by_key(|row| number(&row.object, "spec.matchingPrecedence")))
    }
}

fn validate_precedence(schema: &Value) -> Option<FieldError> {
    let precedence = number(schema, "spec.matchingPrecedence");
    let detail = match precedence {
        ..=0 => "must be a positive value".to_owned(),
        1 if text(schema, "metadata.name") != "exempt" => {
            "only the schema named 'exempt' may have matchingPrecedence 1".to_owned()
        }
        1..=HIGHEST_PRECEDENCE => return None,
        _ => format!("must not be greater than {HIGHEST_PRECEDENCE}"),
    };
    Some(FieldError::invalid("spec.matchingPrecedence", precedence, detail))
}

fn validate_fixed(schema: &Value) -> Option<FieldError> {
    let name = text(schema, "metadata.name");
    let fixed = mandatory::fixed_spec(mandatory::SCHEMAS, name)?;
    let spec = at(schema, "spec").cloned().unwrap_or_default();
    let detail = format!("spec of '{name}' must equal the fixed value");
    (!same(&spec, &fixed)).then(|| FieldError::invalid("spec", spec, detail))
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn mandatory_schemas_are_valid_and_fixed() {
        for (plural, mut schema) in mandatory::mandatory() {
            if plural != mandatory::SCHEMAS {
                continue;
            }
            assert_eq!(FlowSchemaStrategy.validate(&schema), []);
            schema["spec"]["rules"] = json!([]);
            let errors = aggregate(&FlowSchemaStrategy.validate(&schema));
            assert!(errors.ends_with("must equal the fixed value"), "{errors}");
        }
    }

    #[test]
    fn precedence() {
        let check = |precedence: i64| {
            validate_precedence(&json!({"spec": {"matchingPrecedence": precedence}}))
                .map(|error| error.detail)
        };
        assert_eq!(check(1000), None);
        assert_eq!(check(0).as_deref(), Some("must be a positive value"));
        assert_eq!(check(10_001).as_deref(), Some("must not be greater than 10000"));
        assert!(check(1).is_some_and(|detail| detail.starts_with("only the schema named")));
    }
}
