//! Removal of UDP flows that would go on to an endpoint that has left, or past a Service that has come.

use std::collections::HashMap;
use std::io;

use network::Protocol;

use crate::model::{Change, Family, Frontend};

/// Deletes the flows to changed frontends that are not answered by one of their endpoints.
pub fn remove_stale(family: Family, changes: &[Change]) -> io::Result<()> {
    let udp = changes.iter().filter(|change| change.frontend.protocol == Protocol::Udp);
    let routes: HashMap<_, _> = udp.map(|change| (change.frontend, &change.new)).collect();
    if routes.is_empty() {
        return Ok(());
    }
    network::conntrack::remove_udp(family.into(), |flow| {
        let frontend = Frontend { address: flow.destination, protocol: Protocol::Udp };
        let route =
            routes.get(&frontend).or_else(|| routes.get(&frontend.at(family.unspecified())));
        route.is_some_and(|route| route.as_ref().is_none_or(|route| !route.port.has(flow.server)))
    })
}
