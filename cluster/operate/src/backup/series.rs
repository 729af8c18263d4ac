//! Backups to a repository, once or on a schedule.

use std::num::NonZeroUsize;
use std::path::Path;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use local::{files, output};

use super::create::Backup;
use super::{Unpacked, note};
use crate::encryption::Recipients;
use crate::repository::{Location, Repository, Sealing, Writer, names};

/// Longest pause after a scheduled backup has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(60);

/// Returns the backup's line.
pub fn save(
    repository: &Repository,
    backup: &Backup,
    recipients: Option<&Recipients>,
) -> anyhow::Result<u32> {
    let sealing = recipients.map(|recipients| Sealing::new(recipients, &backup.secret()));
    repository.keep_to(sealing.as_ref())?;
    repository.claim(&backup.owner, &|stream| {
        let scratch = files::scratch()?;
        Ok(Unpacked::read(stream, scratch.path(), None)?.open()?.0)
    })?;
    let (name, content) =
        (names::next(&repository.names()?, &output::stamp()), backup.manifest.to_string());
    let lines = repository.lines()?;
    let lineage = lines.place(&backup.manifest.writer, backup.manifest.revision);
    let write = |output: &mut dyn std::io::Write| backup.write(output);
    let index = repository.save(&name, &content, &lineage, sealing.as_ref(), &write)?;
    println!("saved {name} ({} added): {content}", output::size(index.added));
    backup.note_omitted_volumes();
    if !lines.0.is_empty() && lines.head(lineage.line).is_none() {
        eprintln!(
            "note: another copy of this cluster made the earlier backups, so this one begins line {}. --keep leaves \
             the other lines alone; `coracle backup prune --drop-line` removes one",
            lineage.line
        );
    }
    Ok(lineage.line)
}

/// Prunes one line, or else each.
pub fn prune(
    repository: &Repository,
    line: Option<u32>,
    keep: Option<NonZeroUsize>,
) -> anyhow::Result<()> {
    let Some(keep) = keep else { return Ok(()) };
    repository.prune(line, keep).map(|names| report_removed(&names))
}

pub fn report_removed(names: &[String]) {
    names.iter().for_each(|name| println!("removed {name}"));
}

/// The backups of a copy must not put off those of its original.
fn until_due(
    repository: &Repository,
    writer: &Writer,
    interval: Duration,
) -> anyhow::Result<Duration> {
    let lines = repository.lines()?;
    let own = lines.scheduled_line(writer).into_iter().flat_map(|line| lines.backups(line));
    let own: Vec<String> = own.map(|backup| backup.name.clone()).collect();
    Ok(names::until_due(&own, Timestamp::now(), interval))
}

/// Makes at most one backup in an interval, also across restarts: a burst would push out the history.
pub fn repeat(
    data_dir: &Path,
    location: &Location,
    interval: Duration,
    keep: Option<NonZeroUsize>,
    recipients: Option<&Recipients>,
    writer: &dyn Fn() -> anyhow::Result<Writer>,
    begin: &dyn Fn() -> anyhow::Result<Backup>,
) -> anyhow::Result<()> {
    location.open()?;
    let mut has_waited = false;
    // The repository is opened each time, because credentials may have been renewed.
    let mut once = || {
        if !has_waited {
            let pause = until_due(&location.open()?, &writer()?, interval)?;
            if !pause.is_zero() {
                eprintln!(
                    "the next backup is due in {}",
                    base::duration::format(Duration::from_secs(pause.as_secs()))
                );
            }
            note::attempted_then_wait(data_dir, interval, None, pause);
            has_waited = true;
        }
        let (started, repository) = (Instant::now(), location.open()?);
        let line = save(&repository, &begin()?, recipients)?;
        note::saved(data_dir);
        if let Err(error) = prune(&repository, Some(line), keep) {
            tracing::error!("old backups stay: {error:#}");
        }
        anyhow::Ok(interval.saturating_sub(started.elapsed()))
    };
    loop {
        let outcome = once();
        let pause = outcome.as_ref().copied().unwrap_or_else(|error| {
            let pause = interval.min(RETRY_PAUSE);
            tracing::error!("the backup failed, next attempt in {pause:?}: {error:#}");
            pause
        });
        note::attempted_then_wait(data_dir, interval, outcome.as_ref().err(), pause);
    }
}
