//! Traefik's own configuration: the options of its pods, and the rules of its routes.

use serde_json::Value;

/// The names of the options that a Deployment or a DaemonSet does not switch off, as flags in lower case.
///
/// The pods themselves would not do: the guard of all routes must be known also while there is none.
pub fn options(workload: &Value) -> Vec<String> {
    let mut names = Vec::new();
    for container in elements(&workload["spec"]["template"]["spec"]["containers"]) {
        let arguments = elements(&container["args"]).filter_map(Value::as_str);
        let set = arguments.filter(|argument| !argument.ends_with("=false"));
        names.extend(
            set.filter_map(|argument| argument.split('=').next()).map(str::to_ascii_lowercase),
        );
    }
    names
}

fn elements(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The names in the matchers `Host` and `HostSNI` of one of an IngressRoute's routes.
pub fn hosts_of(route: &Value) -> Vec<String> {
    let rule = route["match"].as_str().unwrap_or_default();
    let arguments = ["Host(", "HostSNI("].into_iter().flat_map(|start| rule.split(start).skip(1));
    let names = arguments.flat_map(|rest| rest.split(')').next().unwrap_or_default().split(','));
    let names = names.map(|name| name.trim().trim_matches(['`', '"']).to_ascii_lowercase());
    names.filter(|name| !name.is_empty() && name != "*").collect()
}

/// True for a route whose middlewares apply to hosts that it does not name.
pub fn guards_unnamed_hosts(route: &Value) -> bool {
    let rule = route["match"].as_str().unwrap_or_default();
    let is_unnamed = |part: &str| !part.contains("Host(") || part.contains("!Host(");
    elements(&route["middlewares"]).next().is_some()
        && (rule.contains("HostRegexp(")
            || hosts_of(route).is_empty()
            || !rule.contains("HostSNI(") && alternatives(rule).any(is_unnamed))
}

/// The parts of a rule between those `||` that stand in no parentheses.
fn alternatives(rule: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0_i32;
    let parts = rule.split(move |sign: char| {
        depth += i32::from(sign == '(') - i32::from(sign == ')');
        sign == '|' && depth == 0
    });
    parts.filter(|part| !part.is_empty())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_guard_is_wide_if_any_alternative_names_no_host() {
        for (rule, expected) in [
            ("Host(`a`) || Host(`b`)", false),
            ("Host(`a`) && (Path(`/x`) || Path(`/y`))", false),
            ("HostSNI(`a`)", false),
            ("Host(`a`) || PathPrefix(`/admin`)", true),
            ("!Host(`a`)", true),
        ] {
            let route = json!({"match": rule, "middlewares": [{}]});
            assert_eq!(guards_unnamed_hosts(&route), expected, "{rule}");
        }
    }
}
