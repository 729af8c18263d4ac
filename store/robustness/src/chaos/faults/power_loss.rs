//! Fault: power loss, which drops a random part of the unsynced data.

use super::Environment;
use crate::chaos::cluster::ClusterError;
use crate::chaos::disk::LossMode;
use rand::RngExt;

const DOWN_TIME: std::ops::Range<u64> = 100..3000;

pub async fn one(env: &mut Environment) -> Result<String, ClusterError> {
    let slot = env.leader_or_any().await?;
    lose_power(env, vec![slot]).await
}

pub async fn all(env: &mut Environment) -> Result<String, ClusterError> {
    let slots = env.cluster.slots();
    lose_power(env, slots).await
}

pub(super) async fn lose_power(
    env: &mut Environment,
    slots: Vec<usize>,
) -> Result<String, ClusterError> {
    // All are killed before the first disk is changed.
    for slot in &slots {
        env.cluster.members[*slot].kill()?;
    }
    let loss_mode = if env.rng.random() { LossMode::All } else { LossMode::Some };
    let mut told = Vec::new();
    for slot in &slots {
        let member = &mut env.cluster.members[*slot];
        let lost = member.lose_power(loss_mode, &mut env.rng)?;
        told.push(format!(
            "{} lost {} of {} pages, {} growths and {} of {} names",
            member.name,
            lost.pages,
            lost.pages + lost.pages_kept,
            lost.growths,
            lost.names,
            lost.names + lost.names_kept,
        ));
    }
    let held = env.hold(DOWN_TIME).await;
    for slot in &slots {
        env.cluster.start(*slot)?;
    }
    Ok(format!("power lost for {held:.1?}: {}", told.join("; ")))
}
