//! The built-in proxy in the place of an ingress controller that a NetworkPolicy admits.

use objects::selector::LabelSelector;
use serde_json::{Value, json};

use crate::Kind;
use crate::fields::name;
use crate::rules::Context;

/// True if a peer in a policy of the namespace `home` names a controller that has no pod.
pub fn is_meant_by(context: &Context, peer: &Value, home: &str) -> bool {
    let selectors = ["podSelector", "namespaceSelector"]
        .map(|field| peer.get(field).and_then(|it| LabelSelector::from_object(Some(it)).ok()));
    let everything = json!({});
    let pods = peer.get("podSelector").unwrap_or(&everything);
    let namespaces = context.state.all(Kind::Namespace).map(name);
    let mut selected = namespaces
        .filter(|it| context.policies.covers(peer, home, it))
        .filter(|it| ingress_peers::may_have_controller(&selectors, it))
        .flat_map(|it| context.graph.matching(it, pods));
    ingress_peers::is_named_by(&selectors)
        && !selected
            .any(|it| it.kind == Kind::Pod && it.labels["k8s-app"] != ingress_peers::OWN_NAME)
}
