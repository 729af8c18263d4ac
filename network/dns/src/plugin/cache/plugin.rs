//! The cache in a chain.

use std::sync::{Arc, Mutex};

use super::options::Options;
use super::store::{Class, Store};
use crate::corefile::{Directive, Fault};
use crate::metrics::{Metric, Scope};
use crate::plugin::{Next, Outcome, Plugin, Query, Serving, Setup};
use crate::sync::lock;
use crate::wire::{Message, Name, Rcode};

static REQUESTS: Metric = Metric::counter("cache_requests_total", "Lookups in the cache.");
static HITS: Metric = Metric::counter("cache_hits_total", "Lookups that found a response.");
static MISSES: Metric = Metric::counter("cache_misses_total", "Lookups that found none.");
static ENTRIES: Metric = Metric::gauge("cache_entries", "Responses in the cache.");

struct Cache {
    options: Options,
    store: Mutex<Store>,
    metrics: Arc<Scope>,
}

pub fn setup(directive: &Directive, setup: &mut Setup<'_>) -> Result<(), Fault> {
    let options = Options::parse(directive, setup.zones)?;
    let zones: Vec<_> = options.zones.0.iter().map(Name::as_str).collect();
    let metrics = setup.metrics(&[("zones", &zones.join(","))]);
    setup.add(Arc::new(Cache { options, store: Mutex::default(), metrics }));
    Ok(())
}

impl Plugin for Arc<Cache> {
    fn serve<'a>(&'a self, query: &'a Query, next: Next<'a>) -> Serving<'a> {
        let Options { zones, success, denial, .. } = &self.options;
        let is_disabled =
            success.disabled.contain(&query.name) && denial.disabled.contain(&query.name);
        if is_disabled || !zones.contain(&query.name) {
            return next.serve(query);
        }
        Box::pin(self.answer(query, next))
    }
}

impl Cache {
    async fn answer(self: &Arc<Self>, query: &Query, next: Next<'_>) -> Outcome {
        self.metrics.count(&REQUESTS, &[]);
        let hit = lock(&self.store).get(&self.options, query);
        let Some(hit) = hit else {
            self.metrics.count(&MISSES, &[]);
            return Ok(self.keep(query, next.serve(query).await?));
        };
        self.metrics.count(&HITS, &[label(hit.class)]);
        if hit.is_stale && self.options.verify_stale {
            return Ok(self.refresh(query, next.serve(query).await).unwrap_or(hit.response));
        }
        if hit.wants_refresh {
            let (cache, query, fresh) = (self.clone(), query.clone(), next.detach(query.clone()));
            // Ends with the timeout of `forward`.
            base::task::spawn(async move { _ = cache.refresh(&query, fresh.await) });
        }
        Ok(hit.response)
    }

    /// A failure does not replace what the cache has.
    fn refresh(&self, query: &Query, fresh: Outcome) -> Option<Message> {
        let fresh =
            fresh.ok().filter(|fresh| matches!(fresh.rcode, Rcode::NOERROR | Rcode::NXDOMAIN))?;
        Some(self.keep(query, fresh))
    }

    fn keep(&self, query: &Query, mut response: Message) -> Message {
        let mut store = lock(&self.store);
        store.put(&self.options, query, &mut response);
        for class in [Class::Success, Class::Denial] {
            self.metrics.record(&ENTRIES, &[label(class)], store.len(class) as f64);
        }
        response
    }
}

fn label(class: Class) -> (&'static str, &'static str) {
    match class {
        Class::Success => ("type", "success"),
        Class::Denial => ("type", "denial"),
    }
}
