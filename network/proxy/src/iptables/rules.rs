//! The chains for a set of routes.

use std::collections::BTreeMap;

use base::order::CollectOrdered;

use crate::Settings;
use crate::model::{Exposure, Family, Frontend, Policy, Route, digest};

pub const NAT: &str = "nat";
pub const FILTER: &str = "filter";
/// Chains that exist without any Service.
pub const FIXED: [(&str, &str); 9] = [
    (NAT, "KUBE-SERVICES"),
    (NAT, "KUBE-NODEPORTS"),
    (NAT, "KUBE-POSTROUTING"),
    (NAT, "KUBE-MARK-MASQ"),
    (NAT, "KUBE-PROXY-CANARY"),
    (FILTER, "KUBE-SERVICES"),
    (FILTER, "KUBE-EXTERNAL-SERVICES"),
    (FILTER, "KUBE-PROXY-FIREWALL"),
    (FILTER, "KUBE-FORWARD"),
];

/// Rules by table and chain.
pub type Chains = BTreeMap<(&'static str, String), Vec<String>>;

pub fn chains(family: Family, settings: &Settings, routes: &BTreeMap<Frontend, Route>) -> Chains {
    let chains =
        FIXED.iter().map(|(table, name)| ((*table, name.to_string()), vec![])).collect_map();
    let mut writer = Writer { family, settings, chains };
    for (frontend, route) in routes {
        writer.refusal(frontend, route);
        if !route.port.endpoints(route.inside_policy()).is_empty() {
            writer.translation(frontend, route);
        }
    }
    writer.fixed();
    writer.chains
}

struct Writer<'a> {
    family: Family,
    settings: &'a Settings,
    chains: Chains,
}

impl Writer<'_> {
    fn chain(&mut self, table: &'static str, name: &str) -> &mut Vec<String> {
        self.chains.entry((table, name.to_owned())).or_default()
    }

    /// Matches for the addresses that have node ports.
    fn node_addresses(&self) -> Vec<String> {
        match self.settings.routed_node_addresses(self.family) {
            Some(all) => all.iter().map(|address| format!("-d {address}")).collect(),
            None => vec![format!("! -d {} -m addrtype --dst-type LOCAL", self.family.loopback())],
        }
    }

    fn fixed(&mut self) {
        let mark = format!("{:#x}", self.settings.config.masquerade_mark());
        for addresses in self.node_addresses() {
            self.chain(NAT, "KUBE-SERVICES").push(format!("{addresses} -j KUBE-NODEPORTS"));
        }
        self.chain(NAT, "KUBE-MARK-MASQ").push(format!("-j MARK --or-mark {mark}"));
        self.chain(NAT, "KUBE-POSTROUTING").extend([
            format!("-m mark ! --mark {mark}/{mark} -j RETURN"),
            format!("-j MARK --xor-mark {mark}"),
            "-j MASQUERADE --random-fully".to_owned(),
        ]);
        self.chain(FILTER, "KUBE-FORWARD").extend([
            format!("-m mark --mark {mark}/{mark} -j ACCEPT"),
            "-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT".to_owned(),
        ]);
    }

    /// Filter rules for the packets that the nat table leaves as they are.
    fn refusal(&mut self, frontend: &Frontend, route: &Route) {
        let destination = destination(frontend);
        if route.source_ranges().is_some() {
            self.chain(FILTER, "KUBE-PROXY-FIREWALL").push(format!("{destination} -j DROP"));
        }
        if !route.port.endpoints(route.policy).is_empty() {
            return;
        }
        let (note, verdict) = match (route.drops(), frontend.protocol) {
            (true, _) => (" has no local endpoints", "DROP"),
            // ICMP errors are rate-limited, resets are not.
            (_, network::Protocol::Tcp) => (" has no endpoints", "REJECT --reject-with tcp-reset"),
            _ => (" has no endpoints", "REJECT"),
        };
        let rule = format!("{destination} {} -j {verdict}", comment(route, note));
        let rules = match frontend.is_node_port() {
            true => self.node_addresses().iter().map(|at| format!("{at} {rule}")).collect(),
            false => vec![rule],
        };
        let chain = if route.is_external() { "KUBE-EXTERNAL-SERVICES" } else { "KUBE-SERVICES" };
        self.chain(FILTER, chain).extend(rules);
    }

    fn translation(&mut self, frontend: &Frontend, route: &Route) {
        let (chain, note) = match route.exposure {
            Exposure::ClusterIp => ("KUBE-SERVICES", " cluster IP"),
            Exposure::NodePort => ("KUBE-NODEPORTS", ""),
            Exposure::LoadBalancer => ("KUBE-SERVICES", " loadbalancer IP"),
            Exposure::ExternalIp => ("KUBE-SERVICES", " external IP"),
        };
        let mut target = match route.is_external() {
            true => self.external(frontend, route),
            false => self.internal(frontend, route),
        };
        if let Some(ranges) = route.source_ranges() {
            let rules = ranges.iter().map(|range| format!("-s {range} -j {target}")).collect();
            target = name("FW", frontend, route, "");
            *self.chain(NAT, &target) = rules;
        }
        let rule = format!("{} {} -j {target}", destination(frontend), comment(route, note));
        self.chain(NAT, chain).push(rule);
    }

    fn internal(&mut self, frontend: &Frontend, route: &Route) -> String {
        let chain = self.balancer(frontend, route, route.policy);
        let sources = match self.settings.config.masquerade_all {
            true => Some(String::new()),
            false => self.settings.pod_range(self.family).map(|pods| format!("! -s {pods} ")),
        };
        if let Some(sources) = sources {
            let rule = format!("{sources}{} -j KUBE-MARK-MASQ", destination(frontend));
            self.chain(NAT, &chain).insert(0, rule);
        }
        chain
    }

    fn external(&mut self, frontend: &Frontend, route: &Route) -> String {
        let cluster = self.balancer(frontend, route, Policy::Cluster);
        let masqueraded =
            |sources: &str| ["KUBE-MARK-MASQ", &cluster].map(|to| format!("{sources}-j {to}"));
        let mut rules = vec![];
        if route.policy == Policy::Cluster {
            rules.extend(masqueraded(""));
        } else {
            match (self.settings.pod_range(self.family), self.settings.config.masquerade_all) {
                (Some(pods), true) => rules.extend(masqueraded(&format!("-s {pods} "))),
                (Some(pods), false) => rules.push(format!("-s {pods} -j {cluster}")),
                (None, _) => {}
            }
            rules.extend(masqueraded("-m addrtype --src-type LOCAL "));
            if !route.port.local.is_empty() {
                rules.push(format!("-j {}", self.balancer(frontend, route, Policy::Local)));
            }
        }
        let chain = name("EXT", frontend, route, "");
        *self.chain(NAT, &chain) = rules;
        chain
    }

    /// Writes the chain that chooses an endpoint, unless another frontend of the port has.
    fn balancer(&mut self, frontend: &Frontend, route: &Route, policy: Policy) -> String {
        let chain = name(if policy == Policy::Local { "SVL" } else { "SVC" }, frontend, route, "");
        if !self.chain(NAT, &chain).is_empty() {
            return chain;
        }
        let (endpoints, protocol) = (route.port.endpoints(policy), frontend.protocol.keyword());
        let (mut known, mut new) = (vec![], vec![]);
        for endpoint in endpoints {
            let target = name("SEP", frontend, route, &endpoint.to_string());
            let note = comment(route, &format!(" -> {endpoint}"));
            let mut remember = String::new();
            if let Some(seconds) = route.port.affinity {
                let list = format!("-m recent --name {target}");
                known
                    .push(format!("{note} {list} --rcheck --seconds {seconds} --reap -j {target}"));
                remember = format!("{list} --set");
            }
            let chance = match endpoints.len() - new.len() {
                1 => String::new(),
                n => format!("-m statistic --mode random --probability {:.10}", 1.0 / n as f64),
            };
            new.push(format!("{note} {chance} -j {target}"));
            *self.chain(NAT, &target) = vec![
                format!("-s {} -j KUBE-MARK-MASQ", endpoint.ip()),
                format!("-p {protocol} {remember} -j DNAT --to-destination {endpoint}"),
            ];
        }
        *self.chain(NAT, &chain) = [known, new].concat();
        chain
    }
}

