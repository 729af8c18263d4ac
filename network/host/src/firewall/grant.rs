//! One rule that accepts packets, in the words of netlink, `iptables` and `nft`.

use ipnet::IpNet;

use crate::Protocol;
use crate::names::fnv1a;
use crate::nftables::{Family, Flow, Op, Rule, Side, Term, Verdict};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Grant {
    /// A last `*` stands for any ending.
    pub interface: Option<(Side, String)>,
    pub source: Option<IpNet>,
    pub destination: Option<IpNet>,
    pub port: Option<(Protocol, u16)>,
    pub flow: Option<Flow>,
}

/// The program that owns a chain, and has to be able to read it afterwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    Nft,
    Iptables,
    Legacy,
}

impl Grant {
    pub fn of(&self, flow: Flow) -> Self {
        Self { flow: Some(flow), ..self.clone() }
    }

    pub fn fits(&self, family: Family) -> bool {
        family == Family::Inet || self.ranges().all(|(_, range)| Family::of(range.addr()) == family)
    }

    fn ranges(&self) -> impl Iterator<Item = (Side, IpNet)> {
        let both = [(Side::From, self.source), (Side::To, self.destination)];
        both.into_iter().filter_map(|(side, range)| Some((side, range?)))
    }

    /// Names the owner and the content, so that rules are compared by their comments alone.
    pub fn comment(&self, mark: &str) -> String {
        format!("{mark}-{:08x}", fnv1a(self.conditions().join(" ").as_bytes()) >> 32)
    }

    pub fn rule(&self, dialect: Dialect, mark: &str) -> Rule {
        let is_nft = dialect == Dialect::Nft;
        let interface = self.interface.clone();
        let mut rule =
            Vec::from_iter(interface.map(|(side, name)| Term::Interface(side, Op::Is, name)));
        rule.extend(self.ranges().map(|(side, range)| Term::Address(side, Op::Is, range)));
        match self.port {
            Some((protocol, port)) if is_nft => {
                rule.extend([Term::Protocol(protocol), Term::Ports(port..=port)]);
            }
            Some((protocol, port)) => rule.push(Term::IptablesPort(protocol, port)),
            None => {}
        }
        rule.extend(self.flow.map(if is_nft { Term::Flow } else { Term::IptablesFlow }));
        rule.extend([
            Term::Counter,
            Term::Then(Verdict::Accept),
            Term::Comment(self.comment(mark)),
        ]);
        rule
    }

    /// The arguments of `iptables` after the chain.
    pub fn arguments(&self, mark: &str) -> Vec<String> {
        let end =
            ["-m", "comment", "--comment", &self.comment(mark), "-j", "ACCEPT"].map(String::from);
        [&self.conditions()[..], &end].concat()
    }

    fn conditions(&self) -> Vec<String> {
        let mut all = vec![];
        let mut add = |words: &[&str]| all.extend(words.iter().copied().map(String::from));
        if let Some((side, name)) = &self.interface {
            add(&[side.either("-i", "-o"), &name.replace('*', "+")]);
        }
        for (side, range) in self.ranges() {
            add(&[side.either("-s", "-d"), &range.to_string()]);
        }
        if let Some((protocol, port)) = self.port {
            add(&["-p", protocol.keyword(), "--dport", &port.to_string()]);
        }
        if let Some(flow) = self.flow {
            add(&["-m", "conntrack", "--ctstate", flow_words(flow).0]);
        }
        all
    }

    /// The words of `nft` after the chain.
    pub fn text(&self, mark: &str) -> String {
        let interface = self.interface.iter();
        let interface =
            interface.map(|(side, name)| format!("{}ifname \"{name}\"", side.either("i", "o")));
        let ranges = self.ranges().map(|(side, range)| {
            format!("{} {}addr {range}", Family::of(range.addr()).keyword(), side.either("s", "d"))
        });
        let port = self.port.map(|(protocol, port)| format!("{} dport {port}", protocol.keyword()));
        let flow = self.flow.map(|flow| flow_words(flow).1.to_owned());
        let conditions = Vec::from_iter(interface.chain(ranges).chain(port).chain(flow));
        format!("{} accept comment \"{}\"", conditions.join(" "), self.comment(mark))
    }
}

/// For `iptables` and for `nft`.
fn flow_words(flow: Flow) -> (&'static str, &'static str) {
    match flow {
        Flow::Known => ("RELATED,ESTABLISHED", "ct state established,related"),
        Flow::Related => ("RELATED", "ct state related"),
        Flow::Translated => ("DNAT", "ct status dnat"),
    }
}
