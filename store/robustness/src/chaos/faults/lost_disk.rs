//! Faults: a member starts with an empty disk, or with a directory of another history.

use std::time::{Duration, Instant};

use super::Environment;
use super::retry::retry;
use crate::chaos::cluster::{ClusterError, Ended};

/// Time for several elections, in milliseconds.
const ELECTIONS: std::ops::Range<u64> = 5000..7000;
/// Time within which a member must notice that it does not belong, on a busy machine.
const REFUSAL: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(200);

/// A minority misses writes. Then the others die, and one of them returns empty: together with the minority it
/// would be a quorum without those writes.
pub async fn empty(env: &mut Environment) -> Result<String, ClusterError> {
    let (leader, lost) = env.leader_and_follower().await?;
    let others = env.cluster.slots().into_iter().filter(|slot| ![leader, lost].contains(slot));
    let behind: Vec<usize> = others.take(env.tolerated()).collect();
    for slot in &behind {
        env.cluster.members[*slot].kill()?;
    }
    env.hold(1000..2000).await;
    for slot in env.cluster.slots() {
        env.cluster.members[slot].kill()?;
    }
    env.cluster.members[lost].wipe()?;
    for slot in &behind {
        env.cluster.start(*slot)?;
    }
    env.hold(1000..1500).await;
    env.cluster.members[lost].joins = true;
    env.cluster.start(lost)?;
    env.hold(ELECTIONS).await;
    let (lost, behind) = (env.cluster.names(&[lost]), env.cluster.names(&behind));
    Ok(format!("{lost} lost its disk, and was alone with {behind}, which had missed writes"))
}

/// A member boots with its directory from an earlier cluster with the same flags, and must end. If all its peers have
/// been replaced, the cluster passes for its own, and it must set the directory aside instead.
pub async fn old_directory(env: &mut Environment) -> Result<String, ClusterError> {
    let slot = env.leader_or_any().await?;
    env.cluster.members[slot].put_back_former_directory()?;
    env.cluster.start(slot)?;
    let member = &mut env.cluster.members[slot];
    let deadline = Instant::now() + REFUSAL;
    let mut ended = None;
    while ended.is_none() && Instant::now() < deadline {
        if !store::set_aside::list(&member.volume.store()).is_empty() {
            return Ok(format!(
                "{} has set aside its directory from an earlier cluster",
                member.name
            ));
        }
        ended = member.wait_ended(POLL).await?;
    }
    match ended {
        Some(Ended::Code(1)) => {}
        other => {
            return Err(member.misbehaved(format!("has another history, and ended as {other:?}")));
        }
    }
    member.wipe()?;
    member.joins = true;
    Ok(format!("{} was refused with its directory from an earlier cluster", member.name))
}

/// Runs an earlier cluster, and keeps its directories for [`old_directory`]. Leaves all disks empty.
pub async fn run_former_cluster(env: &mut Environment) -> Result<(), ClusterError> {
    env.cluster.recover().await?;
    // Any cluster of some age has had elections and restarts.
    for slot in env.cluster.slots() {
        super::rolling_restart::stop(&mut env.cluster.members[slot]).await?;
        env.cluster.recover().await?;
        retry(async || env.cluster.admin(slot).await?.write_ballast(100).await).await?;
    }
    env.cluster.members.iter_mut().try_for_each(|member| member.kill())?;
    env.cluster.members.iter_mut().try_for_each(|member| member.keep_former_directory())
}
