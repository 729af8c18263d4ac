//! Leader election by Lease, compatible with client-go's.
//!
//! A candidate never compares another host's clock with its own: a Lease has expired once it was
//! seen unchanged for its duration. The leader gives up earlier, at the renew deadline.

use std::time::Duration;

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
}

impl Candidate {
    pub fn new(client: Client, config: Config) -> Self {
        let now = Instant::now();
        Self { client, config, observed: (Value::Null, now), renewed: now }
    }

    /// Returns once this candidate leads.
    pub async fn acquire(&mut self) {
        while timeout(self.config.renew_deadline, self.attempt()).await != Ok(Some(true)) {
            sleep(self.config.retry_period.mul_f64(1.0 + rand::random::<f64>() / 5.0)).await;
        }
    }

    /// Renews the Lease; returns once leadership is lost.
    ///
    /// A process that was paused past its deadline has had no chance to renew. As in client-go, it gets
    /// the time once more, and loses at the first answer if another candidate has taken over.
    pub async fn hold(&mut self) {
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
    }

    /// Frees the Lease, so that the next leader need not wait. The work must have stopped.
    pub async fn release(&self) {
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
        tracing::warn!(lease = self.config.name, cause, "cannot release the Lease; it will expire");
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
        let now = json!(MicroTime(jiff::Timestamp::now()));
        let Some(spec) = claim(&self.config, &lease["spec"], self.observed.1.elapsed(), now) else {
            return Ok(false);
        };
        lease["spec"] = spec;
        self.write(&lease).await?;
        self.renewed = started;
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

/// The spec to write; `None` while another candidate holds the Lease.
fn claim(config: &Config, spec: &Value, unchanged_for: Duration, now: Value) -> Option<Value> {
    let held = Held::deserialize(spec).unwrap_or_default();
    let holder = held.holder_identity;
    let mut new = spec.clone();
    if holder != config.identity {
        let duration = time::seconds(held.lease_duration_seconds);
        if !holder.is_empty() && unchanged_for < duration {
            return None;
        }
        new["holderIdentity"] = config.identity.as_str().into();
        new["acquireTime"] = now.clone();
        new["leaseTransitions"] = held.lease_transitions.map_or(0, |n| n.saturating_add(1)).into();
    }
    new["leaseDurationSeconds"] = (config.lease_duration.as_secs_f64().ceil() as i32).into();
    new["renewTime"] = now;
    Some(new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_is_taken_when_free_or_expired() {
        let second = Duration::from_secs(1);
        let config = Config {
            namespace: String::new(),
            name: String::new(),
            identity: "me".into(),
            lease_duration: 3 * second,
            renew_deadline: 2 * second,
            retry_period: second,
        };
        let rows =
            [("me", 0, Some(4)), ("", 0, Some(5)), ("other", 14, None), ("other", 15, Some(5))];
        for (holder, unchanged, transitions) in rows {
            let mut spec = json!({"leaseDurationSeconds": 15, "leaseTransitions": 4});
            spec["holderIdentity"] = holder.into();
            let new = claim(&config, &spec, unchanged * second, Value::Null);
            assert_eq!(new.and_then(|new| new["leaseTransitions"].as_u64()), transitions);
        }
    }
}
