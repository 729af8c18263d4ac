//! The table of plug-ins, and the building of a chain from a server block.

use std::net::IpAddr;
use std::sync::Arc;

use base::order::Order;
use findings::Findings;

use super::{
    Plugin, bufsize, cache, errors, file, forward, hosts, kubernetes, loadbalance, log,
    loop_detection, process, prometheus, rewrite, template,
};
use crate::corefile::{Directive, Fault, Zones};
use crate::files::Files;
use crate::metrics::Scope;
use crate::server::{Environment, Settings};
use crate::wire::Name;

type Configure = fn(&Directive, &mut Setup<'_>) -> Result<(), Fault>;

/// In the order of a chain, which the order in a Corefile does not change.
const PLUGINS: [(&str, Configure); 18] = [
    ("reload", process::reload),
    ("bufsize", bufsize::setup),
    ("bind", process::bind),
    ("ready", process::ready),
    ("health", process::health),
    ("prometheus", prometheus::setup),
    ("errors", errors::setup),
    ("log", log::setup),
    ("loadbalance", loadbalance::setup),
    ("cache", cache::setup),
    ("rewrite", rewrite::setup),
    ("autopath", kubernetes::autopath::setup),
    ("template", template::setup),
    ("hosts", hosts::setup),
    ("kubernetes", kubernetes::setup),
    ("file", file::setup),
    ("loop", loop_detection::setup),
    ("forward", forward::setup),
];
/// Plug-ins that a server block may have more than once.
const REPEATABLE: [&str; 6] = ["bind", "log", "rewrite", "template", "file", "forward"];
/// CoreDNS's plug-ins that change no answer, and have no effect here.
const TUNING: [&str; 6] = ["cancel", "debug", "multisocket", "pprof", "timeouts", "trace"];
/// Length of a chain: each plug-in calls the next, on the stack.
const MAX_CHAIN: usize = 256;

/// Names of all plug-ins.
pub fn names() -> Vec<&'static str> {
    let mut names = PLUGINS.map(|(name, _)| name).to_vec();
    names.order();
    names
}

/// The chain of one zone of a server block, while it is built.
pub struct Setup<'a> {
    pub environment: &'a Environment,
    pub files: &'a Files,
    pub settings: &'a mut Settings,
    pub block: &'a [Directive],
    /// All zones of the block: the default of its plug-ins.
    pub zones: &'a Zones,
    pub zone: &'a Name,
    pub port: u16,
    /// Arguments of `bind`.
    pub addresses: Vec<IpAddr>,
    pub chain: Vec<Arc<dyn Plugin>>,
}

impl<'a> Setup<'a> {
    /// Goes on after a fault, so that `faults` gets all of them.
    pub fn run(&mut self, faults: &mut Vec<Fault>, findings: &mut Findings) {
        let known = names();
        for other in self.block.iter().filter(|line| !known.contains(&line.name())) {
            if TUNING.contains(&other.name()) {
                findings.ignore(other.name());
            } else {
                faults.push(
                    other.fault(format_args!("no such plugin; there are {}", known.join(", "))),
                );
            }
        }
        for (name, configure) in PLUGINS {
            for (earlier, directive) in self.directives(name).enumerate() {
                if earlier > 0 && !REPEATABLE.contains(&name) {
                    faults.push(directive.fault("a server block can have it only once"));
                    break;
                }
                faults.extend(configure(directive, self).err());
                if self.chain.len() > MAX_CHAIN {
                    let reason = format!("more than {MAX_CHAIN} plugins: split the server block");
                    return faults.push(directive.fault(reason));
                }
            }
        }
    }

    pub fn directives(&self, name: &'static str) -> impl Iterator<Item = &'a Directive> + use<'a> {
        self.block.iter().filter(move |directive| directive.name() == name)
    }

    pub fn add(&mut self, plugin: impl Plugin + 'static) {
        self.chain.push(Arc::new(plugin));
    }

    /// Metrics of this server, with further labels.
    pub fn metrics(&self, labels: &[(&str, &str)]) -> Arc<Scope> {
        let address = self.addresses.first().map(IpAddr::to_string).unwrap_or_default();
        let server = format!("dns://{address}:{}", self.port);
        self.environment
            .metrics
            .scope(&[&[("server", server.as_str()), ("view", "")], labels].concat())
    }
}
