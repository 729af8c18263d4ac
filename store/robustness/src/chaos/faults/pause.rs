//! Fault: SIGSTOP, which pauses a member without its notice.

use super::Environment;
use crate::chaos::cluster::ClusterError;

/// Milliseconds: from shorter than an election to several of them.
const PAUSE: std::ops::Range<u64> = 300..7000;

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let slot = env.leader_or_any().await?;
    let name = env.cluster.names(&[slot]);
    env.cluster.members[slot].pause()?;
    let held = env.hold(PAUSE).await;
    env.cluster.members[slot].resume()?;
    Ok(format!("SIGSTOP of {name} for {held:.1?}"))
}
