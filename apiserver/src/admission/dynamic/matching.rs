//! Rules and selectors of a webhook, a policy or a binding.

use apiserver_core::admission::Operation;
use objects::fields::{at, items, text};
use objects::selector::LabelSelector;
use resources::resource::Resource;
use serde_json::Value;

pub struct Matcher {
    /// `None` matches every resource.
    rules: Option<Vec<Value>>,
    excluded: Vec<Value>,
    /// True if rules for other versions of a resource do not match.
    is_exact: bool,
    pub namespaces: LabelSelector,
    pub objects: LabelSelector,
}

impl Matcher {
    pub fn of_webhook(webhook: &Value) -> Self {
        Self { rules: Some(items(webhook, "rules").to_vec()), ..Self::of_policy(webhook) }
    }

    /// Reads a `MatchResources`.
    pub fn of_policy(resources: &Value) -> Self {
        // A stored selector that is invalid must not exempt anything.
        let selector = |field| {
            at(resources, field)
                .and_then(|selector| LabelSelector::from_object(Some(selector)).ok())
                .unwrap_or_else(LabelSelector::everything)
        };
        let rules = items(resources, "resourceRules");
        Self {
            rules: (!rules.is_empty()).then(|| rules.to_vec()),
            excluded: items(resources, "excludeResourceRules").to_vec(),
            is_exact: text(resources, "matchPolicy") == "Exact",
            namespaces: selector("namespaceSelector"),
            objects: selector("objectSelector"),
        }
    }

    /// Position of the first of `versions` that a rule matches. The requested one comes first.
    pub fn position<'r>(
        &self,
        versions: impl Iterator<Item = &'r Resource> + Clone,
        operation: Operation,
        subresource: &str,
        name: &str,
    ) -> Option<usize> {
        let versions = versions.take(if self.is_exact { 1 } else { usize::MAX });
        let find = |rules: &[Value]| {
            versions.clone().position(|row| {
                rules.iter().any(|rule| matches(rule, row, operation, subresource, name))
            })
        };
        if find(&self.excluded).is_some() {
            return None;
        }
        self.rules.as_deref().map_or(Some(0), find)
    }
}

fn matches(
    rule: &Value,
    row: &Resource,
    operation: Operation,
    subresource: &str,
    name: &str,
) -> bool {
    let covers = |pattern: &str, value: &str| pattern == "*" || pattern == value;
    let texts = |field| items(rule, field).iter().filter_map(Value::as_str);
    let names = items(rule, "resourceNames");
    texts("resources").any(|pattern| {
        let (plural, part) = pattern.split_once('/').unwrap_or((pattern, ""));
        covers(plural, &row.plural) && covers(part, subresource)
    }) && texts("operations").any(|pattern| covers(pattern, operation.as_str()))
        && texts("apiGroups").any(|pattern| covers(pattern, &row.group))
        && texts("apiVersions").any(|pattern| covers(pattern, &row.version))
        && text(rule, "scope") != if row.namespaced { "Cluster" } else { "Namespaced" }
        && (names.is_empty() || names.iter().any(|listed| listed == name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rules_choose_a_version() {
        let mut rows = resources::resource::builtin();
        rows.retain(|row| row.plural == "horizontalpodautoscalers");
        rows.sort_by(|a, b| a.version.cmp(&b.version));
        let any = json!({"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"],
            "resources": ["*"]});
        for (change, policy, subresource, wanted) in [
            (json!({}), "Exact", "", Some(0)),
            (json!({}), "Exact", "status", None),
            (json!({"resources": ["*/*"]}), "Exact", "", Some(0)),
            (json!({"resources": ["*/status"]}), "Exact", "status", Some(0)),
            (json!({"apiVersions": ["v2"]}), "Exact", "", None),
            (json!({"apiVersions": ["v2"]}), "Equivalent", "", Some(1)),
            (json!({"operations": ["CREATE"]}), "Exact", "", None),
            (json!({"scope": "Cluster"}), "Exact", "", None),
            (json!({"resourceNames": ["b"]}), "Exact", "", None),
        ] {
            let rule = objects::patch::merge(&any, &change);
            let position = |list: &str| {
                let matcher = Matcher::of_policy(&json!({list: [rule], "matchPolicy": policy}));
                matcher.position(rows.iter().map(|row| &**row), Operation::Update, subresource, "a")
            };
            assert_eq!(position("resourceRules"), wanted, "{change}");
            assert_eq!(position("excludeResourceRules").is_none(), wanted.is_some(), "{change}");
        }
    }
}
