//! The policies that other controllers attach to Gateways and routes, and that the built-in proxy ignores.
//!
//! The proxy closes the routes of the guards that it knows, and their conditions tell that.

use http_ports::{Effect, Policy, Subject};
use serde_json::Value;

use super::gateways::further_gateway_classes;
use crate::fields::{elements, name, namespace, text};
use crate::finding::Finding;
use crate::rules::Context;
use crate::spec::pairs;
use crate::{Kind, Rank, Reference};

pub fn check(context: &Context, findings: &mut Vec<Finding>) {
    let (state, policies) = (context.state, &context.state.evidence.policies);
    if policies.is_empty() {
        return;
    }
    let is_ours = |object: &Value, path: &str| text(object, path).starts_with("coracle.");
    let mut classes = further_gateway_classes(state);
    let own = state.all(Kind::GatewayClass).filter(|class| is_ours(class, "/spec/controllerName"));
    classes.extend(own.map(|class| name(class).to_owned()));
    let is_served = |object: &Value| {
        classes.contains(class(object))
            || elements(&object["status"]["parents"])
                .iter()
                .any(|parent| is_ours(parent, "/controllerName"))
    };
    for kind in [Kind::Gateway].into_iter().chain(Kind::GATEWAY_ROUTES) {
        for object in state.all(kind).filter(|object| is_served(object)) {
            let subject = Subject {
                kind: kind.name(),
                namespace: namespace(object),
                name: name(object),
                listener: None,
                class: class(object),
                labels: pairs(&object["metadata"]["labels"]).collect(),
            };
            let attached = policies.iter().filter(|policy| policy.applies_to(&subject));
            findings.extend(
                attached
                    .filter_map(|policy| finding(context, &Reference::to(kind, object), policy)),
            );
        }
    }
}

fn class(object: &Value) -> &str {
    text(object, "/spec/gatewayClassName")
}

fn finding(context: &Context, subject: &Reference, policy: &Policy) -> Option<Finding> {
    let (rank, loss) = match policy.effect {
        Effect::Guard => return None,
        Effect::UnknownGuard => (Rank::Configuration, "it is served without a guard"),
        Effect::Other => (Rank::Warning, "it is served without a policy"),
    };
    let Policy { kind, name, .. } = policy;
    let message = format!(
        "{loss}; the built-in proxy ignores the {kind} {name}; install the controller of that kind, or delete the policy"
    );
    Some(context.finding(rank, subject, "IgnoredPolicy", &message))
}
