//! A rule of a role, and the requests that it matches.

use api::resource::fields::items;
use serde_json::Value;

use crate::authz::Attributes;
use crate::chain::Path;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rule {
    pub verbs: Vec<String>,
    pub groups: Vec<String>,
    pub resources: Vec<String>,
    /// Empty for all names.
    pub names: Vec<String>,
    pub paths: Vec<String>,
}

/// The strings of a list in an object.
pub fn texts(value: &Value, path: &str) -> Vec<String> {
    items(value, path).iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// True if `path` is `pattern`, whose last `*` stands for any rest.
pub fn path_matches(pattern: &str, path: &str) -> bool {
    pattern == path || pattern.ends_with('*') && path.starts_with(pattern.trim_end_matches('*'))
}

fn includes<'a>(mut list: impl Iterator<Item = &'a str>, wanted: &str) -> bool {
    list.any(|item| item == wanted || item == "*")
}

/// An empty list stands for all names. `None` asks for all names.
fn includes_name<'a>(
    mut names: impl ExactSizeIterator<Item = &'a str>,
    name: Option<&str>,
) -> bool {
    names.len() == 0 || names.any(|item| Some(item) == name)
}

/// As upstream, `*/scale` is a pattern and `pods/*` is none.
fn resource_matches(pattern: &str, plural: &str, subresource: &str) -> bool {
    if pattern == "*" || subresource.is_empty() {
        return pattern == "*" || pattern == plural;
    }
    let parent = pattern.strip_suffix(subresource).and_then(|rest| rest.strip_suffix('/'));
    parent.is_some_and(|parent| parent == plural || parent == "*")
}

/// True if a rule, given as its [lists](Rule::lists), allows the request.
pub(super) fn allows<'a>(
    [verbs, groups, mut resources, names, mut paths]: [impl ExactSizeIterator<Item = &'a str>; 5],
    attributes: &Attributes<'_>,
) -> bool {
    includes(verbs, attributes.verb)
        && match attributes.path {
            Path::Other => paths.any(|pattern| path_matches(pattern, attributes.uri_path)),
            Path::Resource(path) => {
                includes(groups, &path.group)
                    && resources.any(|item| resource_matches(item, &path.plural, &path.subresource))
                    && includes_name(names, Some(&path.name))
            }
        }
}

fn strs(list: &[String]) -> impl ExactSizeIterator<Item = &str> {
    list.iter().map(String::as_str)
}

impl Rule {
    /// The rules of a Role or ClusterRole.
    pub fn of_role(role: &Value) -> Vec<Self> {
        let read = |rule: &Value| Self {
            verbs: texts(rule, "verbs"),
            groups: texts(rule, "apiGroups"),
            resources: texts(rule, "resources"),
            names: texts(rule, "resourceNames"),
            paths: texts(rule, "nonResourceURLs"),
        };
        items(role, "rules").iter().map(read).collect()
    }

    pub fn everything() -> Vec<Self> {
        let all = || vec!["*".to_owned()];
        vec![
            Self { verbs: all(), groups: all(), resources: all(), ..Self::default() },
            Self { verbs: all(), paths: all(), ..Self::default() },
        ]
    }

    pub fn to_json(&self) -> Value {
        let lists = [
            ("verbs", &self.verbs),
            ("apiGroups", &self.groups),
            ("resources", &self.resources),
            ("resourceNames", &self.names),
            ("nonResourceURLs", &self.paths),
        ];
        let lists = lists.into_iter().filter(|(_, list)| !list.is_empty());
        lists.map(|(field, list)| (field, list.clone())).collect()
    }

    /// Verbs, groups, resources, names and paths.
    pub(super) fn lists(&self) -> [&[String]; 5] {
        [&self.verbs, &self.groups, &self.resources, &self.names, &self.paths]
    }

    pub fn allows(&self, attributes: &Attributes<'_>) -> bool {
        allows(self.lists().map(strs), attributes)
    }

    pub(super) fn has_verb(&self, verb: &str) -> bool {
        includes(strs(&self.verbs), verb)
    }

    pub(super) fn has_path(&self, path: &str) -> bool {
        self.paths.iter().any(|pattern| path_matches(pattern, path))
    }

    /// `None` asks for all names.
    pub(super) fn has_name(&self, name: Option<&String>) -> bool {
        includes_name(strs(&self.names), name.map(String::as_str))
    }

    pub(super) fn has_resource(&self, group: &str, plural: &str, subresource: &str) -> bool {
        includes(strs(&self.groups), group)
            && self.resources.iter().any(|pattern| resource_matches(pattern, plural, subresource))
    }
}

#[cfg(test)]
mod tests {
    use api::Identity;

    use super::*;
    use crate::authz::rbac::compiled::CompiledRole;
    use crate::bootstrap::parse_rule;

    #[test]
    fn rules_match_requests() {
        for (rule, uri_path, allowed) in [
            ("get core nodes", "/api/v1/nodes/a", true),
            ("list core nodes", "/api/v1/nodes/a", false),
            ("get apps nodes", "/api/v1/nodes/a", false),
            ("get core nodes", "/api/v1/nodes/a/proxy", false),
            ("get core nodes/proxy", "/api/v1/nodes/a", false),
            ("get core nodes/proxy", "/api/v1/nodes/a/proxy", true),
            ("get core nodes/*", "/api/v1/nodes/a/proxy", false),
            ("get core */proxy", "/api/v1/nodes/a/proxy", true),
            ("* * *", "/api/v1/nodes/a/proxy", true),
            ("* * *", "/metrics", false),
            ("* *", "/api/v1/nodes", false),
            ("get core nodes a,b", "/api/v1/nodes/b", true),
            ("get core nodes a", "/api/v1/nodes", false),
            ("get core nodes *", "/api/v1/nodes/a", false),
            ("get /logs/*", "/logs/", true),
            ("get /logs/*", "/logs", false),
        ] {
            let (identity, path) = (&Identity::default(), &Path::parse(uri_path));
            let attributes = Attributes { identity, verb: "get", path, uri_path };
            assert_eq!(parse_rule(rule).allows(&attributes), allowed, "{rule}: {uri_path}");
            let role = CompiledRole::new(&[parse_rule("watch batch jobs x"), parse_rule(rule)]);
            assert_eq!(role.allows(&attributes), allowed, "compiled {rule}: {uri_path}");
        }
    }
}
