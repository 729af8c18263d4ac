//! The rules that an aggregated role should have.

use std::sync::Arc;

use objects::selector::LabelSelector;
use serde_json::Value;

use crate::objects::{ClusterRole, Light};

/// New rules for `role`, by selector and then in the order of `all`; `None` if it needs no change.
pub fn plan(role: &ClusterRole, all: &[Arc<ClusterRole>]) -> Option<Vec<Value>> {
    let mut rules = Vec::new();
    for selector in &role.aggregation_rule.as_ref()?.cluster_role_selectors {
        let selector = LabelSelector::from_object(Some(selector)).ok()?;
        let others = all.iter().filter(|other| other.name() != role.name());
        let parts = others.filter(|other| selector.matches(|key| other.label(key)));
        for rule in parts.flat_map(|part| part.rules()) {
            if !rules.contains(&rule) {
                rules.push(rule);
            }
        }
    }
    (rules != role.rules()).then_some(rules)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn role(name: &str, part: &str, rules: &[u8]) -> ClusterRole {
        let role = json!({"metadata": {"name": name, "labels": {"part": part}}, "rules": rules});
        serde_json::from_str(&role.to_string()).unwrap()
    }

    #[test]
    fn rules_are_gathered_once_in_the_order_of_the_selectors() {
        let selectors = ["y", "x"].map(|part| json!({"matchLabels": {"part": part}}));
        let sum = |rules| {
            let mut sum = role("sum", "x", rules);
            sum.aggregation_rule =
                serde_json::from_value(json!({"clusterRoleSelectors": selectors})).unwrap();
            sum
        };
        let all = [role("a", "x", &[1, 2]), role("b", "y", &[2]), role("c", "z", &[3]), sum(&[4])];
        let all = all.map(Arc::new);
        assert_eq!(plan(&all[3], &all), Some(vec![json!(2), json!(1)]));
        assert_eq!(plan(&sum(&[2, 1]), &all), None);
        assert_eq!(plan(&all[3], &[]), Some(Vec::new()));
        assert_eq!(plan(&all[0], &all), None);
    }
}
