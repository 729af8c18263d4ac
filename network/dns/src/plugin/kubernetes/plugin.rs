//! The cluster's zones in a chain.

use std::net::IpAddr;
use std::sync::Arc;

use base::order::Order;
use http_server::LogLimit;

use super::lookup::Lookup;
use super::options::{Options, Pods};
use super::records::Zone;
use crate::corefile::{Directive, Fault};
use crate::plugin::{Next, Outcome, Plugin, Query, Serving, Setup};
use crate::wire::Rcode;

const UNSYNCED: &str = "cannot list Services, EndpointSlices and namespaces yet: check the connection to the API \
                        and the role system:coredns; --log-level debug shows the cause";

struct Kubernetes {
    lookup: Arc<Lookup>,
    /// Longest first.
    zones: Vec<Zone>,
    log: LogLimit,
}

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    let fault = |reason| directive.fault(reason);
    let options = Options::parse(directive, setup.zones)?;
    let cluster = setup.environment.clusters.get(options.kubeconfig.as_deref()).map_err(fault)?;
    if options.pods == Pods::Verified {
        cluster.pods();
    }
    setup.settings.clusters.push(cluster.clone());
    let lookup = Arc::new(Lookup { options, cluster });
    let own = setup.environment.only_address.map_or_else(host_addresses, |address| vec![address]);
    let serial = jiff::Timestamp::now().as_second() as u32;
    let zones = lookup.options.zones.0.iter().map(|name| Zone::new(name, &lookup, &own, serial));
    let mut zones = zones.collect::<Result<Vec<_>, _>>().map_err(fault)?;
    zones.order_by_key(|zone| std::cmp::Reverse(zone.name.as_str().len()));
    setup.add(Kubernetes { lookup, zones, log: LogLimit::default() });
    Ok(())
}

fn host_addresses() -> Vec<IpAddr> {
    let all = network::interfaces::all().unwrap_or_else(|error| {
        tracing::warn!(%error, "NS records lack addresses: cannot list those of this host");
        Vec::new()
    });
    all.iter().map(|own| own.range.addr()).filter(|address| !address.is_loopback()).collect()
}

impl Plugin for Kubernetes {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        match self.zones.iter().find(|zone| query.name.within(&zone.name).is_some()) {
            Some(zone) => Box::pin(self.answer(zone, query, next)),
            None => next.serve(query),
        }
    }
}

impl Kubernetes {
    async fn answer(&self, zone: &Zone, query: &Query, next: Next<'_>) -> Outcome {
        let is_synced = self.lookup.cluster.sync().await;
        let mut response = zone.answer(query);
        if response.rcode != Rcode::NXDOMAIN {
            return next.follow_alias(query, response).await;
        }
        if self.lookup.options.fallthrough.contain(&query.name) {
            return next.serve(query).await;
        }
        if !is_synced {
            // The name may well exist.
            response.rcode = Rcode::SERVFAIL;
            if self.log.allows(UNSYNCED).is_some() {
                tracing::warn!("{UNSYNCED}");
            }
        }
        Ok(response)
    }
}
