//! Fault: a follower finishes a snapshot of its own after it has installed a newer one. Then it leads,
//! and a new member must catch up from it, which the older snapshot would not allow.

use std::path::PathBuf;

use super::Environment;
use super::retry::{check_applied, retry};
use crate::chaos::cluster::{Cluster, ClusterError, Member};
use crate::chaos::disk::io_error;
use crate::chaos::network::Node;

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let (other, slot) = env.leader_and_follower().await?;
    let cluster = &mut env.cluster;
    let unfinished = hold_snapshot(cluster, slot).await?;
    let index = fall_behind(cluster, slot, other).await?;
    retry(async || check_applied(cluster, slot, index, "while it builds a snapshot").await).await?;
    let member = &cluster.members[slot];
    // A third snapshot would hide which of the two is the current one.
    member.controls.hold_next_snapshot()?;
    retry(async || match unfinished.exists() {
        true => Err(member.misbehaved("does not finish its snapshot")),
        false => Ok(()),
    })
    .await?;
    retry(async || lead(cluster, slot).await).await?;
    cluster.replace(other).await?;
    retry(async || {
        if !cluster.members[other].is_running()? {
            cluster.start(other)?;
        }
        check_applied(cluster, other, index, "from a leader whose snapshots overlapped").await
    })
    .await?;
    cluster.members[slot].controls.heal()?;
    let (name, joined) = (cluster.names(&[slot]), cluster.names(&[other]));
    Ok(format!("{name} installed a snapshot while it built one, and led when {joined} joined"))
}

/// Makes the member begin a snapshot, and holds the writer. Returns the unfinished file.
async fn hold_snapshot(cluster: &Cluster, slot: usize) -> Result<PathBuf, ClusterError> {
    let member = &cluster.members[slot];
    member.controls.hold_next_snapshot()?;
    let asking = retry(async || {
        let admin = cluster.admin(slot).await?;
        admin.write_ballast(0).await?;
        admin.defragment().await
    });
    tokio::select! {
        Err(error) = asking => Err(error),
        held = retry(async || held_file(member)) => held,
    }
}

fn held_file(member: &Member) -> Result<PathBuf, ClusterError> {
    let is_held = member.controls.holds_snapshot()?;
    let directory = member.volume.store().join("snap");
    let files = std::fs::read_dir(&directory).map_err(io_error("list", &directory))?;
    let mut paths = files.flatten().map(|file| file.path());
    let unfinished = paths.find(|path| path.extension().is_some_and(|suffix| suffix == "tmp"));
    unfinished.filter(|_| is_held).ok_or_else(|| member.misbehaved("begins no snapshot"))
}

/// Cuts the member off until all others have purged an entry that it lacks. Returns that entry's index.
async fn fall_behind(
    cluster: &mut Cluster,
    slot: usize,
    writer: usize,
) -> Result<u64, ClusterError> {
    let others: Vec<usize> = (0..cluster.len()).filter(|other| *other != slot).collect();
    for &other in &others {
        cluster.network.cut(Node::Member(other), slot)?;
    }
    let mut index = 0;
    // Twice, because entries that were sent before the first purge may still arrive.
    for _ in 0..2 {
        index = retry(async || cluster.admin(writer).await?.write_ballast(0).await).await?;
        for &other in &others {
            retry(async || cluster.admin(other).await?.defragment().await).await?;
        }
    }
    cluster.network.heal()?;
    Ok(index)
}

async fn lead(cluster: &Cluster, slot: usize) -> Result<(), ClusterError> {
    let leader = cluster.leader().await?;
    if leader == slot {
        return Ok(());
    }
    let id = cluster.health(slot).await?.member_id;
    cluster.admin(leader).await?.move_leader(id).await
}
