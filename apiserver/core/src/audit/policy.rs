//! The audit policy: the first rule that matches a request says how much of it is recorded.

use apiserver_external::config_file::file::{document, each, require, typed};
use serde::Deserialize;

use crate::permission::rule::path_matches;
use crate::request::{Attributes, Path, ResourcePath};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub enum Level {
    None,
    Metadata,
    Request,
    RequestResponse,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum Stage {
    RequestReceived,
    ResponseStarted,
    ResponseComplete,
    Panic,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct Policy {
    rules: Vec<Rule>,
    omit_stages: Vec<Stage>,
    omit_managed_fields: bool,
}

/// An empty list matches everything.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
struct Rule {
    level: Option<Level>,
    users: Vec<String>,
    user_groups: Vec<String>,
    verbs: Vec<String>,
    resources: Vec<Resources>,
    namespaces: Vec<String>,
    #[serde(rename = "nonResourceURLs")]
    paths: Vec<String>,
    omit_stages: Vec<Stage>,
    omit_managed_fields: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
struct Resources {
    group: String,
    resources: Vec<String>,
    resource_names: Vec<String>,
}

/// The extent to which a request is recorded.
pub struct Extent {
    pub level: Level,
    pub omitted_stages: Vec<Stage>,
    pub omits_managed_fields: bool,
    /// True if the bodies hold credentials, and are left out whatever the policy says.
    pub is_secret: bool,
}

impl Policy {
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut policy: Self = typed(document(text, "audit.k8s.io", "Policy")?)?;
        require(!policy.rules.is_empty(), "rules: at least one is needed")?;
        policy.rules = each("rules", policy.rules, |rule| {
            require(
                rule.level.is_some(),
                "level: None, Metadata, Request or RequestResponse is needed",
            )?;
            require(
                rule.paths.is_empty() || !rule.is_for_resources(),
                "nonResourceURLs: excludes resources and namespaces",
            )?;
            Ok(rule)
        })?;
        Ok(policy)
    }

    pub fn extent(&self, request: &Attributes<'_>) -> Option<Extent> {
        let rule = self.rules.iter().find(|rule| rule.matches(request))?;
        let level = rule.level.filter(|level| *level != Level::None)?;
        let is_secret = matches!(request.path, Path::Resource(path) if is_secret(path));
        Some(Extent {
            level: if is_secret { Level::Metadata } else { level },
            omitted_stages: [&self.omit_stages[..], &rule.omit_stages].concat(),
            omits_managed_fields: rule.omit_managed_fields.unwrap_or(self.omit_managed_fields),
            is_secret,
        })
    }
}

fn is_secret(path: &ResourcePath) -> bool {
    matches!(
        (&*path.plural, &*path.subresource),
        ("secrets" | "tokenreviews", _) | ("serviceaccounts", "token") | (_, "proxy")
    )
}

fn admits(list: &[String], matches: impl Fn(&str) -> bool) -> bool {
    list.is_empty() || list.iter().any(|item| matches(item))
}

impl Rule {
    fn is_for_resources(&self) -> bool {
        !self.resources.is_empty() || !self.namespaces.is_empty()
    }

    fn matches(&self, request: &Attributes<'_>) -> bool {
        admits(&self.users, |user| user == request.identity.user)
            && admits(&self.user_groups, |group| request.identity.is_in(group))
            && admits(&self.verbs, |verb| verb == request.verb)
            && match request.path {
                Path::Other => {
                    !self.is_for_resources()
                        && admits(&self.paths, |path| path_matches(path, request.uri_path))
                }
                Path::Resource(path) => {
                    self.paths.is_empty()
                        && admits(&self.namespaces, |namespace| namespace == path.namespace)
                        && (self.resources.is_empty()
                            || self.resources.iter().any(|some| some.include(path)))
                }
            }
    }
}

impl Resources {
    fn include(&self, path: &ResourcePath) -> bool {
        let matches = |pattern: &str| match pattern.split_once('/').unwrap_or((pattern, "")) {
            ("*", "") => true,
            ("*", subresource) => subresource == path.subresource,
            (plural, "*") => plural == path.plural,
            (plural, subresource) => plural == path.plural && subresource == path.subresource,
        };
        (self.group == path.group || self.group == "*")
            && admits(&self.resources, matches)
            && admits(&self.resource_names, |name| name == path.name)
    }
}

#[cfg(test)]
mod tests {
    use objects::Identity;

    use super::*;

    fn policy(rules: &str) -> Result<Policy, String> {
        Policy::parse(&format!("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{rules}]"))
    }

    #[test]
    fn rules_select_requests() {
        let log = "/api/v1/namespaces/a/pods/p/log";
        for (fields, uri_path, is_selected) in [
            ("users: [u], userGroups: [g], verbs: [get]", log, true),
            ("users: [v]", log, false),
            ("userGroups: [h]", log, false),
            ("verbs: [list]", log, false),
            ("namespaces: ['']", log, false),
            ("namespaces: ['']", "/version", false),
            ("resources: [{group: ''}]", log, true),
            ("resources: [{group: apps}]", log, false),
            ("resources: [{resources: [pods]}]", log, false),
            ("resources: [{resources: ['pods/*']}]", log, true),
            ("resources: [{resources: ['*/log'], resourceNames: [p]}]", log, true),
            ("resources: [{resources: ['*'], resourceNames: [q]}]", log, false),
            ("nonResourceURLs: ['/api*']", log, false),
            ("nonResourceURLs: ['/api*']", "/apis", true),
        ] {
            let policy = policy(&format!("{{level: None, {fields}}}, {{level: Request}}")).unwrap();
            let (identity, path) = (&Identity::new("u", &["g"]), &Path::parse(uri_path));
            let extent = policy.extent(&Attributes { identity, verb: "get", path, uri_path });
            assert_eq!(extent.is_none(), is_selected, "{fields}: {uri_path}");
        }
        for (rules, field) in
            [("", "rules:"), ("{}", "rules[0].level"), ("{user: [a]}", "rules[0].user")]
        {
            assert!(policy(rules).err().expect(rules).starts_with(field), "{rules}");
        }
    }
}
