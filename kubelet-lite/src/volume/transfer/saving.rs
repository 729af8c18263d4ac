//! The saving of volumes as of one instant. All calls block.
//!
//! ```text
//! pods run      │ paused                      │ pods run
//! first passes  │ last pass, and its check    │ the stream, as slowly as its reader likes
//! ```

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::copy::{Heartbeat, VolumeCopy, can_clone};
use super::stream::{COPIED, WAIT, end_volume, finish};
use super::{Archive, Consistency, Content, Directory, Room, VOLUME};
use crate::kubelet::NodeHandle;
use crate::pause::{MAX_PAUSE, Pause, Writers};
use crate::runtime::host::disk;

/// A pass that takes longer is followed by another before the pause, which tells how long that will be.
const QUICK_PASS: Duration = Duration::from_secs(1);
/// Pods are not paused after a longer pass, since the pause would probably reach its limit for nothing.
const LONGEST_PASS: Duration = Duration::from_secs(20);
/// Passes before the pause, and within it.
const MAX_PASSES: usize = 3;
/// Time between two signs of life in the stream.
const WAIT_INTERVAL: Duration = Duration::from_secs(5);
/// Time in which the size of a volume is counted. The room is checked during the copy too.
const MEASURE_TIME: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Method {
    /// Volumes that no pod can write to are read where they lie.
    CopyIfInUse,
    Copy,
    /// Pods are not paused, so the files are of no single instant.
    Read,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Measurement {
    pub content: Content,
    pub bytes: u64,
    /// The reason for which it cannot be saved as of one instant, as far as that shows beforehand.
    pub obstacle: Option<String>,
}

/// The bytes of a tree on its disk, or fewer if counting them takes too long.
pub fn measure_bytes(path: &Path) -> u64 {
    let begun = Instant::now();
    let mut sum = 0;
    disk::count(path, |bytes| {
        sum += bytes;
        if begun.elapsed() < MEASURE_TIME { Ok(()) } else { Err(io::ErrorKind::TimedOut.into()) }
    });
    sum
}

pub(crate) fn measure(node: &NodeHandle, directory: &Directory) -> io::Result<Measurement> {
    let content = directory.content()?;
    if content == Content::Missing {
        return Ok(Measurement { content, bytes: 0, obstacle: None });
    }
    let data = data_of(node, directory)?;
    let bytes = measure_bytes(&data);
    let checked = Writers::find(node, &[data]).and_then(|writers| {
        if writers.is_empty() { Ok(()) } else { find_room(node, directory, bytes).map(drop) }
    });
    Ok(Measurement { content, bytes, obstacle: checked.err().map(|error| error.to_string()) })
}

/// Writes the stream of volumes that are all of the same instant.
pub(crate) fn save(
    node: &NodeHandle,
    directories: &[Directory],
    method: Method,
    output: &mut dyn Write,
) -> io::Result<()> {
    let mut archive = Archive::new(output);
    let outcome = add_volumes(node, directories, method, &mut archive);
    finish(archive, outcome)
}

fn add_volumes(
    node: &NodeHandle,
    directories: &[Directory],
    method: Method,
    archive: &mut Archive<'_>,
) -> io::Result<()> {
    let paths = directories.iter().map(|directory| data_of(node, directory));
    let paths = paths.collect::<io::Result<Vec<PathBuf>>>()?;
    if method == Method::Read
        || method == Method::CopyIfInUse && Writers::find(node, &paths)?.is_empty()
    {
        archive.add_text(COPIED, "")?;
        return paths.iter().try_for_each(|path| {
            let consistency = archive.add_idle(path, Path::new(VOLUME))?;
            end_volume(archive, consistency)
        });
    }
    let mut last_sign = Instant::now();
    let mut heartbeat = || {
        if last_sign.elapsed() >= WAIT_INTERVAL {
            last_sign = Instant::now();
            archive.add_text(WAIT, "")?;
        }
        Ok(())
    };
    let mut copies = Vec::new();
    for (directory, path) in directories.iter().zip(&paths) {
        heartbeat()?;
        copies.push(VolumeCopy::new(path, find_room(node, directory, measure_bytes(path))?)?);
    }
    approach(node, &paths, &mut copies, &mut heartbeat)?;
    let consistency = catch_up(Pause::begin(node, &paths, &mut heartbeat)?, &mut copies)?;
    archive.add_text(COPIED, "")?;
    copies.into_iter().try_for_each(|copy| {
        copy.write(archive)?;
        end_volume(archive, consistency)
    })
}

/// The passes while the pods run.
fn approach(
    node: &NodeHandle,
    paths: &[PathBuf],
    copies: &mut [VolumeCopy],
    heartbeat: &mut Heartbeat<'_>,
) -> io::Result<()> {
    let mut limit = QUICK_PASS;
    for _ in 0..MAX_PASSES {
        let begun = Instant::now();
        let mapped = Writers::find(node, paths)?.mapped_files();
        copies.iter_mut().try_for_each(|copy| copy.update(&mapped, heartbeat))?;
        if begun.elapsed() <= limit {
            return Ok(());
        }
        limit = LONGEST_PASS;
    }
    Err(too_slow())
}

/// The passes while the pods are paused. Nothing here waits for the stream's reader.
fn catch_up(pause: Pause, copies: &mut [VolumeCopy]) -> io::Result<Consistency> {
    let mut heartbeat = || if pause.is_over_limit() { Err(too_slow()) } else { Ok(()) };
    let mapped = pause.mapped_files();
    // A pod may start meanwhile, one on another node may share the disk, and the kernel may complete a write.
    for _ in 0..MAX_PASSES {
        copies.iter_mut().try_for_each(|copy| copy.update(&mapped, &mut heartbeat))?;
        let mut is_current = true;
        for copy in copies.iter() {
            is_current &= copy.is_current(&mut heartbeat)?;
        }
        if is_current {
            return heartbeat().map(|()| Consistency::OneInstant);
        }
    }
    Ok(Consistency::Changed)
}

fn too_slow() -> io::Error {
    io::Error::other(format!(
        "the files in use are too large to compare within a pause of {} s; a disk with XFS or Btrfs clones them instead",
        MAX_PAUSE.as_secs()
    ))
}

/// The real path of a volume's files.
fn data_of(node: &NodeHandle, directory: &Directory) -> io::Result<PathBuf> {
    let data = directory.existing_data()?.canonicalize()?;
    if node.layout.root().canonicalize().is_ok_and(|root| root.starts_with(&data)) {
        return Err(io::Error::other(format!("{} holds the node's own files", data.display())));
    }
    Ok(data)
}

/// The place for a copy: the volume's own disk, where it may be a clone, or else that of the node or of temporary files.
fn find_room(node: &NodeHandle, directory: &Directory, bytes: u64) -> io::Result<Room> {
    let data = directory.existing_data()?;
    let check = |place: &Path| {
        let room = Room::on_node(place, &node.eviction);
        room.require(if can_clone(&data, place)? { 0 } else { bytes }).map(|()| room)
    };
    let temporary = std::env::var_os("TMPDIR").map_or_else(|| "/var/tmp".into(), PathBuf::from);
    let others = [node.layout.root(), temporary.as_path()];
    check(directory.parent()).or_else(|error| {
        let room = others.into_iter().find_map(|place| check(place).ok());
        room.ok_or_else(|| {
            io::Error::new(error.kind(), format!("its node cannot copy it: {error}"))
        })
    })
}
