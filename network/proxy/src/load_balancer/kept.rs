//! The sockets that Traefik's Service leaves to the built-in proxy.
//!
//! The Service keeps its addresses, its other ports and all ports of the agents. A condition names the rest, for which
//! no node makes a rule, so that packets reach the listeners of the servers.

use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::objects::addresses;
use crate::views::Service;

const CONDITION: &str = "coracle.io/PortsOfBuiltInProxy";

pub fn kept_sockets(service: &Service) -> Vec<SocketAddr> {
    let condition = service.status.conditions.iter().find(|one| one.type_ == CONDITION);
    let message = condition.and_then(|one| one.message.as_deref());
    message.map(|list| addresses(list.split(','))).unwrap_or_default()
}

/// The patch of the status that makes these the kept sockets, unless they are.
pub(super) fn patch(service: &Service, sockets: &[SocketAddr]) -> Option<Value> {
    if kept_sockets(service) == sockets {
        return None;
    }
    let others = service.status.conditions.iter().filter(|one| one.type_ != CONDITION);
    let mut conditions: Vec<Value> = others.map(|one| json!(one)).collect();
    if !sockets.is_empty() {
        conditions.push(json!({
            "type": CONDITION,
            "status": "True",
            "reason": "BuiltInProxyInFront",
            "message": sockets.iter().map(SocketAddr::to_string).collect::<Vec<_>>().join(", "),
            "lastTransitionTime": format!("{:.0}", jiff::Timestamp::now()),
        }));
    }
    Some(json!({"status": {"conditions": conditions}}))
}
