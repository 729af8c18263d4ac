//! Choice of an upstream, and retries.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use base::resolv_conf::ResolvConf;
use network::name_servers;
use rand::seq::SliceRandom;
use tokio::sync::Semaphore;

use super::options::{Options, Policy};
use super::upstream::Upstream;
use crate::corefile::{Directive, Fault, Zones};
use crate::files::{Files, Followed, RESOLV_CONF};
use crate::metrics::{Metric, Scope};
use crate::plugin::{Failure, Next, Outcome, Plugin, Query, Serving, Setup};
use crate::wire::{Edns, Message};

/// No attempt begins later: a stub resolver has given up by then.
const DEADLINE: Duration = Duration::from_secs(5);
/// Attempts at each upstream.
const ROUNDS: usize = 2;
/// Least time between reads of a resolv.conf, which changes when a laptop changes its network.
const FILE_INTERVAL: Duration = Duration::from_secs(5);

static REJECTS: Metric =
    Metric::counter("forward_max_concurrent_rejects_total", "Queries beyond max_concurrent.");
static ALL_DOWN: Metric =
    Metric::counter("forward_healthcheck_broken_total", "Queries that found no healthy upstream.");

struct Forward {
    zones: Zones,
    targets: Vec<Target>,
    options: Arc<Options>,
    slots: Semaphore,
    turn: AtomicUsize,
    metrics: Arc<Scope>,
}

enum Target {
    Server(Arc<Upstream>),
    File(Followed<Vec<Arc<Upstream>>>),
}

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    let words = directive.arguments();
    if words.len() < 2 {
        return Err(directive.expected("forward ZONE ADDRESS|FILE…"));
    }
    let options = Arc::new(Options::parse(directive, setup.files)?);
    let targets: Result<_, _> =
        words[1..].iter().map(|word| target(word, &options, setup)).collect();
    let zones = directive.zones(&words[..1], setup.zones)?;
    // All else in a Corefile comes first, so it can give these names another meaning.
    if setup.zone.is_root() && zones.contain(setup.zone) {
        crate::plugin::localhost::add(setup);
        if let Err(reason) = crate::plugin::hosts::add_machine(setup) {
            tracing::warn!("the names of the machine are forwarded: {reason}");
        }
        crate::plugin::hosts::add_nodes(setup).map_err(|reason| directive.fault(reason))?;
    }
    setup.add(Forward {
        zones,
        targets: targets.map_err(|reason| directive.fault(reason))?,
        slots: Semaphore::new(options.max_concurrent.min(Semaphore::MAX_PERMITS)),
        options,
        turn: AtomicUsize::new(0),
        metrics: setup.environment.metrics.scope(&[]),
    });
    Ok(())
}

fn target(word: &str, options: &Arc<Options>, setup: &Setup<'_>) -> Result<Target, String> {
    let (options, metrics) = (options.clone(), setup.environment.metrics.clone());
    if let Some(address) = word.strip_prefix("tls://").and_then(|host| address(host, 853)) {
        return Ok(Target::Server(Upstream::new(
            address,
            Some(options.tls()?),
            &options,
            &metrics,
        )));
    }
    let plain = move |address| Upstream::new(address, None, &options, &metrics);
    if let Some(address) = address(word.strip_prefix("dns://").unwrap_or(word), 53) {
        return Ok(Target::Server(plain(address)));
    }
    // A server that runs alone may itself be the one on the host's loopback.
    let is_of_node = word == RESOLV_CONF && matches!(setup.files, Files::ConfigMap { .. });
    let servers = if is_of_node { name_servers::of_host } else { name_servers::listed };
    let parse = Box::new(move |text: &str| {
        Ok(servers(&ResolvConf::parse(text)).into_iter().map(&plain).collect())
    });
    Followed::open(setup.files, word, FILE_INTERVAL, parse)
        .map(Target::File)
        .map_err(|reason| format!("{word:?} is not an IP address, and {reason}"))
}

fn address(text: &str, port: u16) -> Option<SocketAddr> {
    text.parse().or_else(|_| text.parse().map(|host| SocketAddr::new(host, port))).ok()
}

impl Plugin for Forward {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        match self.zones.contain(&query.name) && !self.options.except.contain(&query.name) {
            true => Box::pin(self.forward(query)),
            false => next.serve(query),
        }
    }
}

impl Forward {
    async fn forward(&self, query: &Query) -> Outcome {
        let Ok(_slot) = self.slots.try_acquire() else {
            self.metrics.count(&REJECTS, &[]);
            return Err(Failure::Busy(self.options.max_concurrent));
        };
        let edns =
            Edns { udp_size: query.udp_size(), dnssec_ok: query.dnssec_ok(), ..Edns::default() };
        let edns = query.edns.is_some().then_some(edns);
        let request = Message { edns, ..Message::new(query.question.clone(), query.flags) };
        let (upstreams, mut failure) = (self.in_order(query.received), Failure::NoUpstream);
        for upstream in upstreams.iter().cycle().take(ROUNDS * upstreams.len()) {
            match upstream.ask(request.clone(), query.transport).await {
                Ok(response) => return Ok(response),
                Err(error) => failure = Failure::Upstream(upstream.address, error),
            }
            if query.received.elapsed() >= DEADLINE {
                break;
            }
        }
        Err(failure)
    }

    /// The upstreams by the policy, those that are down last.
    fn in_order(&self, now: Instant) -> Vec<Arc<Upstream>> {
        let mut all = Vec::new();
        for target in &self.targets {
            match target {
                Target::Server(upstream) => all.push(upstream.clone()),
                Target::File(file) => all.extend_from_slice(&file.current(now)),
            }
        }
        let count = all.len().max(1);
        match self.options.policy {
            Policy::Random => all.shuffle(&mut rand::rng()),
            Policy::RoundRobin => {
                all.rotate_left(self.turn.fetch_add(1, Ordering::Relaxed) % count)
            }
            Policy::Sequential => {}
        }
        let (down, healthy): (Vec<_>, Vec<_>) = all.into_iter().partition(|one| one.is_down());
        down.iter().for_each(|upstream| upstream.probe(now));
        if healthy.is_empty() {
            self.metrics.count(&ALL_DOWN, &[]);
        }
        [healthy, down].concat()
    }
}
