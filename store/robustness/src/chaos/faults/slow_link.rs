//! Fault: a member that is behind has a link of 4 Mbit/s. It must catch up with at most twice the bytes
//! that it lacks.

use super::Environment;
use super::retry::{check_applied, retry};
use crate::chaos::cluster::ClusterError;

/// Several appends of the largest size, beside which the clients' traffic is small.
const ENTRIES: usize = 16;
const ENTRY_BYTES: usize = 256 << 10;

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let (leader, slot) = env.leader_and_follower().await?;
    let cluster = &mut env.cluster;
    cluster.members[slot].kill()?;
    let admin = retry(async || cluster.admin(leader).await).await?;
    let (mut lacked, mut index) = (0, 0);
    for _ in 0..ENTRIES {
        index = retry(async || {
            // A write that fails may be in the log too.
            lacked += ENTRY_BYTES;
            admin.write_ballast(ENTRY_BYTES).await
        })
        .await?;
    }
    cluster.network.narrow(slot)?;
    cluster.start(slot)?;
    let (sent, has_caught_up) = retry(async || {
        // Counted first: the member was still behind after these bytes.
        let sent = cluster.network.received(slot)?;
        match check_applied(cluster, slot, index, "at 4 Mbit/s").await {
            Err(error) if sent <= 2 * lacked => Err(error),
            checked => Ok((sent, checked.is_ok())),
        }
    })
    .await?;
    cluster.network.heal()?;
    let member = &cluster.members[slot];
    let what = format!("lacked {} KiB and was sent {} KiB at 4 Mbit/s", lacked >> 10, sent >> 10);
    if !has_caught_up {
        return Err(member.misbehaved(format!("{what}, but is still behind")));
    }
    Ok(format!("{} {what}", member.name))
}
