//! The names below `localhost`, in a cluster's server.
//!
//! A login by OpenID Connect needs one URL that both the browser and the application reach. The browser takes
//! `login.localhost` to the machine's loopback, so pods get the address at which they find the same Ingress.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use network::isolation::STANDBY_SLICE;

use super::kubernetes::{Cluster, Clusters};
use super::{Next, Plugin, Query, Serving, Setup};
use crate::wire::{Message, Rcode, Record};

const SUFFIX: &str = ".localhost.";
/// Short, because the address changes when a standby Ingress comes or goes.
const TTL: u32 = 5;

struct Localhost {
    ingress: Ipv4Addr,
    cluster: Option<Arc<Cluster>>,
}

impl Localhost {
    fn standby(&self) -> Option<IpAddr> {
        let slice = self.cluster.as_ref()?.slices.find("kube-system", STANDBY_SLICE)?;
        slice.ready_endpoints().next().map(|(address, _)| address)
    }
}

pub(super) fn add(setup: &mut Setup<'_>) {
    if let Some(ingress) = setup.environment.ingress {
        let cluster = match &setup.environment.clusters {
            Clusters::Own(cluster) => Some(cluster.clone()),
            Clusters::Remote(_) => None,
        };
        setup.add(Localhost { ingress, cluster });
    }
}

impl Plugin for Localhost {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        if !query.name.as_str().ends_with(SUFFIX) {
            return next.serve(query);
        }
        let address = self.standby().unwrap_or(self.ingress.into());
        // AAAA gets an empty answer: an upstream server would give `::1`, which clients prefer.
        let mut answers = vec![Record::address(&query.question.name, TTL, address)];
        answers.retain(|record| record.kind == query.kind());
        let response = Message { answers, ..query.response(Rcode::NOERROR) };
        Box::pin(async { Ok(response) })
    }
}
