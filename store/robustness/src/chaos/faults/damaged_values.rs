//! Fault: a member's file of values is lost or damaged while the member is down. That file is a copy,
//! so the member must start and serve the right values all the same.

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use rand::Rng;
use rand::seq::IndexedRandom;

use super::Environment;
use crate::chaos::cluster::ClusterError;
use crate::chaos::disk::io_error;

const DOWN_TIME: std::ops::Range<u64> = 100..2000;

/// The file in a data directory.
const VALUE_FILE: &str = "sled/values";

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
    let member = &mut env.cluster.members[slot];
    member.kill()?;
    let path = member.volume.data().join(VALUE_FILE);
    let bytes = spoil(&path, damage, first).map_err(io_error("damage", &path))?;
    let name = member.name.clone();
    let held = env.hold(DOWN_TIME).await;
    env.cluster.start(slot)?;
    Ok(format!("kill -9 of {name} for {held:.1?}; its {bytes} bytes of values: {damage:?}"))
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
