//! EventRateLimit: token buckets for the writes of events, so that a flood cannot fill the store.
//!
//! Each API server counts for itself, as upstream.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::num::NonZeroU32;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use apiserver_external::config_file::file::{document, require, typed};
use objects::fields::text;
use resources::Status;
use resources::status::Reason;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::Instant;

use super::{Lister, Request};

/// Buckets of a limit without `cacheSize`, as upstream. A further bucket evicts the fullest.
const DEFAULT_BUCKETS: usize = 4096;
const SOURCE_AND_OBJECT: [&str; 7] = [
    "source.component",
    "source.host",
    "involvedObject.kind",
    "involvedObject.namespace",
    "involvedObject.name",
    "involvedObject.uid",
    "involvedObject.apiVersion",
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    limits: Vec<Limit>,
}

/// The events that share a bucket.
#[derive(Clone, Copy, Debug, Deserialize)]
enum Per {
    Server,
    Namespace,
    User,
    SourceAndObject,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Limit {
    #[serde(rename = "type")]
    per: Per,
    qps: NonZeroU32,
    burst: NonZeroU32,
    #[serde(default)]
    cache_size: usize,
    /// The time at which each bucket is full again, by the hash of its key: clients choose the keys' length.
    #[serde(skip)]
    buckets: Mutex<HashMap<u64, Instant>>,
}

pub fn parse(text: &str) -> Result<Vec<Limit>, String> {
    let File { limits } =
        typed(document(text, "eventratelimit.admission.k8s.io", "Configuration")?)?;
    require(!limits.is_empty(), "limits: at least one is needed")?;
    Ok(limits)
}

impl Limit {
    fn key(&self, request: &Request<'_>, event: &Value) -> String {
        match self.per {
            Per::Server => String::new(),
            Per::Namespace => request.namespace.to_owned(),
            Per::User => request.identity.user.clone(),
            Per::SourceAndObject => SOURCE_AND_OBJECT.map(|path| text(event, path)).concat(),
        }
    }

    /// Takes a token; false if the bucket is empty.
    fn take(&self, key: &str, now: Instant) -> bool {
        let mut buckets = self.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        let key = buckets.hasher().hash_one(key);
        let interval = Duration::from_secs(1) / self.qps.get();
        let full_at = buckets.get(&key).map_or(now, |full_at| now.max(*full_at)) + interval;
        if full_at - now > interval * self.burst.get() {
            return false;
        }
        buckets.insert(key, full_at);
        let capacity = if self.cache_size == 0 { DEFAULT_BUCKETS } else { self.cache_size };
        if buckets.len() > capacity {
            // The fullest bucket differs least from a new one.
            let fullest = buckets.iter().min_by_key(|(_, full_at)| **full_at).map(|(key, _)| *key);
            buckets.retain(|key, full_at| Some(*key) != fullest && *full_at > now);
        }
        true
    }
}

/// Events of `events.k8s.io` arrive here in their stored version.
pub fn admit(request: &mut Request<'_>, _lister: &dyn Lister) -> Result<(), Status> {
    let counts = request.is("", "events") && !request.dry_run;
    let Some(event) = request.object.as_deref().filter(|_| counts) else { return Ok(()) };
    let (now, mut reached) = (Instant::now(), Vec::new());
    // As upstream, an event takes from every limit, also if another refuses it.
    for limit in &request.settings.event_limits {
        let key = limit.key(request, event);
        if !limit.take(&key, now) {
            reached.push(format!("limit reached on type {:?} for key {key}", limit.per));
        }
    }
    if reached.is_empty() {
        return Ok(());
    }
    // Without Retry-After, so that clients drop the event.
    let message = format!("Too many requests: {} (EventRateLimit)", reached.join(", "));
    Err(Status::new(429, Reason::TooManyRequests, message))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::testing::{Case, World};
    use super::super::{Plugins, Settings};
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn hardened_settings_limit_the_events_of_each_namespace() {
        let plugins = Plugins::choose(&["EventRateLimit".to_owned()], &[]).unwrap();
        let plugins = plugins.with(Settings::hardened());
        let world = World::ready().namespace("other", "Active");
        let create = |plural, namespace| {
            let case = Case::new("", plural).plugins(plugins.clone()).namespace(namespace);
            case.object(json!({"metadata": {"name": "e"}})).outcome(&world)
        };
        for _ in 0..100 {
            assert_eq!(create("events", "default"), "admitted");
        }
        let refusal = create("events", "default");
        assert!(refusal.starts_with("429") && refusal.contains("Namespace for key default"));
        assert_eq!(create("events", "other"), "admitted");
        assert_eq!(create("configmaps", "default"), "admitted");
    }

    fn limits(list: &str) -> Result<Vec<Limit>, String> {
        parse(&format!(
            "apiVersion: eventratelimit.admission.k8s.io/v1alpha1\nkind: Configuration\nlimits: {list}"
        ))
    }

    #[test]
    fn buckets_refill_and_their_number_is_bounded() {
        let limit = limits("[{type: User, qps: 10, burst: 2, cacheSize: 2}]").unwrap().remove(0);
        let start = Instant::now();
        for (step, (key, millis, passes)) in [
            ("a", 0, true),
            ("a", 0, true),
            ("a", 0, false),
            ("b", 0, true),
            ("c", 0, true),
            ("d", 0, true),
            ("a", 99, false),
            ("a", 100, true),
            ("a", 100, false),
        ]
        .into_iter()
        .enumerate()
        {
            assert_eq!(limit.take(key, start + Duration::from_millis(millis)), passes, "{step}");
            assert!(limit.buckets.lock().unwrap().len() <= 2);
        }
    }

    #[test]
    fn errors_name_the_field() {
        for (list, part) in [
            ("[]", "limits:"),
            ("[{type: Node, qps: 1, burst: 1}]", "limits[0].type"),
            ("[{type: User, qps: 0, burst: 1}]", "limits[0].qps"),
            ("[{type: User, qps: 1}]", "burst"),
            ("[{type: User, qps: 1, burst: 1, cacheSize: -1}]", "limits[0].cacheSize"),
        ] {
            let error = limits(list).err().expect(list);
            assert!(error.contains(part), "{error}");
        }
    }
}
