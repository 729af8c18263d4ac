//! Fault: a member's file of values goes through a power loss, and is then lost or damaged while the
//! member is down. That file is a copy, so the member must start and serve the right values.

use rand::seq::IndexedRandom;

use super::{Environment, power_loss, rolling_restart};
use crate::chaos::cluster::{ClusterError, Member};
use crate::chaos::disk::io_error;
use crate::damage::{Damage, VALUE_FILE};

/// The database in a data directory. A start takes over the values that it names.
const INDEX: &str = "sled/index";

/// Time for which a member writes new values before it loses power, in milliseconds.
const UP_TIME: std::ops::Range<u64> = 100..1000;

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let slot = env.leader_or_any().await?;
    let all = [None, Some(Damage::Cut), Some(Damage::Zeroed), Some(Damage::Flipped)];
    let damage = *all.choose(&mut env.rng).expect("there are some");
    stop_with_index(&mut env.cluster.members[slot]).await?;
    env.cluster.recover().await?;
    env.hold(UP_TIME).await;
    let lost = power_loss::lose_power(env, vec![slot]).await?;
    env.cluster.recover().await?;
    stop_with_index(&mut env.cluster.members[slot]).await?;
    let data = env.cluster.members[slot].volume.store();
    let what = match damage {
        Some(damage) => damage.inflict(&data, &mut env.random()),
        None => std::fs::remove_file(data.join(VALUE_FILE)).map(|()| "no file of values".into()),
    };
    let what = what.map_err(io_error("damage", &data))?;
    env.cluster.start(slot)?;
    Ok(format!("{lost}; then it starts with {what}"))
}

/// Stops a member so that its next start depends on the file of values.
async fn stop_with_index(member: &mut Member) -> Result<(), ClusterError> {
    rolling_restart::stop(member).await?;
    if !member.volume.store().join(INDEX).exists() {
        return Err(member.misbehaved(format!("has stopped without writing {INDEX}")));
    }
    Ok(())
}
