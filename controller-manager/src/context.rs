//! Context shared by all controllers: clients, the clock, and one cache per kind.

use std::time::Duration;

use base::clock::Clock;
use client::Connector;
use objects::Identity;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::config::Timings;
use crate::kit::Caches;

#[derive(Clone)]
pub struct Context {
    pub connector: Connector,
    pub clock: Clock,
    /// A real instant, which is before those of every clock.
    pub started: Instant,
    pub timings: Timings,
    pub caches: Caches,
    pub cancel: CancellationToken,
}

impl Context {
    /// Time since a fixed start, never going backwards: for measuring intervals.
    pub fn monotonic(&self) -> Duration {
        self.clock.instant().saturating_duration_since(self.started)
    }

    /// For a controller that watches heartbeats: an advance of the clock must not look like silence.
    pub fn with_real_timers(self) -> Self {
        Self { clock: self.clock.with_real_timers(), ..self }
    }

    /// For a controller of credentials, which others check by real time.
    pub fn with_real_clock(self) -> Self {
        Self { clock: Clock::default(), ..self }
    }

    /// `delay`, cut to `limit` because the host's clock may jump past a deadline while a timer runs. The timers
    /// of an adjustable clock follow its jumps, and each needless one would be a step of it.
    pub fn limit_delay(&self, delay: Duration, limit: Duration) -> Duration {
        delay.min(if self.clock.is_adjustable() { base::time::FOREVER } else { limit })
    }
}

/// Identity that fills the shared caches, as for upstream's informers.
pub fn reader() -> Identity {
    Identity::new("system:kube-controller-manager", &["system:authenticated"])
}
