//! Descriptions of built-in types and their fields, as `build.rs` extracts them.

use std::collections::HashMap;
use std::sync::LazyLock;

use serde_json::Value;

const TEXT: &str = include_str!(concat!(env!("OUT_DIR"), "/descriptions.txt"));

static BY_DEFINITION: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| {
    TEXT.trim_start_matches("# ").split("\n# ").filter_map(|part| part.split_once('\n')).collect()
});

pub(crate) const OBJECT_META: &str = "apimachinery.pkg.apis.meta.v1.ObjectMeta";

/// The description of one field; empty if there is none.
pub(crate) fn description(definition: &str, field: &str) -> String {
    let mut lines = BY_DEFINITION.get(definition).into_iter().flat_map(|part| part.lines());
    let quoted = lines.find_map(|line| line.strip_prefix(field)?.strip_prefix('\t'));
    quoted.and_then(|quoted| serde_json::from_str(quoted).ok()).unwrap_or_default()
}

/// Adds the descriptions of a definition to its OpenAPI schema.
pub(super) fn describe(definition: &str, schema: &mut Value) {
    let lines = BY_DEFINITION.get(definition).into_iter().flat_map(|part| part.lines());
    for (field, quoted) in lines.filter_map(|line| line.split_once('\t')) {
        let described = match field {
            "" => Some(&mut *schema),
            field => schema.get_mut("properties").and_then(|fields| fields.get_mut(field)),
        };
        if let (Some(described), Ok(text)) = (described, serde_json::from_str(quoted)) {
            described["description"] = text;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_and_fields_are_described() {
        let mut schema = serde_json::json!({"properties": {"replicas": {}, "selector": {}}});
        describe("api.apps.v1.DeploymentSpec", &mut schema);
        for (path, word) in [
            ("", "DeploymentSpec"),
            ("/properties/replicas", "pods"),
            ("/properties/selector", "selector"),
        ] {
            let text = schema.pointer(&format!("{path}/description")).and_then(Value::as_str);
            assert!(text.is_some_and(|text| text.contains(word)), "{path}: {schema}");
        }
    }

    #[test]
    fn every_text_is_readable() {
        assert!(BY_DEFINITION.len() > 400, "{}", BY_DEFINITION.len());
        for (_, quoted) in TEXT.lines().filter_map(|line| line.split_once('\t')) {
            assert!(serde_json::from_str::<String>(quoted).is_ok(), "{quoted}");
        }
    }
}
