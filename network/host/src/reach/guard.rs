//! The tables that keep other machines from the pods, the bridge and the cluster IPs of a cluster with one address.
//!
//! A neighbour needs only a route to send to these addresses, and a Service's external address needs not even that.
//! A closed cluster judges the destination before and after translation, so no rule names a port. Any other translates
//! only what it offers, and admits the links on which the nodes that join send their pods' packets.
//!
//! The cluster IPs of a ServiceCIDR that was added later have tables of their own. A start leaves those as they are until
//! the proxy has listed the Services, because the rules and addresses of the former process still serve them.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ipnet::IpNet;
use nix::net::if_::if_nametoindex;

use super::Pods;
use crate::forwarding::{GUESTS, PODS, TUNNELS};
use crate::keeper::Keeper;
use crate::link::{LOOPBACK, Netlink};
use crate::nftables::ChainType::Filter;
use crate::nftables::Op::Is;
use crate::nftables::Side::{From, To};
use crate::nftables::{self, Family, Flow, Hook, Rule, Table, Term, Verdict};
use crate::{Error, Names, cidr, interfaces, mtu, node_netns};

/// After connection tracking, and on either side of the translations of Services and host ports.
const BEFORE_DNAT: i32 = -150;
const AFTER_DNAT: i32 = -50;
const FAMILIES: [Family; 2] = [Family::Ip, Family::Ip6];
/// The kinds of link through which the pods of CNI plug-ins reach their node.
const CNI_KINDS: [&str; 4] = ["veth", "bridge", "netkit", "openvswitch"];
/// The kinds of tunnel through which CNI plug-ins bring the packets of other nodes.
const CNI_TUNNEL_KINDS: [&str; 3] = ["vxlan", "geneve", "ipip"];
/// No route leads to this tunnel, and its kind is also that of VPNs.
const CILIUM_WIREGUARD: &str = "cilium_wg0";
/// The links on which the proxy's modes `ipvs` and `userspace` have the addresses of Services.
const PROXY_LINKS: &str = "kube-";
const DESTINATIONS: &str = "destinations";
const SOURCES: &str = "sources";

/// A static, because [`crate::cleanup`] has to end the repairs and knows a cluster by its names alone.
static KEPT: Mutex<Option<Kept>> = Mutex::new(None);

struct Kept {
    names: Names,
    guards: Arc<Mutex<Guards>>,
    _keeper: Keeper,
}

struct Guards {
    /// For the ranges of pods and Services that the start knows.
    ranges: Guard,
    /// For the cluster IPs outside them. `None` until the proxy has named them.
    cluster_ips: Option<Guard>,
}

/// The tables of one name, which drop what strangers send to some ranges.
struct Guard {
    name: String,
    pods: Pods,
    /// The one address of the cluster.
    address: IpAddr,
    /// Sorted, and without overlaps.
    ranges: Vec<IpNet>,
    /// The state of the host for which `tables` were written.
    host: Option<Host>,
    tables: Vec<Table>,
}

/// The facts about the host that the rules depend on, and that change when it moves to another network.
#[derive(Debug, Default, PartialEq, Eq)]
struct Host {
    /// Its own addresses within the cluster's ranges, which others must still reach.
    addresses: Vec<IpAddr>,
    /// The links of its default routes, which may be of the same kinds as those of a CNI plug-in.
    uplinks: Vec<String>,
    /// The links on which other nodes send to the pods. Empty in a closed cluster.
    node_links: BTreeSet<String>,
}

/// Does nothing on a kernel without nf_tables, which [`is_guarded`] then tells.
pub(super) fn install(
    pods: Pods,
    address: IpAddr,
    service_ranges: Vec<IpNet>,
) -> Result<(), Error> {
    let names = pods.names.clone();
    let mut guards = Guards::new(pods, address, service_ranges);
    if let Err(error) = guards.repair() {
        let lacks_nftables = nftables::is_supported().is_ok_and(|is_supported| !is_supported);
        return if lacks_nftables { Ok(()) } else { Err(error) };
    }
    let guards = Arc::new(Mutex::new(guards));
    let repaired = Arc::clone(&guards);
    let mut last_failure = None;
    let keeper = Keeper::start(move || {
        let failure = lock(&repaired).repair().err().map(|error| error.to_string());
        if let Some(error) = failure.as_ref().filter(|_| failure != last_failure) {
            tracing::error!(error, "other machines may reach the pods");
        }
        last_failure = failure;
    });
    let keeper = keeper.map_err(Error::io("watch", table_name(&names)))?;
    *lock(&KEPT) = Some(Kept { names, guards, _keeper: keeper });
    Ok(())
}

/// True if this process keeps other machines from its pods.
pub fn is_guarded() -> bool {
    lock(&KEPT).is_some()
}

