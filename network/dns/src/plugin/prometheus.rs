//! `prometheus`: counts of queries and responses, served at `/metrics`.

use std::sync::Arc;

use super::{Plugin, Query, Setup, process};
use crate::corefile::{Directive, Fault};
use crate::metrics::{BYTES, Metric, SECONDS, Scope};
use crate::server::Page;
use crate::wire::Message;

static REQUESTS: Metric = Metric::counter("dns_requests_total", "Queries received.");
static DNSSEC: Metric = Metric::counter("dns_do_requests_total", "Queries with the DO bit.");
static RESPONSES: Metric = Metric::counter("dns_responses_total", "Responses sent.");
static DURATION: Metric =
    Metric::histogram("dns_request_duration_seconds", "Time to answer.", SECONDS);
static REQUEST_SIZE: Metric =
    Metric::histogram("dns_request_size_bytes", "Size of queries.", BYTES);
static RESPONSE_SIZE: Metric =
    Metric::histogram("dns_response_size_bytes", "Size of responses.", BYTES);
static ENABLED: Metric = Metric::gauge("plugin_enabled", "1 for each plug-in of a zone.");

struct Prometheus {
    metrics: Arc<Scope>,
    /// Series that last as long as this chain.
    _enabled: Vec<Arc<Scope>>,
}

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    directive.without_block()?;
    let zone = ("zone", setup.zone.as_str());
    let enabled = setup.block.iter().map(|plugin| setup.metrics(&[zone, ("name", plugin.name())]));
    let _enabled = enabled.inspect(|scope| scope.record(&ENABLED, &[], 1.)).collect();
    setup.add(Prometheus { metrics: setup.metrics(&[zone]), _enabled });
    let default = if setup.environment.only_address.is_some() { ":9153" } else { "localhost:9153" };
    process::serve_page(directive, setup, Page::Metrics, default)
}

impl Plugin for Prometheus {
    fn observe(&self, query: &Query, response: &Message, size: usize) {
        let metrics = &self.metrics;
        let proto = ("proto", query.transport.name());
        let family = ("family", if query.client.is_ipv4() { "1" } else { "2" });
        let kind = ("type", query.kind().mnemonic().unwrap_or("other"));
        metrics.count(&REQUESTS, &[kind, proto, family]);
        if query.dnssec_ok() {
            metrics.count(&DNSSEC, &[]);
        }
        metrics.count(&RESPONSES, &[("rcode", response.rcode.mnemonic().unwrap_or("other"))]);
        metrics.record(&DURATION, &[], query.received.elapsed().as_secs_f64());
        metrics.record(&REQUEST_SIZE, &[proto], query.size as f64);
        metrics.record(&RESPONSE_SIZE, &[proto], size as f64);
    }
}
