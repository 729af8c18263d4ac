//! Fault: a rolling restart with SIGTERM, as in an upgrade.

use std::time::Duration;

use super::Environment;
use crate::chaos::cluster::{ClusterError, Ended};

/// Timeout of an orderly shutdown.
const STOP: Duration = Duration::from_secs(30);

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    for slot in env.cluster.slots() {
        let member = &mut env.cluster.members[slot];
        member.terminate()?;
        match member.wait_ended(STOP).await? {
            Some(Ended::Code(0)) => {}
            other => {
                return Err(
                    member.misbehaved(format!("was stopped with SIGTERM, and ended as {other:?}"))
                );
            }
        }
        env.cluster.recover().await?;
    }
    Ok("rolling restart of all members".to_owned())
}
