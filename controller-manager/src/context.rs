//! Context shared by all controllers: clients, the clock, and one cache per kind.

use std::sync::Arc;

use client::Connector;
use objects::Identity;
use tokio_util::sync::CancellationToken;

use crate::clock::Clock;
use crate::config::Timings;
use crate::kit::Caches;

#[derive(Clone)]
pub struct Context {
    pub connector: Connector,
    pub clock: Arc<dyn Clock>,
    pub timings: Timings,
    pub caches: Caches,
    pub cancel: CancellationToken,
}

/// Identity that fills the shared caches, as for upstream's informers.
pub fn reader() -> Identity {
    Identity::new("system:kube-controller-manager", &["system:authenticated"])
}
