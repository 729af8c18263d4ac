//! The behaviour of a hollow container, as rules and annotations give it. Pure.

use std::sync::Arc;
use std::time::Duration;

use super::{PodRule, annotations};
use crate::pod::qos;
use crate::pod::types::{Container as Spec, Pod};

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

impl Behaviour {
    /// Each field comes from the first rule that selects the container and has it. The pod's limits apply
    /// then, and its annotations last.
    pub fn of(rules: &[PodRule], pod: &Pod, spec: &Spec) -> Self {
        let selecting = rules.iter().filter_map(|rule| rule.behaviour_of(pod, spec));
        let mut behaviour = selecting.fold(Self::default(), Self::or);
        let limit = |name| Some(qos::container_limit(pod, spec, name)).filter(|limit| *limit > 0);
        behaviour.milli_cpu =
            behaviour.milli_cpu.map(|used| used.min(limit("cpu").unwrap_or(i64::MAX)));
        if behaviour.memory_bytes.is_some_and(|used| used > limit("memory").unwrap_or(i64::MAX)) {
            behaviour.exit.get_or_insert_with(Exit::out_of_memory);
        }
        let is_hook = || {
            annotations::is_helm_hook(pod)
                && pod.spec.containers.iter().any(|main| main.name == spec.name)
        };
        let annotated = || annotations::read(pod).0.or_else(|| is_hook().then(Exit::default));
        behaviour.exit = behaviour.exit.take().or_else(annotated);
        behaviour
    }

    fn or(self, later: Self) -> Self {
        Self {
            start_after: self.start_after.or(later.start_after),
            readiness: self.readiness.or(later.readiness),
            exit: self.exit.or(later.exit),
            pull_error: self.pull_error.or(later.pull_error),
            logs: self.logs.or(later.logs),
            milli_cpu: self.milli_cpu.or(later.milli_cpu),
            memory_bytes: self.memory_bytes.or(later.memory_bytes),
            stop_after: self.stop_after.or(later.stop_after),
            ignores_missing: self.ignores_missing.or(later.ignores_missing),
        }
    }
}