fn name(kind: &str, frontend: &Frontend, route: &Route, endpoint: &str) -> String {
    let text = format!("{}{}{endpoint}", route.port.name, frontend.protocol.keyword());
    format!("KUBE-{kind}-{}", digest(&text))
}

fn destination(frontend: &Frontend) -> String {
    let port = format!("-p {} --dport {}", frontend.protocol.keyword(), frontend.address.port());
    if frontend.is_node_port() { port } else { format!("-d {} {port}", frontend.address.ip()) }
}

/// Names come from an API server, whose validation is not relied on.
fn comment(route: &Route, note: &str) -> String {
    const MAX_NAME: usize = 200;
    let plain =
        route.port.name.chars().filter(|c| c.is_ascii_alphanumeric() || "-./:".contains(*c));
    format!("-m comment --comment \"{}{note}\"", plain.take(MAX_NAME).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::ServicePort;

    fn route(name: &str) -> Route {
        let port = ServicePort { name: name.to_owned(), ..Default::default() }.into();
        Route { exposure: Exposure::ClusterIp, policy: Policy::Cluster, port }
    }

    #[test]
    fn chains_have_the_names_that_kube_proxy_gives_them() {
        let frontend = Frontend::new([10, 96, 0, 1].into(), 443, network::Protocol::Tcp);
        let chain = name("SVC", &frontend, &route("default/kubernetes:https"), "");
        assert_eq!(chain, "KUBE-SVC-NPX46M4PTMTKRN6Y");
    }

    #[test]
    fn a_name_cannot_leave_its_comment() {
        assert_eq!(comment(&route("a/b\" -j X\n"), ""), "-m comment --comment \"a/b-jX\"");
    }
}
