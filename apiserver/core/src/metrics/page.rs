//! The apiserver's series: requests, certificates, stored objects and aggregated APIs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, SystemTime};

use base::memory::Budget;
use base::metrics::{Histogram, MetricType, Page, Slis, common_page};
use base::order::CollectOrdered;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use resources::resource::apiregistration::{GROUP, api_service};

use super::requests::Requests;
use crate::registry::Registry;

/// Names and expiry times of certificates; called for each scrape of the metrics.
pub type CertificateEnds = Arc<dyn Fn() -> Vec<(String, SystemTime)> + Send + Sync>;

/// Upstream's bounds for the remaining lifetime of client certificates, in seconds: up to a year.
const CERTIFICATE_BOUNDS: [f64; 15] = [
    0.0,
    1_800.0,
    3_600.0,
    7_200.0,
    21_600.0,
    43_200.0,
    86_400.0,
    172_800.0,
    345_600.0,
    604_800.0,
    2_592_000.0,
    7_776_000.0,
    15_552_000.0,
    23_328_000.0,
    31_104_000.0,
];

/// Times that aggregated APIs became unavailable. Clones share them.
#[derive(Clone, Default)]
pub struct Outages(Family<[(&'static str, String); 2], Counter>);

impl Outages {
    pub fn count(&self, api_service: &str, reason: &str) {
        let labels = [("name", api_service.to_owned()), ("reason", reason.to_owned())];
        self.0.get_or_create(&labels).inc();
    }
}

pub struct Metrics {
    pub slis: Slis,
    pub outages: Outages,
    pub requests: Requests,
    client_certificates: Histogram,
    certificate_ends: Option<CertificateEnds>,
    budget: Budget,
}

impl Metrics {
    pub fn new(certificate_ends: Option<CertificateEnds>, budget: Budget) -> Self {
        let (slis, outages, requests) = Default::default();
        let client_certificates = Histogram::with_bounds(&CERTIFICATE_BOUNDS);
        Self { slis, outages, requests, client_certificates, certificate_ends, budget }
    }

    /// Counts a request by the remaining lifetime of its client certificate.
    pub fn observe_client_certificate(&self, left: Duration) {
        self.client_certificates.record(left);
    }

    /// The exposition, in Prometheus' text format.
    pub fn render(&self, registry: &Registry) -> String {
        let mut page = Page::default();
        self.requests.write(&mut page, registry);
        write_objects(&mut page, registry);
        write_api_services(&mut page, registry);
        self.budget.write(&mut page);
        registry.reflector.forms().write_metrics(&mut page);
        let name = "apiserver_client_certificate_expiration_seconds";
        let help = "Remaining lifetime of the certificates that authenticated requests.";
        page.family(name, MetricType::Histogram, help).histogram(&[], &self.client_certificates);

        let mut set = prometheus_client::registry::Registry::default();
        set.register_collector(Box::new(page));
        let help = "Seconds until a certificate of this cluster ends";
        let certificates = self.certificates(SystemTime::now());
        set.register("coracle_certificate_expiration_seconds", help, certificates);
        // Its samples end in `_total`, unlike those of the gauge.
        let help = "Times that an APIService became unavailable";
        set.register("aggregator_unavailable_apiservice", help, self.outages.0.clone());
        base::metrics::page(&set) + &common_page()
    }

    fn certificates(
        &self,
        now: SystemTime,
    ) -> Family<[(&'static str, String); 1], Gauge<f64, AtomicU64>> {
        let all = Family::<_, Gauge<f64, AtomicU64>>::default();
        for (name, end) in self.certificate_ends.iter().flat_map(|ends| ends()) {
            let left = match end.duration_since(now) {
                Ok(left) => left.as_secs_f64(),
                Err(over) => -over.duration().as_secs_f64(),
            };
            all.get_or_create(&[("name", name)]).set(left);
        }
        all
    }
}

fn write_objects(page: &mut Page, registry: &Registry) {
    let served = registry.served();
    // The versions of a resource have the same objects.
    let counts: BTreeMap<_, _> =
        served.kinds().map(|kind| (kind.row.group_resource(), kind.cache.len())).collect_map();
    let help = "Number of stored objects, by resource.";
    let family = page.family("apiserver_storage_objects", MetricType::Gauge, help);
    for (resource, count) in counts {
        family.number(&[("resource", &resource)], count);
    }
}

fn write_api_services(page: &mut Page, registry: &Registry) {
    let Some(kind) = registry.resource(GROUP, api_service::PLURAL) else { return };
    let (served, objects) = (registry.served(), kind.cache.snapshot(0).objects);
    let help = "1 while the server of an APIService is unavailable.";
    let family = page.family("aggregator_unavailable_apiservice", MetricType::Gauge, help);
    for entry in objects.values() {
        let name = entry.name().to_owned();
        let is_down = served.remotes().get(&name).is_some_and(|remote| remote.offer.is_none());
        family.number(&[("name", &name)], u8::from(is_down));
    }
}
