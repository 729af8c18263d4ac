//! Leader election by Lease, compatible with client-go's.
//!
//! A candidate never compares another host's clock with its own: a Lease has expired once it was
//! seen unchanged for its duration. The leader gives up earlier, at the renew deadline.
//!
//! Each renewal is a synced write. A candidate without rivals therefore takes a long Lease and renews it
//! rarely. It still reads the Lease at each retry period, so it notices a loss as soon as any other leader.

use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use base::time;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::Client;
use kube::api::{GetParams, PostParams, Request};
use objects::view::view;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Lateness of a timer that only a paused process explains.
const PAUSE: Duration = Duration::from_secs(1);

/// Duration of the Lease of a candidate without rivals, which renews it after half of that.
const LONE_DURATION: Duration = Duration::from_secs(120);

/// Tells whether no other candidate can exist at present.
pub type IsAlone = Arc<dyn Fn() -> bool + Send + Sync>;

#[derive(Clone, Debug)]
pub struct Config {
    pub namespace: String,
    pub name: String,
    /// Unique among the candidates.
    pub identity: String,
    pub lease_duration: Duration,
    pub renew_deadline: Duration,
    pub retry_period: Duration,
}

/// The fields of a Lease that decide. The object is written back whole, so the rest of it stays JSON.
#[view("coordination.v1.LeaseSpec")]
#[derive(Default, Deserialize)]
struct Held {
    holder_identity: String,
    lease_duration_seconds: i32,
    lease_transitions: _,
}

pub struct Candidate {
    client: Client,
    config: Config,
    /// The last spec read, and the time when it was first seen.
    observed: (Value, Instant),
    /// Start of the last successful attempt.
    renewed: Instant,
    is_alone: Option<IsAlone>,
    /// Start of the last attempt that wrote the Lease.
    written: Option<Instant>,
}

impl Candidate {
    pub fn new(client: Client, config: Config) -> Self {
        let now = Instant::now();
        let observed = (Value::Null, now);
        Self { client, config, observed, renewed: now, is_alone: None, written: None }
    }

    /// Renews rarely while `is_alone` holds. The renew deadline must be below a minute.
    pub fn resting_while(self, is_alone: IsAlone) -> Self {
        Self { is_alone: Some(is_alone), ..self }
    }

    /// Returns once this candidate leads.
    pub fn acquire(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            while timeout(self.config.renew_deadline, self.attempt()).await != Ok(Some(true)) {
                sleep(self.config.retry_period.mul_f64(1.0 + rand::random::<f64>() / 5.0)).await;
            }
        })
    }

    /// Renews the Lease; returns once leadership is lost.
    ///
    /// A process that was paused past its deadline has had no chance to renew. As in client-go, it gets
    /// the time once more, and loses at the first answer if another candidate has taken over.
    pub fn hold(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut awake = self.renewed;
            loop {
                let deadline = time::deadline(self.renewed.max(awake), self.config.renew_deadline);
                let renewal = async {
                    sleep(self.config.retry_period).await;
                    self.attempt().await
                };
                match timeout_at(deadline, renewal).await {
                    Ok(Some(true) | None) => {}
                    Err(_) if awake <= self.renewed && deadline.elapsed() > PAUSE => {
                        awake = Instant::now();
                    }
                    Ok(Some(false)) | Err(_) => return,
                }
            }
        })
    }

    /// Frees the Lease, so that the next leader need not wait. The work must have stopped.
    pub fn release(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let release = async {
                let mut lease = self.read().await?;
                if lease["spec"]["holderIdentity"] != self.config.identity {
                    return Ok(());
                }
                lease["spec"]["holderIdentity"] = "".into();
                self.write(&lease).await
            };
            let cause = match timeout(self.config.renew_deadline, release).await {
                Ok(Ok(())) => return,
                Ok(Err(error)) => base::error::chain(&error),
                Err(elapsed) => elapsed.to_string(),
            };
            tracing::warn!(
                lease = self.config.name,
                cause,
                "cannot release the Lease; it will expire"
            );
        })
    }

    /// True if this candidate leads; `None` if that is unknown.
    async fn attempt(&mut self) -> Option<bool> {
        match self.take().await {
            Ok(leads) => Some(leads),
            Err(kube::Error::Api(status)) if status.code == 409 => None,
            Err(error) => {
                tracing::warn!(lease = self.config.name, %error, "cannot take or renew the Lease");
                None
            }
        }
    }

    async fn take(&mut self) -> kube::Result<bool> {
        let started = Instant::now();
        let mut lease = self.read().await?;
        if lease["spec"] != self.observed.0 {
            self.observed = (lease["spec"].clone(), Instant::now());
        }
        let (identity, spec) = (self.config.identity.as_str(), &lease["spec"]);
        let is_alone = self.is_alone.as_ref().is_some_and(|is_alone| is_alone());
        if is_alone && self.written.is_some_and(|at| lasts(identity, spec, at.elapsed())) {
            self.renewed = started;
            return Ok(true);
        }
        let duration = if is_alone { LONE_DURATION } else { self.config.lease_duration };
        let now = json!(MicroTime(jiff::Timestamp::now()));
        let Some(spec) = claim(identity, duration, spec, self.observed.1.elapsed(), now) else {
            return Ok(false);
        };
        lease["spec"] = spec;
        self.write(&lease).await?;
        (self.renewed, self.written) = (started, Some(started));
        Ok(true)
    }

    /// The Lease, or one to create.
    async fn read(&self) -> kube::Result<Value> {
        let name = &self.config.name;
        let request = self.requests().get(name, &GetParams::default());
        match self.client.request(request.map_err(kube::Error::BuildRequest)?).await {
            Err(kube::Error::Api(status)) if status.is_not_found() => Ok(json!({
                "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": name},
            })),
            result => result,
        }
    }

    async fn write(&self, lease: &Value) -> kube::Result<()> {
        let (params, body) = (PostParams::default(), lease.to_string().into_bytes());
        let request = match lease["metadata"]["resourceVersion"] {
            Value::Null => self.requests().create(&params, body),
            _ => self.requests().replace(&self.config.name, &params, body),
        };
        self.client.request_text(request.map_err(kube::Error::BuildRequest)?).await.map(drop)
    }

    fn requests(&self) -> Request {
        let namespace = &self.config.namespace;
        Request::new(format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"))
    }
}

