//! The UDP flows that a change of the table makes stale.

use std::io;
use std::net::SocketAddr;

use ipnet::IpNet;

use super::rules::Forward;
use crate::conntrack::{self, UdpFlow};
use crate::nftables::Family;
use crate::{Protocol, interfaces};

/// Deletes the flows to UDP ports that have opened or closed. `former` is `None` if the table was missing:
/// flows that have left the cluster without masquerading then go too.
pub fn remove_stale(cluster: IpNet, former: Option<&[Forward]>, now: &[Forward]) -> io::Result<()> {
    let only_in = |these: &[Forward], others: &[Forward]| {
        let udp = these.iter().filter(|(_, port)| port.protocol == Protocol::Udp);
        Vec::from_iter(udp.filter(|one| !others.contains(one)).copied())
    };
    let before = former.unwrap_or_default();
    let (opened, closed) = (only_in(now, before), only_in(before, now));
    if former.is_some() && opened.is_empty() && closed.is_empty() {
        return Ok(());
    }
    let own = interfaces::all()?;
    conntrack::remove_udp(Family::of(cluster.addr()), |flow| {
        let to = flow.destination.ip();
        match to.is_loopback() || own.iter().any(|own| own.range.addr() == to) {
            true => is_misled(flow, &opened, &closed),
            false => former.is_none() && lacks_masquerade(flow, cluster),
        }
    })
}

/// For a flow to an address of the node.
fn is_misled(flow: UdpFlow, opened: &[Forward], closed: &[Forward]) -> bool {
    let is_for = |(_, port): &&Forward| {
        flow.destination.port() == port.host_port
            && port.host_ip.is_none_or(|own| flow.destination.ip() == own)
    };
    let reaches = |(pod, port): &Forward| flow.server == SocketAddr::new(*pod, port.container_port);
    opened.iter().filter(is_for).any(|one| !reaches(one))
        || closed.iter().filter(is_for).any(reaches)
}

fn lacks_masquerade(flow: UdpFlow, cluster: IpNet) -> bool {
    cluster.contains(&flow.translated_client.ip()) && !cluster.contains(&flow.server.ip())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::HostPort;

    #[test]
    fn only_flows_that_go_astray_are_stale() {
        let port = HostPort::parse("192.0.2.1", 53, 5353, "UDP").unwrap();
        let ports = [("10.0.0.5".parse().unwrap(), port)];
        for (destination, server, on_opening, on_closing) in [
            ("192.0.2.1:53", "192.0.2.1:53", true, false),
            ("192.0.2.1:53", "10.0.0.4:5353", true, false),
            ("192.0.2.1:53", "10.0.0.5:5353", false, true),
            ("192.0.2.2:53", "192.0.2.2:53", false, false),
            ("192.0.2.1:54", "10.0.0.5:5353", false, false),
        ] {
            let [client, destination, server] =
                ["192.0.2.9:1", destination, server].map(|end| end.parse().unwrap());
            let flow = UdpFlow { client, destination, translated_client: client, server };
            let found = (is_misled(flow, &ports, &[]), is_misled(flow, &[], &ports));
            assert_eq!(found, (on_opening, on_closing), "{flow:?}");
        }
    }
}
