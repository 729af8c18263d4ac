//! The end of all pods, the least important first.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use client::backoff::{Backoff, Bounds};

use super::logind::Logind;
use crate::pod::disruption::{Disruption, ended};
use crate::pod::shared::Shared;

const RETRY: Bounds = Bounds { base: Duration::from_secs(1), max: Duration::from_secs(300) };
/// Part of a stage that is left after SIGKILL, to unmount volumes and write statuses.
const CLEANUP_SECONDS: i64 = 1;

#[derive(Clone, Debug)]
pub struct Policy {
    /// Seconds by the least priority of the stage. The first stage also has all lower priorities.
    pub stages: BTreeMap<i32, u32>,
    /// Socket of the system's D-Bus.
    pub bus: PathBuf,
}

/// Never returns if the node has a policy.
pub async fn run(shared: &Shared) {
    let Some(policy) = &shared.config.shutdown else { return };
    let mut backoff = Backoff::new(RETRY);
    while let Err(error) = follow(shared, policy).await {
        tracing::warn!(bus = %policy.bus.display(), %error, "no graceful node shutdown without systemd-logind");
        tokio::time::sleep(backoff.next(rand::random())).await;
    }
}

async fn follow(shared: &Shared, policy: &Policy) -> io::Result<()> {
    let mut logind = Logind::connect(&policy.bus).await?;
    let needed: u64 = policy.stages.values().copied().map(u64::from).sum();
    let granted = logind.max_delay().await?.as_secs();
    if granted < needed {
        tracing::warn!(
            "logind delays a shutdown by {granted} s only: set InhibitDelayMaxSec={needed} in logind.conf"
        );
    }
    loop {
        let lock = logind.inhibit().await?;
        shared.observe(|node| node.is_shutting_down = false);
        while !logind.is_shutting_down().await? {}
        tracing::info!("the host is shutting down: ending all pods");
        shared.observe(|node| node.is_shutting_down = true);
        end_pods(shared, &policy.stages).await;
        drop(lock);
        while logind.is_shutting_down().await? {}
    }
}

async fn end_pods(shared: &Shared, stages: &BTreeMap<i32, u32>) {
    for (&least, &seconds) in stages {
        let mut handles = shared.pods.all();
        handles.retain(|handle| {
            let pod = handle.pod();
            // Static pods have no priority unless their files say so, and one may be the apiserver.
            let priority = if pod.is_static { i32::MAX } else { pod.spec.priority };
            !pod.status.is_terminal() && stage_of(stages, priority) == Some(least)
        });
        for handle in &handles {
            let grace = i64::from(seconds) - CLEANUP_SECONDS;
            handle.disrupt(Disruption::by_shutdown(grace));
        }
        ended(shared, &handles, Duration::from_secs(seconds.into())).await;
    }
}

fn stage_of(stages: &BTreeMap<i32, u32>, priority: i32) -> Option<i32> {
    stages.range(..=priority).next_back().or(stages.first_key_value()).map(|(least, _)| *least)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_priority_has_a_stage() {
        let stages = [(0, 20), (100, 10)].into();
        assert_eq!(
            [-1, 99, 100, 101].map(|one| stage_of(&stages, one)),
            [0, 0, 100, 100].map(Some)
        );
    }
}
