//! The policies that other controllers attach to Gateways and routes, and that the built-in proxy does not carry out.

use serde_json::Value;

use super::gateways::further_gateway_classes;
use crate::fields::{elements, name, namespace, text};
use crate::finding::Finding;
use crate::rules::Context;
use crate::spec::pairs;
use crate::{Kind, Rank, Reference};

const GROUP: &str = "gateway.networking.k8s.io";
/// The end of the labels by which Istio's policies select the pods of a Gateway.
const GATEWAY_LABEL: &str = "/gateway-name";
/// Parts of the names of the kinds that keep clients out.
const GUARDS: [&str; 3] = ["Auth", "Security", "Access"];

/// A custom object that attaches to one object of Gateway API, or to those of a kind that it selects.
#[derive(Clone, Debug)]
pub struct Attachment {
    policy_kind: String,
    policy_name: String,
    namespace: String,
    target_kind: String,
    /// Empty for a selector, which is taken to select all.
    target_name: String,
}

impl Attachment {
    pub fn all_of(kind: &str, object: &Value) -> Vec<Self> {
        let spec = &object["spec"];
        let listed = ["targetRefs", "targetSelectors"].map(|field| elements(&spec[field]));
        let named = listed.into_iter().flatten().chain([&spec["targetRef"]]);
        let named =
            named.filter(|target| target["group"].as_str().is_none_or(|group| group == GROUP));
        let named =
            named.filter_map(|target| Some((target["kind"].as_str()?, text(target, "/name"))));
        let labels = pairs(&spec["selector"]["matchLabels"]);
        let selected = labels.filter(|(key, _)| key.ends_with(GATEWAY_LABEL));
        let attachment = |(target_kind, target_name): (&str, &str)| Self {
            policy_kind: kind.to_owned(),
            policy_name: name(object).to_owned(),
            namespace: namespace(object).to_owned(),
            target_kind: target_kind.to_owned(),
            target_name: target_name.to_owned(),
        };
        let targets = named.chain(selected.map(|(_, gateway)| ("Gateway", gateway)));
        let targets = targets.filter(|(kind, _)| *kind == "Gateway" || kind.ends_with("Route"));
        targets.map(attachment).collect()
    }

    fn is_on(&self, kind: Kind, object: &Value) -> bool {
        kind.name() == self.target_kind
            && namespace(object) == self.namespace
            && (self.target_name.is_empty() || name(object) == self.target_name)
    }
}

pub fn check(context: &Context, findings: &mut Vec<Finding>) {
    let (state, attachments) = (context.state, &context.state.evidence.attachments);
    if attachments.is_empty() {
        return;
    }
    let is_ours = |object: &Value, path: &str| text(object, path).starts_with("coracle.");
    let mut classes = further_gateway_classes(state);
    let own = state.all(Kind::GatewayClass).filter(|class| is_ours(class, "/spec/controllerName"));
    classes.extend(own.map(|class| name(class).to_owned()));
    let is_served = |object: &Value| {
        classes.contains(text(object, "/spec/gatewayClassName"))
            || elements(&object["status"]["parents"])
                .iter()
                .any(|parent| is_ours(parent, "/controllerName"))
    };
    for kind in [Kind::Gateway].into_iter().chain(Kind::GATEWAY_ROUTES) {
        for object in state.all(kind).filter(|object| is_served(object)) {
            let attached = attachments.iter().filter(|one| one.is_on(kind, object));
            findings
                .extend(attached.map(|one| finding(context, &Reference::to(kind, object), one)));
        }
    }
}

fn finding(context: &Context, subject: &Reference, attachment: &Attachment) -> Finding {
    let Attachment { policy_kind, policy_name, .. } = attachment;
    let is_guard = GUARDS.iter().any(|part| policy_kind.contains(part));
    let (rank, loss) = match is_guard {
        true => (Rank::Configuration, "it is served without a guard"),
        false => (Rank::Warning, "it is served without a policy"),
    };
    let message = format!(
        "{loss}; the built-in proxy ignores the {policy_kind} {policy_name}; install the controller of that kind, or delete the policy"
    );
    context.finding(rank, subject, "IgnoredPolicy", &message)
}
