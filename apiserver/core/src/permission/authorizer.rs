//! The [`Authorizer`] trait, its questions and its answers.

use std::sync::Arc;

use futures::future::BoxFuture;
use objects::Identity;
use resources::status::{ResourceName, Status, Target};

use super::rule::Rule;
use crate::request::{Attributes, Path};

/// The group that may do everything, whatever the authorizers say.
pub const MASTERS: &str = "system:masters";

/// An answer with its reason, which may be empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Decision {
    Allow(Arc<str>),
    /// A refusal that later authorizers cannot overturn.
    Deny(String),
    NoOpinion(String),
}

impl Decision {
    pub fn is_allowed(&self) -> bool {
        matches!(self, Self::Allow(_))
    }

    pub fn reason(&self) -> &str {
        match self {
            Self::Allow(reason) => reason,
            Self::Deny(reason) | Self::NoOpinion(reason) => reason,
        }
    }
}

/// Permissions of a user in a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    pub rules: Vec<Rule>,
    /// True if an authorizer has permissions that it cannot list.
    pub incomplete: bool,
    pub errors: Vec<String>,
}

pub trait Authorizer: Send + Sync {
    /// Decides in synchronous code. Blocks only if a webhook has to be asked.
    fn decide(&self, attributes: &Attributes<'_>) -> Decision;

    /// The same without blocking.
    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Decision> {
        Box::pin(std::future::ready(self.decide(attributes)))
    }

    /// Decides on a further right that the running request needs.
    fn decide_further(&self, attributes: &Attributes<'_>) -> Decision {
        let decision = self.decide(attributes);
        crate::intercept::note_check(attributes, &decision);
        decision
    }

    fn allows(&self, attributes: &Attributes<'_>) -> bool {
        self.decide_further(attributes).is_allowed()
    }

    /// Permissions in a namespace; for an empty one, those that hold in the whole cluster.
    fn rules(&self, identity: &Identity, namespace: &str) -> Rules;
}

/// The 403 with upstream's text.
pub fn refusal(attributes: &Attributes<'_>) -> Status {
    forbidden(attributes, "")
}

/// The same with an authorizer's reason.
pub fn forbidden(attributes: &Attributes<'_>, reason: &str) -> Status {
    let who = format!("User {:?} cannot {}", attributes.identity.user, attributes.verb);
    let reason = if reason.is_empty() { String::new() } else { format!(": {reason}") };
    let Path::Resource(resource) = attributes.path else {
        return Status::forbidden_path(&format!("{who} path {:?}{reason}", attributes.uri_path));
    };
    let (group, plural) = (&resource.group, &resource.plural);
    let named = match resource.subresource.as_str() {
        "" => plural.clone(),
        subresource => format!("{plural}/{subresource}"),
    };
    let scope = match resource.namespace.as_str() {
        "" => "at the cluster scope".to_owned(),
        namespace => format!("in the namespace {namespace:?}"),
    };
    Status::forbidden(
        Target::new(ResourceName { group, plural }, &resource.name),
        &format!("{who} resource {named:?} in API group {group:?} {scope}{reason}"),
    )
}

/// Several errors as one text, in upstream's form.
pub fn joined(errors: &[String]) -> String {
    if errors.len() > 1 { format!("[{}]", errors.join(", ")) } else { errors.concat() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_user_verb_and_scope() {
        for (uri_path, reason, message) in [
            ("/", "", r#"forbidden: User "u" cannot get path "/""#),
            (
                "/apis/apps/v1/namespaces/a/deployments/web/scale",
                "",
                r#"deployments.apps "web" is forbidden: User "u" cannot get resource "deployments/scale" in API group "apps" in the namespace "a""#,
            ),
            (
                "/api/v1/nodes",
                "why",
                r#"nodes is forbidden: User "u" cannot get resource "nodes" in API group "" at the cluster scope: why"#,
            ),
        ] {
            let (identity, path) = (&Identity::new("u", &[]), &Path::parse(uri_path));
            let attributes = Attributes { identity, verb: "get", path, uri_path };
            assert_eq!(forbidden(&attributes, reason).message, message);
        }
    }
}
