//! Injected time and randomness, so that decisions can be tested.

use std::sync::Arc;

use base::clock::Clock;
use jiff::Timestamp;
use rand::RngExt;

/// Source of the current time, of uids and of random choices.
pub trait Sources: Send + Sync {
    fn clock(&self) -> &Clock;

    /// Time for objects. Credentials and the Leases of elections go by real time instead.
    fn now(&self) -> Timestamp {
        self.clock().now()
    }

    /// A random uuid (version 4).
    fn uid(&self) -> String;

    /// A random number below `bound`, which is at least 1.
    fn below(&self, bound: u64) -> u64;
}

pub type SharedSources = Arc<dyn Sources>;

/// A clock, by default the real one, and the system's random generator.
#[derive(Clone, Debug, Default)]
pub struct SystemSources(pub Clock);

impl Sources for SystemSources {
    fn clock(&self) -> &Clock {
        &self.0
    }

    fn uid(&self) -> String {
        // Each request gets one, and `new_v4` would ask the kernel.
        uuid::Builder::from_random_bytes(rand::rng().random()).into_uuid().to_string()
    }

    fn below(&self, bound: u64) -> u64 {
        rand::rng().random_range(0..bound.max(1))
    }
}

/// Formats a `metav1.Time`: RFC 3339 in whole seconds, UTC.
pub fn time_text(at: Timestamp) -> String {
    at.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// Parses a `metav1.Time`.
pub fn parse_time(text: &str) -> Option<Timestamp> {
    text.parse().ok()
}
