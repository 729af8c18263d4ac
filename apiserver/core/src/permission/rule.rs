//! A rule of a role, and the requests that it matches.

use objects::fields::items;
use serde_json::Value;

use crate::request::{Attributes, Path};

pub const GROUP: &str = "rbac.authorization.k8s.io";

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
    covers_path(pattern.as_bytes(), path)
}

fn covers_path(pattern: &[u8], path: &str) -> bool {
    let stars = pattern.iter().rev().take_while(|byte| **byte == b'*').count();
    match stars {
        0 => pattern == path.as_bytes(),
        _ => path.as_bytes().starts_with(&pattern[..pattern.len() - stars]),
    }
}

fn includes<'a>(mut list: impl Iterator<Item = &'a [u8]>, wanted: &str) -> bool {
    list.any(|item| item == wanted.as_bytes() || item == b"*")
}

/// An empty list stands for all names. `None` asks for all names.
fn includes_name<'a>(names: impl Iterator<Item = &'a [u8]>, name: Option<&str>) -> bool {
    let mut names = names.peekable();
    names.peek().is_none() || names.any(|item| Some(item) == name.map(str::as_bytes))
}

/// As upstream, `*/scale` is a pattern and `pods/*` is none.
fn resource_matches(pattern: &[u8], plural: &str, subresource: &str) -> bool {
    if pattern == b"*" || subresource.is_empty() {
        return pattern == b"*" || pattern == plural.as_bytes();
    }
    let parent =
        pattern.strip_suffix(subresource.as_bytes()).and_then(|rest| rest.strip_suffix(b"/"));
    parent.is_some_and(|parent| parent == plural.as_bytes() || parent == b"*")
}

/// True if a rule, given as its [lists](Rule::lists), allows the request.
pub(crate) fn allows<'a>(
    [verbs, groups, mut resources, names, mut paths]: [impl Iterator<Item = &'a [u8]>; 5],
    attributes: &Attributes<'_>,
) -> bool {
    includes(verbs, attributes.verb)
        && match attributes.path {
            Path::Other => paths.any(|pattern| covers_path(pattern, attributes.uri_path)),
            Path::Resource(path) => {
                includes(groups, &path.group)
                    && resources.any(|item| resource_matches(item, &path.plural, &path.subresource))
                    && includes_name(names, Some(&path.name))
            }
        }
}

fn bytes(list: &[String]) -> impl Iterator<Item = &[u8]> {
    list.iter().map(String::as_bytes)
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
    pub(crate) fn lists(&self) -> [&[String]; 5] {
        [&self.verbs, &self.groups, &self.resources, &self.names, &self.paths]
    }

    pub fn allows(&self, attributes: &Attributes<'_>) -> bool {
        allows(self.lists().map(bytes), attributes)
    }

    pub(crate) fn has_verb(&self, verb: &str) -> bool {
        includes(bytes(&self.verbs), verb)
    }

    pub(crate) fn has_path(&self, path: &str) -> bool {
        self.paths.iter().any(|pattern| path_matches(pattern, path))
    }

    /// `None` asks for all names.
    pub(crate) fn has_name(&self, name: Option<&String>) -> bool {
        includes_name(bytes(&self.names), name.map(String::as_str))
    }

    pub(crate) fn has_resource(&self, group: &str, plural: &str, subresource: &str) -> bool {
        includes(bytes(&self.groups), group)
            && bytes(&self.resources).any(|pattern| resource_matches(pattern, plural, subresource))
    }
}

#[cfg(test)]
mod tests {
    use objects::Identity;

    use super::*;
    use crate::authz::default_roles::parse_rule;
    use crate::authz::rbac::compiled::{CompiledRole, ResourceBits};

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
            assert_eq!(
                role.allows(&attributes, ResourceBits::of_request(&attributes)),
                allowed,
                "compiled {rule}: {uri_path}"
            );
        }
    }
}
