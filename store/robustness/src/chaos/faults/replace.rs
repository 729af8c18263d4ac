//! Fault: the permanent loss of a member, which is replaced by a new one.

use super::Environment;
use crate::chaos::cluster::ClusterError;

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let slot = env.leader_or_any().await?;
    let former = env.cluster.names(&[slot]);
    env.cluster.replace(slot).await?;
    Ok(format!("{former} was replaced by {}", env.cluster.names(&[slot])))
}
