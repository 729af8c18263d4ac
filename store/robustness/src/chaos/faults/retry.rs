//! Retries of the steps of a fault, which may meet an election or a busy machine.

use std::time::Duration;

use tokio::time::Instant;

use crate::chaos::cluster::{Cluster, ClusterError};

const TIMEOUT: Duration = Duration::from_secs(90);
const PAUSE: Duration = Duration::from_millis(250);

/// Repeats `attempt` until it succeeds. Returns its last error after [`TIMEOUT`].
pub async fn retry<T>(
    mut attempt: impl AsyncFnMut() -> Result<T, ClusterError>,
) -> Result<T, ClusterError> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match attempt().await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(PAUSE).await,
            outcome => return outcome,
        }
    }
}

/// Fails unless the member has applied the entry at `index`. `how` names the circumstances.
pub async fn check_applied(
    cluster: &Cluster,
    slot: usize,
    index: u64,
    how: &str,
) -> Result<(), ClusterError> {
    let reason = match cluster.health(slot).await {
        Ok(health) if health.applied >= index => return Ok(()),
        Ok(health) => format!("it has applied entry {} of {index}", health.applied),
        Err(error) => error.to_string(),
    };
    Err(cluster.members[slot].misbehaved(format!("does not catch up {how}: {reason}")))
}