/// Keeps other machines from these cluster IPs, in place of those of the last call. To be called before they are served.
/// Does nothing without a guard.
pub fn guard_cluster_ips(addresses: &mut dyn Iterator<Item = IpAddr>) -> Result<(), Error> {
    let kept = lock(&KEPT);
    kept.as_ref().map_or(Ok(()), |kept| lock(&kept.guards).set_cluster_ips(addresses))
}

/// Removes a cluster's guard. Idempotent.
pub fn release(names: &Names) -> Result<(), Error> {
    lock(&KEPT).take_if(|kept| kept.names == *names);
    if node_netns::is_separate() {
        return Ok(());
    }
    for name in [table_name(names), cluster_ip_table_name(names)] {
        let removed =
            FAMILIES.into_iter().try_for_each(|family| nftables::delete_table(family, &name));
        removed.map_err(Error::io("remove", name))?;
    }
    Ok(())
}

impl Guards {
    fn new(pods: Pods, address: IpAddr, service_ranges: Vec<IpNet>) -> Self {
        let ranges = IpNet::aggregate(&[pods.ranges.clone(), service_ranges].concat());
        let ranges = Guard::new(table_name(&pods.names), pods, address, ranges);
        Self { ranges, cluster_ips: None }
    }

    fn repair(&mut self) -> Result<(), Error> {
        self.ranges.repair()?;
        self.cluster_ips.as_mut().map_or(Ok(()), Guard::repair)
    }

    fn set_cluster_ips(
        &mut self,
        addresses: &mut dyn Iterator<Item = IpAddr>,
    ) -> Result<(), Error> {
        let outside: Vec<IpNet> =
            addresses.filter(|address| !self.ranges.covers(*address)).map(IpNet::from).collect();
        let outside = IpNet::aggregate(&outside);
        let is_written = |guard: &Guard| guard.ranges == outside && guard.host.is_some();
        if self.cluster_ips.as_ref().is_some_and(is_written) {
            return Ok(());
        }
        let pods = self.ranges.pods.clone();
        let name = cluster_ip_table_name(&pods.names);
        self.cluster_ips.insert(Guard::new(name, pods, self.ranges.address, outside)).repair()
    }
}

impl Guard {
    fn new(name: String, pods: Pods, address: IpAddr, ranges: Vec<IpNet>) -> Self {
        Self { name, pods, address, ranges, host: None, tables: Vec::new() }
    }

    fn covers(&self, address: IpAddr) -> bool {
        let end = self.ranges.partition_point(|range| range.network() <= address);
        self.ranges[..end].last().is_some_and(|range| range.contains(&address))
    }

    /// Does nothing if the rules are current and intact.
    fn repair(&mut self) -> Result<(), Error> {
        let host = if self.ranges.is_empty() { Host::default() } else { self.read_host()? };
        if self.host.as_ref() == Some(&host) && self.tables.iter_mut().all(Table::is_intact) {
            return Ok(());
        }
        self.host = None;
        self.tables =
            self.write(&host).map_err(Error::io("write the nftables table", &self.name))?;
        self.host = Some(host);
        Ok(())
    }

    /// A family without a range gets no table.
    fn write(&self, host: &Host) -> io::Result<Vec<Table>> {
        let mut tables = Vec::new();
        for family in FAMILIES {
            if !self.ranges.iter().any(|range| Family::of(range.addr()) == family) {
                nftables::delete_table(family, &self.name)?;
                continue;
            }
            let mut table = Table::open(family, &self.name)?;
            self.stage(&mut table, family, host);
            table.commit()?;
            tables.push(table);
        }
        Ok(tables)
    }

    fn read_host(&self) -> Result<Host, Error> {
        let mut addresses = interfaces::all().map_err(Error::io("list", "the host's addresses"))?;
        let named = self.named_links(&addresses);
        addresses.retain(|own| {
            let address = own.range.addr();
            !self.pods.gateways.contains(&address) && self.covers(address)
        });
        // The list has a link for each pod, and most closed clusters do without it.
        let needs_names = !named.is_empty() || !addresses.is_empty();
        let links = if needs_names { Netlink::open()?.links()? } else { Vec::new() };
        let name =
            |index: u32| links.iter().find(|link| link.index == index).map(|link| &link.name);
        addresses
            .retain(|own| !name(own.interface).is_some_and(|link| link.starts_with(PROXY_LINKS)));
        let mut node_links = BTreeSet::new();
        node_links.extend(named.into_iter().filter_map(name).cloned());
        if self.pods.uses_cni && !self.address.is_loopback() {
            node_links.extend(self.routed_links()?);
        }
        Ok(Host {
            addresses: addresses.iter().map(|own| own.range.addr()).collect(),
            uplinks: if self.pods.uses_cni { mtu::uplinks() } else { Vec::new() },
            node_links,
        })
    }

