//! Fault: a failing `fsync`. The written data may or may not be on disk, and another call does not
//! help.

use std::time::Duration;

use nix::errno::Errno;

use super::Environment;
use crate::chaos::cluster::ClusterError;
use crate::chaos::disk::LossMode;

/// Timeout for a writing member to notice.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(10);

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let slot = env.leader_or_any().await?;
    let name = env.cluster.names(&[slot]);
    let member = &mut env.cluster.members[slot];
    let before = member.controls.injected()?.syncs_failed;
    member.controls.fail_syncs(Errno::EIO)?;
    let ended = member.wait_ended(DETECTION_TIMEOUT).await?;
    let failed = member.controls.injected()?.syncs_failed - before;
    if failed > 0 && ended.is_none() {
        let what = format!("went on for {DETECTION_TIMEOUT:?} after {failed} failed syncs");
        return Err(member.misbehaved(what));
    }
    // Its last writes may be lost, as after a power loss.
    let lost = member.lose_power(LossMode::Some, &mut env.rng)?;
    member.controls.heal()?;
    env.cluster.start(slot)?;
    Ok(format!(
        "fsync errors at {name}: {failed}, then it ended ({ended:?}) and lost {} pages",
        lost.pages
    ))
}
