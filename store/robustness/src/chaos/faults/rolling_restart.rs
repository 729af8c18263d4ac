//! Fault: a rolling restart with SIGTERM, as in an upgrade.

use std::time::Duration;

use super::Environment;
use crate::chaos::cluster::{ClusterError, Ended, Member};

/// Timeout of an orderly shutdown.
const STOP: Duration = Duration::from_secs(30);

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    for slot in env.cluster.slots() {
        stop(&mut env.cluster.members[slot]).await?;
        env.cluster.recover().await?;
    }
    Ok("rolling restart of all members".to_owned())
}

/// Stops a member with SIGTERM, at which it must end in order.
pub(super) async fn stop(member: &mut Member) -> Result<(), ClusterError> {
    member.terminate()?;
    match member.wait_ended(STOP).await? {
        Some(Ended::Code(0)) => Ok(()),
        other => {
            Err(member.misbehaved(format!("was stopped with SIGTERM, and ended as {other:?}")))
        }
    }
}