    /// The indexes of the links of the cluster's address and of its underlay. A closed cluster has neither.
    fn named_links(&self, addresses: &[interfaces::Address]) -> Vec<u32> {
        if self.address.is_loopback() {
            return Vec::new();
        }
        let link_of = |address: IpAddr| {
            addresses.iter().find(|own| own.range.addr() == address).map(|own| own.interface)
        };
        let underlay = self.pods.underlay.as_deref();
        let underlay = underlay
            .and_then(|word| if_nametoindex(word).ok().or_else(|| link_of(word.parse().ok()?)));
        link_of(self.address).into_iter().chain(underlay).collect()
    }

    /// The links over which a CNI plug-in routes parts of the pods' range. Routes to single addresses do not count, since
    /// each pod of this node may have one.
    fn routed_links(&self) -> Result<Vec<String>, Error> {
        let mut routes = cidr::unicast_routes().map_err(Error::io("list", "routes"))?;
        routes.retain(|route| {
            let part = IpNet::V4(route.destination);
            !route.link.is_empty()
                && part.prefix_len() < part.max_prefix_len()
                && self.pods.ranges.iter().any(|range| range.contains(&part))
        });
        Ok(routes.into_iter().map(|route| route.link).collect())
    }

    /// Replaces the table's content.
    fn stage(&self, table: &mut Table, family: Family, host: &Host) {
        table.reset();
        let accept = |condition| vec![condition, Term::Then(Verdict::Accept)];
        let is_of_family = |range: &IpNet| Family::of(range.addr()) == family;
        let own = host.addresses.iter().copied().map(IpNet::from).filter(is_of_family);
        let mut destinations: Vec<Rule> =
            own.map(|address| accept(Term::Address(To, Is, address))).collect();
        let closed = self.ranges.iter().copied().filter(is_of_family).collect();
        destinations.push(accept(Term::Outside(To, closed)));
        destinations.push(vec![Term::Then(Verdict::Drop)]);
        table.add_chain(DESTINATIONS, &destinations);

        let judge = || Term::Then(Verdict::Goto(DESTINATIONS.to_owned()));
        let from = |link: &str| Term::Interface(From, Is, link.to_owned());
        let mut sources = vec![accept(Term::Flow(Flow::Known))];
        // Before the uplinks, since other nodes are usually on one of them.
        sources.extend(host.node_links.iter().map(|link| accept(from(link))));
        sources.extend(host.uplinks.iter().map(|link| vec![from(link), judge()]));
        sources.extend([LOOPBACK].into_iter().chain(PODS).chain(GUESTS).map(from).map(accept));
        if self.pods.uses_cni {
            sources.extend(CNI_KINDS.map(Term::FromKind).map(accept));
        }
        if !self.address.is_loopback() {
            sources.push(accept(from(TUNNELS)));
            if self.pods.uses_cni {
                sources.extend(CNI_TUNNEL_KINDS.map(Term::FromKind).map(accept));
                sources.push(accept(from(CILIUM_WIREGUARD)));
            }
        }
        sources.push(vec![judge()]);
        table.add_chain(SOURCES, &sources);

        let rules = [vec![Term::Then(Verdict::Goto(SOURCES.to_owned()))]];
        table.add_base_chain("before_dnat", (Filter, Hook::Prerouting, BEFORE_DNAT), &rules);
        if self.address.is_loopback() {
            table.add_base_chain("after_dnat", (Filter, Hook::Prerouting, AFTER_DNAT), &rules);
        }
    }
}

fn table_name(names: &Names) -> String {
    format!("{}-reach", names.nft_table())
}

