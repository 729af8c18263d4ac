//! The configured authorizers, asked in order.

use std::sync::{Arc, OnceLock};

use apiserver_core::authz::{NodeAuthorizer, Rbac};
use apiserver_core::permission::rule::Rule;
use apiserver_core::permission::{Authorizer, Decision, MASTERS, Rules};
use apiserver_core::registry::Registry;
use apiserver_core::request::Attributes;
use futures::future::BoxFuture;
use objects::Identity;

use super::AuthorizationWebhook;

/// A value of `--authorization-mode`.
#[derive(Clone)]
pub enum Mode {
    AlwaysAllow,
    AlwaysDeny,
    Node,
    Rbac,
    Webhook(Arc<AuthorizationWebhook>),
}

impl std::str::FromStr for Mode {
    type Err = String;

    /// The modes that need no settings.
    fn from_str(name: &str) -> Result<Self, String> {
        match name {
            "AlwaysAllow" => Ok(Self::AlwaysAllow),
            "AlwaysDeny" => Ok(Self::AlwaysDeny),
            "Node" => Ok(Self::Node),
            "RBAC" => Ok(Self::Rbac),
            _ => {
                Err(format!("{name:?} is none of Node, RBAC, Webhook, AlwaysAllow and AlwaysDeny"))
            }
        }
    }
}

/// The authorizers with their names. They read the registry, which asks them in turn, so they are made
/// after it; until then only administrators are allowed.
#[derive(Default)]
pub struct Authorizers(OnceLock<Vec<(String, Arc<dyn Authorizer>)>>);

impl Authorizers {
    /// A mode whose resources are not served allows nothing.
    pub fn start(&self, modes: &[(String, Mode)], registry: &Registry) {
        let build = |(name, mode): &(String, Mode)| {
            let authorizer: Arc<dyn Authorizer> = match mode {
                Mode::AlwaysAllow => Arc::new(Always(Decision::Allow(Arc::default()))),
                Mode::AlwaysDeny => {
                    Arc::new(Always(Decision::NoOpinion("Everything is forbidden.".to_owned())))
                }
                Mode::Webhook(webhook) => webhook.clone(),
                Mode::Node => Arc::new(NodeAuthorizer::new(registry.served())?),
                Mode::Rbac => Arc::new(Rbac::new(&registry.served())?),
            };
            Some((name.clone(), authorizer))
        };
        self.0.get_or_init(|| modes.iter().filter_map(build).collect());
    }

    fn all(&self) -> &[(String, Arc<dyn Authorizer>)] {
        self.0.get().map_or(&[], Vec::as_slice)
    }
}

/// Returns a final decision, or notes the reason of an authorizer without an opinion.
fn settle(name: &str, decision: Decision, reasons: &mut Vec<String>) -> Option<Decision> {
    let Decision::NoOpinion(reason) = decision else { return Some(decision) };
    if !reason.is_empty() {
        reasons.push(format!("{name}: {reason}"));
    }
    None
}

impl Authorizer for Authorizers {
    fn decide(&self, attributes: &Attributes<'_>) -> Decision {
        if attributes.identity.is_in(MASTERS) {
            return Decision::Allow(Arc::default());
        }
        let mut reasons = Vec::new();
        self.all()
            .iter()
            .find_map(|(name, authorizer)| {
                settle(name, authorizer.decide(attributes), &mut reasons)
            })
            .unwrap_or_else(|| Decision::NoOpinion(reasons.join("\n")))
    }

    fn authorize<'a>(&'a self, attributes: &'a Attributes<'a>) -> BoxFuture<'a, Decision> {
        Box::pin(async move {
            if attributes.identity.is_in(MASTERS) {
                return Decision::Allow(Arc::default());
            }
            let mut reasons = Vec::new();
            for (name, authorizer) in self.all() {
                let decision = authorizer.authorize(attributes).await;
                if let Some(decision) = settle(name, decision, &mut reasons) {
                    return decision;
                }
            }
            Decision::NoOpinion(reasons.join("\n"))
        })
    }

    fn rules(&self, identity: &Identity, namespace: &str) -> Rules {
        let mut all = Rules::default();
        for (_, authorizer) in self.all() {
            let Rules { rules, incomplete, errors } = authorizer.rules(identity, namespace);
            all.rules.extend(rules);
            all.errors.extend(errors);
            all.incomplete |= incomplete;
        }
        all
    }
}

struct Always(Decision);

impl Authorizer for Always {
    fn decide(&self, _: &Attributes<'_>) -> Decision {
        self.0.clone()
    }

    fn rules(&self, _: &Identity, _: &str) -> Rules {
        let rules = if self.0.is_allowed() { Rule::everything() } else { Vec::new() };
        Rules { rules, ..Rules::default() }
    }
}
