//! The note of the last backup in the data directory, from which `coracle status` knows of it.

use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use local::data_dir::{self, Entry};
use local::files;
use local::health::Backups;

/// Root may back up a user's cluster, which has to read the note.
const READABLE: u32 = 0o644;
/// Time between two looks at a stopped cluster.
const POLL: Duration = Duration::from_secs(5);

pub fn saved(data_dir: &Path) {
    update(data_dir, &|note| note.last = Some(Timestamp::now().as_second()));
}

/// Notes the outcome of an attempt of `--every`, and returns after `pause`. A stopped cluster gets the note once it
/// starts, because its former note would stand for a whole interval.
pub fn attempted_then_wait(
    data_dir: &Path,
    interval: Duration,
    failure: Option<&anyhow::Error>,
    pause: Duration,
) {
    let start = Instant::now();
    let left = || pause.saturating_sub(start.elapsed());
    while data_dir::running(data_dir).is_none() && !left().is_zero() {
        sleep(left().min(POLL));
    }
    update(data_dir, &|note| {
        note.every_seconds = Some(interval.as_secs());
        note.failure = failure.map(|error| format!("{error:#}"));
    });
    sleep(left());
}

/// The directory of a stopped cluster stays as it is. A full disk must not fail the backup that rescues its data.
fn update(data_dir: &Path, change: &dyn Fn(&mut Backups)) {
    if data_dir::running(data_dir).is_none() {
        return;
    }
    let path = Entry::LastBackup.at(data_dir);
    let mut note: Backups = files::read_json(&path).unwrap_or_default();
    change(&mut note);
    let written =
        files::replace(&path, READABLE, &mut |file| Ok(serde_json::to_writer(file, &note)?));
    if let Err(error) = written {
        tracing::warn!("`coracle status` will not know of this backup: {error:#}");
    }
}