fn cluster_ip_table_name(names: &Names) -> String {
    format!("{}-reach-ips", names.nft_table())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use ::tests::{HOST_ADDRESS, Namespace, TIMEOUT, ip};

    use super::*;

    /// An address of the pods' range that the host answers itself.
    const GATEWAY: &str = "10.244.0.1";
    const LATER_CLUSTER_IP: &str = "10.200.0.5";

    /// A host that has the test's own as its router.
    struct Neighbour {
        network: Namespace,
        router: String,
    }

    impl Neighbour {
        /// On the link of the default route. It also creates the test's network, so it comes first.
        fn on_uplink() -> Self {
            let network = Namespace::host(2);
            ip(&format!("address add {GATEWAY}/32 dev lo"));
            network.enter(|| ip(&format!("route replace default via {HOST_ADDRESS}")));
            Self { network, router: HOST_ADDRESS.to_owned() }
        }

        /// On the link `lanNUMBER`, whose kind is none of a CNI plug-in.
        fn on_lan(number: u8) -> Self {
            let network = Namespace::empty();
            let router = format!("192.168.{number}.1");
            ip(&format!(
                "link add cable{number} arp off up type veth peer name eth0 netns {}
                 link add lan{number} link cable{number} up type macvlan
                 link set lan{number} arp on
                 address add {router}/24 dev lan{number}",
                network.path()
            ));
            network.enter(|| {
                ip(&format!("address add 192.168.{number}.2/24 dev eth0"));
                ip(&format!("link set eth0 up\nroute add default via {router}"));
            });
            Self { network, router }
        }

        /// Datagrams to the router's own address come before and after, so a lost one needs no timeout.
        fn reaches(&self, address: &str) -> bool {
            let server = UdpSocket::bind("0.0.0.0:0").unwrap();
            server.set_read_timeout(Some(TIMEOUT)).unwrap();
            let port = server.local_addr().unwrap().port();
            let client = self.network.enter(|| UdpSocket::bind("0.0.0.0:0")).unwrap();
            let receive = || server.recv(&mut [0; 8]).expect("the host's own address stays open");
            client.send_to(b"", (self.router.as_str(), port)).unwrap();
            receive();
            client.send_to(b"probe", (address, port)).unwrap();
            client.send_to(b"", (self.router.as_str(), port)).unwrap();
            receive() > 0
        }
    }

    fn pods() -> Pods {
        Pods {
            names: Names::of("abcd"),
            ranges: vec!["10.244.0.0/16".parse().unwrap()],
            gateways: vec![GATEWAY.parse().unwrap()],
            uses_cni: false,
            underlay: None,
        }
    }

    fn start(pods: Pods, address: &str) -> Guards {
        let services = vec!["10.96.0.0/12".parse().unwrap()];
        let mut guards = Guards::new(pods, address.parse().unwrap(), services);
        guards.repair().unwrap();
        guards
    }

    #[test]
    #[ignore = "needs root"]
    fn only_the_links_of_other_nodes_lead_to_the_pods() {
        let neighbours = [Neighbour::on_uplink(), Neighbour::on_lan(1), Neighbour::on_lan(2)];
        ip("route add 10.244.2.0/24 via 192.168.2.2\nroute add 10.0.0.0/8 via 192.168.1.2");
        for (address, underlay, uses_cni, expected) in [
            (HOST_ADDRESS, None, false, [true, false, false]),
            (HOST_ADDRESS, Some("lan1"), false, [true, true, false]),
            (HOST_ADDRESS, Some("192.168.1.1"), false, [true, true, false]),
            (HOST_ADDRESS, Some("missing"), false, [true, false, false]),
            (HOST_ADDRESS, None, true, [true, false, true]),
            ("192.168.1.1", None, true, [false, true, true]),
            ("127.0.0.1", Some("lan1"), true, [false, false, false]),
        ] {
            start(Pods { uses_cni, underlay: underlay.map(str::to_owned), ..pods() }, address);
            let reached = neighbours.each_ref().map(|neighbour| neighbour.reaches(GATEWAY));
            assert_eq!(reached, expected, "{address}, {underlay:?}, {uses_cni}");
        }
    }

    #[test]
    #[ignore = "needs root"]
    fn a_cluster_ip_outside_the_ranges_stays_closed_while_it_is_served() {
        let neighbour = Neighbour::on_uplink();
        ip(&format!(
            "link add kube-proxy0 type bridge\naddress add {LATER_CLUSTER_IP}/32 dev kube-proxy0"
        ));
        let serve = |guards: &mut Guards, addresses: &[&str]| {
            let mut addresses = addresses.iter().map(|text| text.parse::<IpAddr>().unwrap());
            guards.set_cluster_ips(&mut addresses).unwrap();
        };
        // A ServiceCIDR may have the host's own address too.
        let all = ["10.96.0.1", LATER_CLUSTER_IP, HOST_ADDRESS];
        serve(&mut start(pods(), "127.0.0.1"), &all);
        assert!(!neighbour.reaches(LATER_CLUSTER_IP));

        let mut guards = start(pods(), "127.0.0.1");
        assert!(!neighbour.reaches(LATER_CLUSTER_IP), "a restart has opened it");
        serve(&mut guards, &["10.96.0.1"]);
        assert!(neighbour.reaches(LATER_CLUSTER_IP));

        serve(&mut guards, &all);
        nftables::delete_table(Family::Ip, &cluster_ip_table_name(&pods().names)).unwrap();
        guards.repair().unwrap();
        assert!(!neighbour.reaches(LATER_CLUSTER_IP));
        release(&pods().names).unwrap();
        assert!(neighbour.reaches(LATER_CLUSTER_IP) && neighbour.reaches(GATEWAY));
    }
}
