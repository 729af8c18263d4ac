//! The check of a rule against the resources that a cluster serves. Pure.

use std::sync::Arc;

use findings::{Findings, is_misspelling};
use resources::resource::Resource;

use super::FaultRule;

/// Refuses a rule that can never match. An unknown resource passes unless it looks like a served one, since a suite
/// may install its definitions later.
pub fn check(rule: &FaultRule, served: &[Arc<Resource>], findings: &mut Findings) {
    let Some(pattern) = &rule.resource else { return };
    let (resource, subresource) = pattern.split_once('/').unwrap_or((pattern, "*"));
    let (plural, group) =
        resource.split_once('.').map_or((resource, None), |(one, group)| (one, Some(group)));
    let in_group =
        Vec::from_iter(served.iter().filter(|row| group.is_none_or(|group| row.group == group)));
    let named = Vec::from_iter(in_group.iter().filter(|row| row.plural == plural));
    if named.is_empty() {
        let is_meant = |row: &&&Arc<Resource>| {
            row.singular == plural
                || row.short_names.iter().any(|name| name == plural)
                || is_misspelling(plural, &row.plural)
        };
        if let Some(row) = in_group.iter().find(is_meant) {
            let way_out =
                format!("write {}, or add the group of a definition that comes later", row.plural);
            findings.refuse("resource", format!("{resource} is not served; {way_out}"));
        } else if group.is_some_and(|group| !group.contains('.'))
            || group.is_some() && in_group.iter().any(|row| row.custom.is_none())
        {
            findings.refuse(
                "resource",
                format!("{resource} is not served; see `kubectl api-resources`"),
            );
        }
    } else if subresource != "*" && named.iter().all(|row| row.subresource(subresource).is_none()) {
        findings.refuse("resource", format!("{resource} has no subresource {subresource}"));
    } else if rule.namespace.is_some()
        && plural != "namespaces"
        && named.iter().all(|row| !row.namespaced)
    {
        findings.refuse("namespace", format!("{resource} are in no namespace; remove it"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::rule::tests::rule;

    #[test]
    fn a_rule_that_can_never_match_is_refused() {
        let served = resources::resource::builtin();
        for (selectors, told) in [
            ("resource: deployments.apps/scale", ""),
            ("resource: widgets/status", ""),
            ("resource: deployment.example.com", ""),
            ("resource: deployment", "write deployments"),
            ("resource: cm", "write configmaps"),
            ("resource: secrts", "write secrets"),
            ("resource: jobs.apps", "is not served"),
            ("resource: pods.core", "is not served"),
            ("resource: secrets/status", "no subresource"),
            ("resource: nodes, namespace: a", "in no namespace"),
        ] {
            let mut findings = Findings::default();
            check(&rule(&format!("{{fault: error, {selectors}}}")), &served, &mut findings);
            let found =
                findings.finish().err().map(|refusals| refusals.to_string()).unwrap_or_default();
            assert!(
                found.contains(told) && found.is_empty() == told.is_empty(),
                "{selectors}: {found}"
            );
        }
    }
}
