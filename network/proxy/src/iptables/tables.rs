//! One `iptables-restore` for each change, with the chains that differ.

use std::collections::BTreeMap;

use super::rules::{self, Chains, FILTER, FIXED, NAT};
use crate::dataplane::Backend;
use crate::model::{Change, Family, Frontend, Route};
use crate::{Error, Settings, program};

/// Seconds to wait for the lock of the legacy tables.
const LOCK_TIMEOUT: &str = "5";
const SERVICE_CHAINS: [&str; 5] = ["KUBE-SVC-", "KUBE-SVL-", "KUBE-SEP-", "KUBE-EXT-", "KUBE-FW-"];
/// Jumps from the built-in chains. Each is inserted at the top.
const JUMPS: [(&str, &str); 11] = [
    (NAT, "PREROUTING -j KUBE-SERVICES"),
    (NAT, "OUTPUT -j KUBE-SERVICES"),
    (NAT, "POSTROUTING -j KUBE-POSTROUTING"),
    (FILTER, "INPUT -m conntrack --ctstate NEW -j KUBE-EXTERNAL-SERVICES"),
    (FILTER, "INPUT -m conntrack --ctstate NEW -j KUBE-PROXY-FIREWALL"),
    (FILTER, "FORWARD -m conntrack --ctstate NEW -j KUBE-EXTERNAL-SERVICES"),
    (FILTER, "FORWARD -m conntrack --ctstate NEW -j KUBE-SERVICES"),
    (FILTER, "FORWARD -j KUBE-FORWARD"),
    (FILTER, "FORWARD -m conntrack --ctstate NEW -j KUBE-PROXY-FIREWALL"),
    (FILTER, "OUTPUT -m conntrack --ctstate NEW -j KUBE-SERVICES"),
    (FILTER, "OUTPUT -m conntrack --ctstate NEW -j KUBE-PROXY-FIREWALL"),
];

pub struct Tables {
    family: Family,
    settings: Settings,
    routes: BTreeMap<Frontend, Route>,
    written: Written,
}

/// The proxy's chains in the kernel.
struct Written {
    chains: Chains,
    /// Commands for other chains, by table, that go with the next write.
    pending: Vec<(&'static str, String)>,
}

impl Tables {
    pub fn open(family: Family, settings: &Settings) -> Result<Self, Error> {
        let mut written = Written::read(family)?;
        written.pending.extend(JUMPS.map(|(table, rule)| (table, format!("-I {rule}"))));
        Ok(Self { family, settings: settings.clone(), routes: BTreeMap::new(), written })
    }
}

impl Backend for Tables {
    fn apply(&mut self, changes: &[Change]) -> Result<(), Error> {
        for change in changes {
            match &change.new {
                Some(route) => self.routes.insert(change.frontend, route.clone()),
                None => self.routes.remove(&change.frontend),
            };
        }
        self.written.replace(self.family, rules::chains(self.family, &self.settings, &self.routes))
    }

    fn maintain(&mut self) -> bool {
        // A flush takes one table at a time.
        [(NAT, "OUTPUT", "KUBE-SERVICES"), (FILTER, "FORWARD", "KUBE-FORWARD")].iter().all(
            |(table, from, to)| {
                run(self.family, "", &["-w", LOCK_TIMEOUT, "-t", table, "-C", from, "-j", to], "")
                    .is_ok()
            },
        )
    }
}

/// True if some proxy has its chains here.
pub fn is_installed(family: Family) -> bool {
    Written::read(family).is_ok_and(|written| !written.chains.is_empty())
}

/// Removes the chains of this mode, also those of a stock kube-proxy. Idempotent.
pub fn remove(family: Family) -> Result<(), Error> {
    match is_installed(family) {
        true => Written::read(family)?.replace(family, Chains::new()),
        false => Ok(()),
    }
}

fn run(family: Family, suffix: &str, arguments: &[&str], input: &str) -> Result<String, Error> {
    program::run(&format!("{}tables{suffix}", family.keyword()), arguments, input)
}

fn is_ours(chain: &str) -> bool {
    FIXED.iter().any(|(_, name)| *name == chain)
        || SERVICE_CHAINS.iter().any(|prefix| chain.starts_with(prefix))
}

impl Written {
    /// The chains of an earlier run. The jumps to them are pending for deletion.
    fn read(family: Family) -> Result<Self, Error> {
        let (mut chains, mut pending, mut current) = (Chains::new(), vec![], None);
        for line in run(family, "-save", &[], "")?.lines() {
            if let Some(name) = line.strip_prefix('*') {
                current = [NAT, FILTER].into_iter().find(|table| *table == name);
            }
            let Some(table) = current else { continue };
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["-A", chain, ..] if is_ours(chain) => {
                    chains.entry((table, chain.to_owned())).or_default().push(line.to_owned());
                }
                [
                    "-A",
                    "PREROUTING" | "INPUT" | "FORWARD" | "OUTPUT" | "POSTROUTING",
                    ..,
                    "-j",
                    to,
                ] if is_ours(to) => {
                    pending.push((table, line.replacen("-A", "-D", 1)));
                }
                [head, ..] if head.strip_prefix(':').is_some_and(is_ours) => {
                    chains.insert((table, head[1..].to_owned()), vec![]);
                }
                _ => {}
            }
        }
        Ok(Self { chains, pending })
    }

    fn replace(&mut self, family: Family, chains: Chains) -> Result<(), Error> {
        let script = [FILTER, NAT].map(|table| self.script(table, &chains)).concat();
        run(family, "-restore", &["-w", LOCK_TIMEOUT, "--noflush"], &script)?;
        *self = Self { chains, pending: vec![] };
        Ok(())
    }

    /// Declaring a chain empties it, which also frees the chains that it jumped to.
    fn script(&self, table: &str, chains: &Chains) -> String {
        let (mut heads, mut commands) = (String::new(), String::new());
        for (key @ (_, name), rules) in chains.iter().filter(|(key, _)| key.0 == table) {
            if self.chains.get(key) != Some(rules) {
                heads += &format!(":{name} - [0:0]\n");
                commands.extend(rules.iter().map(|rule| format!("-A {name} {rule}\n")));
            }
        }
        let pending = self.pending.iter().filter(|(of, _)| *of == table);
        commands.extend(pending.map(|(_, command)| format!("{command}\n")));
        for (_, name) in self.chains.keys().filter(|k| k.0 == table && !chains.contains_key(*k)) {
            heads += &format!(":{name} - [0:0]\n");
            commands += &format!("-X {name}\n");
        }
        format!("*{table}\n{heads}{commands}COMMIT\n")
    }
}
