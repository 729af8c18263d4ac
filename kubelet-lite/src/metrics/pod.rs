//! The part of the node's counts that the worker of one pod observes.

use std::time::{Duration, Instant};

use super::Metrics;
use crate::pod::status::{Phase, PodStatus};
use crate::pod::types::{Container as Spec, Pod};
use crate::runtime::{Container, ContainerState};

pub struct PodProgress {
    /// The first sight of the pod, until it has started. `None` for one that ran before.
    pending_since: Option<Instant>,
    /// The resourceVersion of the last round.
    version: Option<u64>,
    /// Ids of the containers that are known to have ended. `None` before the first look.
    ended: Option<Vec<String>>,
}

impl PodProgress {
    pub fn new(pod: &Pod) -> Self {
        let is_pending = pod.status.phase.unwrap_or_default() == Phase::Pending;
        Self { pending_since: is_pending.then(Instant::now), version: None, ended: None }
    }

    /// Notes a round that began with the pod at this resourceVersion.
    pub fn round_ended(&mut self, metrics: &Metrics, version: u64, took: Duration) {
        let operation = match self.version.replace(version) {
            None => "create",
            Some(before) if before == version => "sync",
            Some(_) => "update",
        };
        metrics.round_ended(operation, took);
    }

    pub fn reported(&mut self, metrics: &Metrics, status: &PodStatus) {
        let has_started = matches!(status.phase, Some(Phase::Running | Phase::Succeeded));
        if let Some(since) = self.pending_since.take_if(|_| has_started) {
            metrics.pod_started(since.elapsed());
        }
    }

    /// Counts each end of a container once. Those from before this worker do not count.
    pub fn observed(&mut self, metrics: &Metrics, pod: &Pod, containers: &[Container]) {
        let ended = || containers.iter().filter(|one| one.state == ContainerState::Exited);
        if let Some(known) = &self.ended {
            for container in ended().filter(|one| !known.contains(&one.id)) {
                let is_in = |specs: &[Spec]| specs.iter().any(|spec| spec.name == container.name);
                let kind = if is_in(&pod.spec.init_containers) {
                    "init_container"
                } else if is_in(&pod.spec.ephemeral_containers) {
                    "ephemeral_container"
                } else {
                    "container"
                };
                metrics.terminated(kind, container.exit_code, &container.reason);
            }
        }
        self.ended = Some(ended().map(|one| one.id.clone()).collect());
    }
}

#[cfg(test)]
mod tests {
    use base::metrics::Page;

    use super::*;

    #[test]
    fn a_start_and_an_end_count_once_and_not_for_an_adopted_pod() {
        let (metrics, mut pod) = (Metrics::default(), Pod::default());
        let running = PodStatus { phase: Some(Phase::Running), ..PodStatus::default() };
        let (state, reason) = (ContainerState::Exited, "Error".to_owned());
        let ended = [Container { state, exit_code: 139, reason, ..Container::default() }];
        let mut new = PodProgress::new(&pod);
        new.observed(&metrics, &pod, &[]);
        new.reported(&metrics, &pod.status);
        pod.status = running;
        for progress in [&mut new, &mut PodProgress::new(&pod)] {
            for _ in 0..2 {
                progress.reported(&metrics, &pod.status);
                progress.observed(&metrics, &pod, &ended);
            }
        }
        let mut page = Page::default();
        metrics.add_to(&mut page);
        let text = page.text();
        let end = "total{container_type=\"container\",exit_code=\"139\",reason=\"Error\"} 1\n";
        assert!(text.contains(end), "{text}");
        assert!(text.contains("kubelet_pod_start_duration_seconds_count 1\n"), "{text}");
    }
}
