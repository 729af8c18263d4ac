//! The link between a machine's first node and a further one, which is attached as a routed pod is.
//!
//! The further node's address is the first of its pods' range, and the whole range is routed to it. The first node's
//! rules for pods therefore cover it: the way out, the firewall, and the removal of leftovers.

use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use nix::errno::Errno;
use nix::libc::{RTA_GATEWAY, RTM_DELADDR};

use crate::link::Netlink;
use crate::netlink::tolerate;
use crate::{Error, LinkOptions, Names, PodLink, attach_pod, interfaces, ipam, ipv6, route};

/// In place of a sandbox's id in the names of the link and the namespace. No id has these letters.
const MARK: &str = "node-";

/// True for the name of a further node's link or namespace.
pub fn is_own(name: &str) -> bool {
    name.contains(MARK)
}

#[derive(Clone, Debug)]
pub struct Link {
    pub names: Names,
    pub number: u32,
}

impl Link {
    pub fn namespace(&self) -> String {
        self.names.netns(&format!("{MARK}{}", self.number))
    }

    fn veth(&self) -> String {
        self.names.veth(&format!("{MARK}{}", self.number))
    }

    /// True if an earlier process has left it.
    pub fn exists(&self) -> bool {
        Netlink::open().and_then(|netlink| netlink.index(&self.veth())).is_ok()
    }

    /// Creates the namespace too. `first` is the first node's range, and `mtu` that of the way out.
    pub fn attach(
        &self,
        first: Ipv4Net,
        (range, range6): (Ipv4Net, Option<Ipv6Net>),
        mtu: Option<u32>,
    ) -> Result<(), Error> {
        let (netlink, veth) = (Netlink::open()?, self.veth());
        let (bridge, own) = (netlink.index(&self.names.bridge())?, ipam::gateway(range));
        // An earlier release had the address on the bridge, where a crash leaves it.
        let former = IpNet::new_assert(own.into(), range.prefix_len());
        let deleted = netlink.0.execute(interfaces::message(RTM_DELADDR, 0, bridge, former));
        tolerate(&[Errno::EADDRNOTAVAIL], deleted)
            .map_err(Error::io("delete address", former.to_string()))?;
        let own6 = range6.map(ipv6::gateway);
        attach_pod(PodLink {
            netns: self.namespace(),
            veth: veth.clone(),
            bridge,
            address: own,
            prefix_len: range.prefix_len(),
            gateway: ipam::gateway(first),
            options: LinkOptions { routed: true, mtu, ipv6: own6.zip(Some(ipv6::LINK_LOCAL)) },
        })?;
        let index = netlink.index(&veth)?;
        let ipv6 = range6.map(IpNet::V6).zip(own6.map(Into::into));
        for (range, gateway) in [(IpNet::V4(range), own.into())].into_iter().chain(ipv6) {
            let route = route::through(range, index, route::ON_LINK).address(RTA_GATEWAY, gateway);
            netlink.execute("add a route on", &veth, route)?;
        }
        Ok(())
    }

    /// Idempotent.
    pub async fn detach(&self) -> Result<(), Error> {
        crate::detach_pod(&self.namespace(), &self.veth()).await
    }
}
