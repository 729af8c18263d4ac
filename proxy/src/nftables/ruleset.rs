//! The fixed part of the table, as text for `nft`.
//!
//! All hooks are of the type nat, so only the first packet of a connection meets any rule.

use std::fmt::Write;

use super::Balancer;
use super::elements::{Clients, Pool, Scope, Set};
use crate::Settings;
use crate::model::Family;

/// An empty chain that names the layout. A table without it is another program's or version's.
pub const LAYOUT: &str = "coracle-layout-1";

/// Commands for one table, which `nft` runs as one transaction.
pub struct Script {
    table: String,
    pub text: String,
}

impl Script {
    pub fn new(family: Family, table: &str) -> Self {
        Self { table: format!("{} {table}", family.keyword()), text: String::new() }
    }

    pub fn command(&mut self, verb: &str, rest: &str) {
        let _ = writeln!(self.text, "{verb} {} {rest}", self.table);
    }

    /// Begins with an empty table. Adding it first makes the deletion good whether or not there was one.
    pub fn reset(&mut self) {
        ["add table", "delete table", "add table"].iter().for_each(|verb| self.command(verb, ""));
    }

    /// Creates a chain or replaces its rules.
    pub fn chain(&mut self, name: &str, rules: &[String]) {
        self.command("add chain", name);
        self.command("flush chain", name);
        rules.iter().for_each(|rule| self.command("add rule", &format!("{name} {rule}")));
    }

    fn hook(&mut self, hook: &str, priority: i32, rules: &[String]) {
        let head = format!("{hook} {{ type nat hook {hook} priority {priority}; }}");
        self.command("add chain", &head);
        self.chain(hook, rules);
    }
}

pub struct Ruleset<'a> {
    pub family: Family,
    pub settings: &'a Settings,
    pub balancer: Balancer,
}