/// True if `identity` holds the long Lease, and has written it recently enough to leave it as it is.
fn lasts(identity: &str, spec: &Value, since_written: Duration) -> bool {
    let held = Held::deserialize(spec).unwrap_or_default();
    held.holder_identity == identity
        && time::seconds(held.lease_duration_seconds) == LONE_DURATION
        && since_written < LONE_DURATION / 2
}

/// The spec to write; `None` while another candidate holds the Lease.
fn claim(
    identity: &str,
    duration: Duration,
    spec: &Value,
    unchanged_for: Duration,
    now: Value,
) -> Option<Value> {
    let held = Held::deserialize(spec).unwrap_or_default();
    let holder = held.holder_identity;
    let mut new = spec.clone();
    if holder != identity {
        if !holder.is_empty() && unchanged_for < time::seconds(held.lease_duration_seconds) {
            return None;
        }
        new["holderIdentity"] = identity.into();
        new["acquireTime"] = now.clone();
        new["leaseTransitions"] = held.lease_transitions.map_or(0, |n| n.saturating_add(1)).into();
    }
    new["leaseDurationSeconds"] = (duration.as_secs_f64().ceil() as i32).into();
    new["renewTime"] = now;
    Some(new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_is_taken_when_free_or_expired() {
        let second = Duration::from_secs(1);
        let rows =
            [("me", 0, Some(4)), ("", 0, Some(5)), ("other", 14, None), ("other", 15, Some(5))];
        for (holder, unchanged, transitions) in rows {
            let mut spec = json!({"leaseDurationSeconds": 15, "leaseTransitions": 4});
            spec["holderIdentity"] = holder.into();
            let new = claim("me", 3 * second, &spec, unchanged * second, Value::Null);
            assert_eq!(new.and_then(|new| new["leaseTransitions"].as_u64()), transitions);
        }
    }

    #[test]
    fn only_a_fresh_long_lease_of_ones_own_needs_no_renewal() {
        let rows = [
            ("me", 120, 59, true),
            ("me", 120, 60, false),
            ("me", 8, 1, false),
            ("other", 120, 1, false),
            ("", 120, 1, false),
        ];
        for (holder, duration, age, expected) in rows {
            let spec = json!({"holderIdentity": holder, "leaseDurationSeconds": duration});
            assert_eq!(lasts("me", &spec, Duration::from_secs(age)), expected, "{spec} {age}");
        }
    }
}
