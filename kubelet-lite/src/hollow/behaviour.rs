//! The behaviour of a hollow container, as rules and annotations give it. Pure.

use std::sync::Arc;
use std::time::Duration;

/// Everything that is absent is as usual: the container starts at once, is as ready as its probes, uses
/// nothing, and runs until it is stopped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Behaviour {
    pub start_after: Option<Duration>,
    pub readiness: Option<Readiness>,
    pub exit: Option<Exit>,
    pub pull_error: Option<Arc<str>>,
    pub logs: Option<Arc<[String]>>,
    pub milli_cpu: Option<i64>,
    pub memory_bytes: Option<i64>,
    /// Time from SIGTERM to the end.
    pub stop_after: Option<Duration>,
    /// True if it starts without the Secrets, ConfigMaps and keys that it refers to.
    pub ignores_missing: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    Never,
    /// Counted from the container's start.
    After(Duration),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exit {
    /// Counted from the container's start, or from the time at which a running one gets this exit.
    pub after: Duration,
    pub code: i32,
    /// Empty for the one that goes with the code.
    pub reason: String,
    pub message: String,
    /// Number of runs of a container that end so; without it, all do.
    pub times: Option<u32>,
}

impl Exit {
    pub fn out_of_memory() -> Self {
        Self { code: 137, reason: "OOMKilled".to_owned(), ..Self::default() }
    }
}