impl Ruleset<'_> {
    /// Elements stay as they are, so that traffic flows during a restart.
    pub fn write(&self, script: &mut Script) {
        script.command("add chain", LAYOUT);
        self.sets(script);
        script.chain("refuse", &["meta l4proto tcp reject with tcp reset".into(), "reject".into()]);
        for pool in Pool::all() {
            script.command("add chain", &pool.name("draw"));
            script.chain(&pool.name("balance"), &self.balance(pool));
        }
        for scope in Scope::ALL {
            script.chain(&format!("{}-local", scope.name()), &self.local(scope));
            script.chain(&format!("{}-found", scope.name()), &self.found(scope));
        }
        script.chain("services", &self.services());
        self.hooks(script);
    }

    fn key(&self, scope: Scope) -> String {
        match scope {
            Scope::Address => format!("{} daddr . meta l4proto . th dport", self.family.keyword()),
            Scope::NodePort => "meta l4proto . th dport".to_owned(),
        }
    }

    fn mark(&self) -> String {
        format!("meta mark set meta mark | {:#x}", self.settings.config.masquerade_mark())
    }

    fn sets(&self, script: &mut Script) {
        let (ip, address) = (self.family.keyword(), self.family.either("ipv4_addr", "ipv6_addr"));
        let key_type = |scope| match scope {
            Scope::Address => format!("{address} . inet_proto . inet_service"),
            Scope::NodePort => "inet_proto . inet_service".to_owned(),
        };
        let mut add = |set: Set, of: &str| {
            script.command("add set", &format!("{} {{ type {of}; }}", set.name()));
        };
        for scope in Scope::ALL {
            Set::of_frontends(scope).into_iter().for_each(|set| add(set, &key_type(scope)));
        }
        let frontend = key_type(Scope::Address);
        add(Set::Restricted, &frontend);
        add(Set::SourceRanges, &format!("{frontend} . {address}; flags interval"));
        add(Set::Hairpins, &format!("{address} . {address}"));
        for pool in Pool::all() {
            let (endpoints, affinity) = (Set::Endpoints(pool).name(), pool.name("affinity"));
            let of = format!("{} . numgen random mod 1 : {ip} daddr . th dport", self.key(pool.0));
            script.command("add map", &format!("{endpoints} {{ typeof {of}; }}"));
            let of = key_type(pool.0);
            script.command("add map", &format!("{affinity} {{ type {of} : verdict; }}"));
            script.command("flush map", &affinity);
        }
    }

    fn balance(&self, pool: Pool) -> Vec<String> {
        let key = self.key(pool.0);
        let drop = format!("{key} @{} drop", Set::Dropped(pool.0).name());
        match (self.balancer, pool.1) {
            (Balancer::Nftables, _) => vec![
                format!("{key} vmap @{}", pool.name("affinity")),
                format!("jump {}", pool.name("draw")),
                drop,
                "goto refuse".to_owned(),
            ],
            (Balancer::Ipvs, Clients::Any) => {
                vec![format!("{key} != @{} {drop}", Set::Local(pool.0).name())]
            }
            (Balancer::Ipvs, Clients::Outside) => vec![drop],
        }
    }

    /// `externalTrafficPolicy: Local` binds neither the node itself nor pods.
    fn local(&self, scope: Scope) -> Vec<String> {
        let (ip, any) = (self.family.keyword(), Pool(scope, Clients::Any).name("balance"));
        let mut rules = vec![format!("fib saddr type local {} goto {any}", self.mark())];
        let mark = if self.settings.config.masquerade_all { self.mark() } else { String::new() };
        let pods = self.settings.pod_range(self.family);
        rules.extend(pods.map(|pods| format!("{ip} saddr {pods} {mark} goto {any}")));
        rules.push(format!("goto {}", Pool(scope, Clients::Outside).name("balance")));
        rules
    }

    fn found(&self, scope: Scope) -> Vec<String> {
        let (ip, key, mark) = (self.family.keyword(), self.key(scope), self.mark());
        let mut rules = vec![];
        if scope == Scope::Address {
            let (restricted, ranges) = (Set::Restricted.name(), Set::SourceRanges.name());
            // With `meta l4proto` in the key of a range, nft 1.0 emits a swap that kernels refuse.
            let protocol = self.family.either("ip protocol", "ip6 nexthdr");
            let client = format!("{ip} daddr . {protocol} . th dport . {ip} saddr");
            rules.push(format!("{key} @{restricted} {client} != @{ranges} drop"));
        }
        rules.push(format!("{key} @{} goto {}-local", Set::Local(scope).name(), scope.name()));
        rules.push(format!("{key} @{} {mark}", Set::Masqueraded(scope).name()));
        if self.settings.config.masquerade_all {
            rules.push(mark);
        } else if let Some(pods) = self.settings.pod_range(self.family) {
            rules.push(format!("{ip} saddr != {pods} {mark}"));
        }
        rules.push(format!("goto {}", Pool(scope, Clients::Any).name("balance")));
        rules
    }

    fn services(&self) -> Vec<String> {
        let ip = self.family.keyword();
        let find = |scope: Scope| {
            let set = Set::Frontends(scope).name();
            format!("{} @{set} goto {}-found", self.key(scope), scope.name())
        };
        let (mut rules, node_port) = (vec![find(Scope::Address)], find(Scope::NodePort));
        match self.settings.routed_node_addresses(self.family) {
            Some(all) => rules.extend(all.iter().map(|at| format!("{ip} daddr {at} {node_port}"))),
            None => {
                let loopback = self.family.loopback();
                rules.push(format!("{ip} daddr != {loopback} fib daddr type local {node_port}"));
            }
        }
        // Beside IPVS no route tells a Service's address from one of the host's own network.
        if self.balancer == Balancer::Nftables {
            let ranges = self.family.ranges(&self.settings.service_ranges);
            rules.extend(ranges.map(|range| format!("{ip} daddr {range} goto refuse")));
        }
        rules
    }

    fn hooks(&self, script: &mut Script) {
        let (mut incoming, mut outgoing) = (vec![], vec![]);
        if let Some(cluster) = &self.settings.embedding
            && let Some(range) = self.family.ranges(&cluster.service_ranges()).next()
        {
            // Clusters of a host share the service range. Pods belong to the cluster of their bridge; for
            // other clients the route decides. With IPVS the addresses are local, and this cluster's.
            let (ip, bridge, routed) =
                (self.family.keyword(), cluster.names.bridge(), cluster.names.veth_prefix());
            let foreign =
                format!("{ip} daddr {range} iifname != \"{bridge}\" iifname != \"{routed}*\"");
            incoming.extend(
                ["cora-*", "cv*"].map(|pods| format!("{foreign} iifname \"{pods}\" return")),
            );
            if self.balancer == Balancer::Nftables {
                incoming.push(format!("{foreign} fib daddr oifname != \"{bridge}\" return"));
                outgoing.push(format!("{ip} daddr {range} oifname != \"{bridge}\" return"));
            }
        }
        for (hook, mut rules) in [("prerouting", incoming), ("output", outgoing)] {
            rules.push("goto services".to_owned());
            // Before iptables' nat table, where another cluster may have the same addresses.
            script.hook(hook, -110, &rules);
        }
        let (ip, mark) = (self.family.keyword(), self.settings.config.masquerade_mark());
        let unmark = format!("meta mark set meta mark ^ {mark:#x}");
        let rules = [
            format!("meta mark & {mark:#x} != 0 {unmark} masquerade fully-random"),
            format!("oif != lo {ip} saddr . {ip} daddr @{} masquerade", Set::Hairpins.name()),
        ];
        script.hook("postrouting", 90, &rules);
    }
}
