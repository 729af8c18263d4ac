//! Accessors of the light Pod that controllers need.

use std::time::Duration;

use base::time;
use client::light::Pod;
use jiff::Timestamp;

/// Phases, in the order in which a scale-down deletes Pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    Pending,
    Unknown,
    Running,
    Succeeded,
    Failed,
}

pub trait PodExt {
    fn phase(&self) -> Phase;

    /// The node that the Pod is bound to, if any.
    fn node(&self) -> Option<&str>;

    /// When the Pod became ready, if it is.
    fn ready_since(&self) -> Option<Timestamp>;

    /// Time left until the Pod is available: ready for `min_ready_seconds` without interruption.
    /// Zero if it is available now, `None` if it is not ready.
    fn until_available(&self, min_ready_seconds: i32, now: Timestamp) -> Option<Duration>;

    fn is_available(&self, min_ready_seconds: i32, now: Timestamp) -> bool {
        self.until_available(min_ready_seconds, now) == Some(Duration::ZERO)
    }

    /// Highest restart count among the containers.
    fn max_restarts(&self) -> i32;

    /// The Pod's addresses, the primary one first.
    fn ips(&self) -> impl Iterator<Item = &str>;
}

impl PodExt for Pod {
    fn phase(&self) -> Phase {
        match self.status.phase.as_deref() {
            None | Some("Pending" | "") => Phase::Pending,
            Some("Running") => Phase::Running,
            Some("Succeeded") => Phase::Succeeded,
            Some("Failed") => Phase::Failed,
            Some(_) => Phase::Unknown,
        }
    }

    fn node(&self) -> Option<&str> {
        self.spec.node_name.as_deref().filter(|name| !name.is_empty())
    }

    fn ready_since(&self) -> Option<Timestamp> {
        let ready = self.condition("Ready").filter(|ready| ready.status == "True")?;
        ready.last_transition_time.as_ref().map(|time| time.0)
    }

    fn until_available(&self, min_ready_seconds: i32, now: Timestamp) -> Option<Duration> {
        if !self.is_ready() {
            return None;
        }
        if min_ready_seconds <= 0 {
            return Some(Duration::ZERO);
        }
        Some(time::until(now, time::add_seconds(self.ready_since()?, min_ready_seconds)))
    }

    fn max_restarts(&self) -> i32 {
        self.status.container_statuses.iter().map(|status| status.restart_count).max().unwrap_or(0)
    }

    fn ips(&self) -> impl Iterator<Item = &str> {
        let listed = self.status.pod_ips.iter().map(|ip| &*ip.ip);
        let single = self.status.pod_ip.as_deref().filter(|_| self.status.pod_ips.is_empty());
        listed.chain(single).filter(|ip| !ip.is_empty())
    }
}
