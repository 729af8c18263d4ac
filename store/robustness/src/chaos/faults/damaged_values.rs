//! Fault: a member's file of values goes through a power loss, and is then lost or damaged while the
//! member is down. That file is a copy, so the member must start and serve the right values.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use rand::Rng;
use rand::seq::IndexedRandom;

use super::{Environment, power_loss, rolling_restart};
use crate::chaos::clients::{Connection, Shared, ask};
use crate::chaos::cluster::ClusterError;
use crate::chaos::disk::io_error;
use crate::history::{Delete, Outcome, Put, Request};

/// The file and its index in a data directory. A start takes over the values that the index names.
const VALUE_FILE: &str = "sled/values";
const INDEX: &str = "sled/index";

/// Only a state of more than 2 MiB gets an index. These values are deleted at once, because the
/// checkers are slow with large ones, and count until the history is compacted.
const BALLAST_VALUES: usize = 3;
const BALLAST_BYTES: usize = 750_000;

/// Time for which a member writes new values before it loses power, in milliseconds.
const UP_TIME: std::ops::Range<u64> = 100..1000;

/// Less than a padded value, so that each of them is hit.
const STRIDE: usize = 300;

#[derive(Clone, Copy, Debug)]
enum Damage {
    Removed,
    Cut,
    Zeroed,
    Flipped,
}

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let slot = env.leader_or_any().await?;
    let all = [Damage::Removed, Damage::Cut, Damage::Zeroed, Damage::Flipped];
    let damage = *all.choose(&mut env.rng).expect("there are some");
    let first = env.rng.random_range(0..STRIDE);
    stop_with_index(env, slot).await?;
    env.cluster.recover().await?;
    env.hold(UP_TIME).await;
    let lost = power_loss::lose_power(env, vec![slot]).await?;
    env.cluster.recover().await?;
    stop_with_index(env, slot).await?;
    let path = env.cluster.members[slot].volume.data().join(VALUE_FILE);
    let bytes = spoil(&path, damage, first).map_err(io_error("damage", &path))?;
    env.cluster.start(slot)?;
    Ok(format!("{lost}; then its file of {bytes} bytes of values: {damage:?}"))
}

/// Stops a member so that its next start depends on the file of values.
async fn stop_with_index(env: &mut Environment, slot: usize) -> Result<(), ClusterError> {
    let member = &mut env.cluster.members[slot];
    let connection = Connection::open(&member.client_url(), &env.cluster.pki.client()).await;
    let connection =
        connection.map_err(|error| member.misbehaved(format!("takes no client: {error}")))?;
    let (client, key) = (env.shared.new_client(), "ballast".to_owned());
    let puts = (0..BALLAST_VALUES).map(|at| {
        let value = format!("{client}-{at}{}", ".".repeat(BALLAST_BYTES));
        Request::Put(Put { key: key.clone(), value, ..Put::default() })
    });
    let delete = Request::Delete(Delete { key: key.clone(), ..Delete::default() });
    let mut is_large = true;
    for request in puts.chain([delete]) {
        // A new client id each time, because the former request may still be in progress.
        let (client, place) = (env.shared.new_client(), Shared::place(slot));
        let outcome = ask(&env.shared, client, &place, &connection, &request).await;
        is_large &= matches!(outcome, Outcome::Done(_));
    }
    drop(connection);
    rolling_restart::stop(member).await?;
    if is_large && !member.volume.data().join(INDEX).exists() {
        return Err(member.misbehaved(format!("has stopped without writing {INDEX}")));
    }
    Ok(())
}

/// Damages the file from the offset `first` on. Returns the length that it had.
fn spoil(path: &Path, damage: Damage, first: usize) -> io::Result<usize> {
    let mut bytes = fs::read(path)?;
    let file = OpenOptions::new().write(true).open(path)?;
    match damage {
        Damage::Removed => fs::remove_file(path)?,
        Damage::Cut => file.set_len(first as u64)?,
        Damage::Zeroed => file.write_all_at(&vec![0; bytes.len()], 0)?,
        Damage::Flipped => {
            bytes.iter_mut().skip(first).step_by(STRIDE).for_each(|byte| *byte ^= 1);
            file.write_all_at(&bytes, 0)?;
        }
    }
    Ok(bytes.len())
}
