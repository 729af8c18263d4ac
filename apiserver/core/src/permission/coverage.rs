//! Comparison of permissions: the part of some rules that others do not include.

use super::rule::Rule;

/// Single permissions that one comparison looks at. A rule stands for the product of its lists, so a
/// small role can have billions; the largest default role has about 600.
pub const MAX_PERMISSIONS: usize = 100_000;

pub fn count(rules: &[Rule]) -> usize {
    let of_rule = |rule: &Rule| {
        let resources = rule.groups.len().saturating_mul(rule.resources.len());
        let targets = resources.saturating_mul(rule.names.len().max(1));
        targets.saturating_add(rule.paths.len()).saturating_mul(rule.verbs.len().max(1))
    };
    rules.iter().map(of_rule).fold(0, usize::saturating_add)
}

/// The permissions of `wanted` that are not `held`: a rule for each resource, name or path.
pub fn uncovered(held: &[Rule], wanted: &[Rule]) -> Vec<Rule> {
    let mut missing = Vec::new();
    for rule in wanted {
        for target in targets(rule) {
            let relevant: Vec<&Rule> = held.iter().filter(|held| reaches(held, &target)).collect();
            let mut verbs = rule.verbs.clone();
            verbs.retain(|verb| !relevant.iter().any(|held| held.has_verb(verb)));
            if !verbs.is_empty() {
                missing.push(Rule { verbs, ..target });
            }
        }
    }
    missing
}

/// Rules without verbs whose other lists have at most one item.
fn targets(rule: &Rule) -> Vec<Rule> {
    let mut targets = Vec::new();
    for groups in rule.groups.chunks(1) {
        for resources in rule.resources.chunks(1) {
            let all =
                Rule { groups: groups.into(), resources: resources.into(), ..Rule::default() };
            targets
                .extend(rule.names.chunks(1).map(|one| Rule { names: one.into(), ..all.clone() }));
            targets.extend(rule.names.is_empty().then_some(all));
        }
    }
    targets.extend(rule.paths.chunks(1).map(|one| Rule { paths: one.into(), ..Rule::default() }));
    targets
}

fn reaches(held: &Rule, target: &Rule) -> bool {
    let ([group], [resource]) = (&target.groups[..], &target.resources[..]) else {
        return target.paths.iter().all(|path| held.has_path(path));
    };
    let (plural, subresource) = resource.split_once('/').unwrap_or((resource, ""));
    held.has_resource(group, plural, subresource) && held.has_name(target.names.first())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::authz::default_roles::parse_rule;

    fn rules(text: &str) -> Vec<Rule> {
        text.split_terminator("; ").map(parse_rule).collect()
    }

    #[test]
    fn only_what_is_held_is_covered() {
        for (held, wanted, missing) in [
            ("* * *", "get,list apps,core pods,pods/log a", ""),
            ("get core pods; list core pods", "get,list,watch core pods", "watch core pods"),
            ("get core pods", "* core pods", "* core pods"),
            ("get core pods", "get * pods", "get * pods"),
            ("get core pods", "get core *,pods/log", "get core *; get core pods/log"),
            ("get core */log", "get core pods/log,*/log", ""),
            ("get core pods/log", "get core */log", "get core */log"),
            ("get core pods a", "get core pods", "get core pods"),
            ("get core pods a", "get core pods a,b", "get core pods b"),
            ("get /a/*; * * *", "get /a/b/*,/a", "get /a"),
        ] {
            assert_eq!(uncovered(&rules(held), &rules(wanted)), rules(missing), "{held}: {wanted}");
        }
        assert_eq!(count(&rules("a,b c,d e,f,g; a /b")), 13);
    }
}
