//! The parts of this process as their supervisor sees them, for the health checks and the metrics.

use std::sync::Arc;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Clone, Debug)]
pub struct Part {
    pub name: &'static str,
    pub restarts: u64,
    /// The cause, while it does not run.
    pub down: Option<String>,
}

/// Called for each check and each scrape.
pub type Parts = Arc<dyn Fn() -> Vec<Part> + Send + Sync>;

pub fn metrics(parts: &[Part]) -> String {
    type Labels = [(&'static str, &'static str); 1];
    let (up, restarts) = (Family::<Labels, Gauge>::default(), Family::<Labels, Counter>::default());
    for part in parts {
        up.get_or_create(&[("part", part.name)]).set(part.down.is_none().into());
        restarts.get_or_create(&[("part", part.name)]).inc_by(part.restarts);
    }
    let mut registry = Registry::default();
    registry.register("coracle_part_up", "1 while a part of this process runs", up);
    registry.register("coracle_part_restarts", "Restarts of a part that ended unasked", restarts);
    base::metrics::page(&registry)
}
