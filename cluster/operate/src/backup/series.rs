//! Backups to a repository, once or on a schedule.

use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use local::{files, output};

use super::create::{Backup, Extras};
use super::destination::room_in;
use super::{Unpacked, note};
use crate::cluster::Cluster;
use crate::encryption::Recipients;
use crate::repository::{Location, Repository, Sealing, Writer, names};

/// Longest pause after a scheduled backup has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(60);
/// With less room than this, a backup that has failed removes its chunks. Otherwise the next one uses them.
const SCARCE_BYTES: u64 = 64 << 20;

pub struct Series<'a> {
    pub cluster: &'a Cluster,
    pub extras: Extras,
    pub location: &'a Location,
    pub keep: Option<NonZeroUsize>,
    pub recipients: Option<&'a Recipients>,
}

impl Series<'_> {
    /// Makes one backup, and prunes.
    pub fn add(&self) -> anyhow::Result<()> {
        let repository = self.location.open()?;
        let (backup, line) = self.attempt(&repository)?;
        let pruned = prune(&repository, Some(line), self.keep);
        self.conclude(&backup).and(pruned)
    }

    /// Makes at most one backup in an interval, also across restarts: a burst would push out the history.
    pub fn repeat(&self, interval: Duration) -> anyhow::Result<()> {
        let data_dir = &self.cluster.local.data_dir;
        self.location.open()?;
        let mut has_waited = false;
        // The repository is opened each time, because credentials may have been renewed.
        let mut once = || {
            if !has_waited {
                self.wait_until_due(interval)?;
                has_waited = true;
            }
            let started = Instant::now();
            let repository = self.location.open()?;
            let (backup, line) = self.attempt(&repository)?;
            if let Err(error) = prune(&repository, Some(line), self.keep) {
                tracing::error!("old backups stay: {error:#}");
            }
            anyhow::Ok((self.conclude(&backup), interval.saturating_sub(started.elapsed())))
        };
        loop {
            let (outcome, pause) =
                once().unwrap_or_else(|error| (Err(error), interval.min(RETRY_PAUSE)));
            if let Err(error) = &outcome {
                tracing::error!("the backup failed, next attempt in {pause:.0?}: {error:#}");
            }
            note::attempted_then_wait(data_dir, interval, outcome.as_ref().err(), pause);
        }
    }

    fn wait_until_due(&self, interval: Duration) -> anyhow::Result<()> {
        let path = &self.cluster.local.data_dir;
        local::data_dir::require(path)?;
        let record = self.cluster.last_record().ok().flatten().unwrap_or_default();
        let pause =
            until_due(&self.location.open()?, &Writer::from_directory(path, &record)?, interval)?;
        if !pause.is_zero() {
            eprintln!(
                "the next backup is due in {}",
                base::duration::format(Duration::from_secs(pause.as_secs()))
            );
        }
        note::attempted_then_wait(path, interval, None, pause);
        Ok(())
    }

    /// Returns the backup with its line.
    fn attempt(&self, repository: &Repository) -> anyhow::Result<(Backup, u32)> {
        Backup::attempt(self.cluster, self.extras, &|backup| self.save(repository, backup))
    }

    fn conclude(&self, backup: &Backup) -> anyhow::Result<()> {
        backup.report().map(|()| note::saved(&self.cluster.local.data_dir))
    }

    fn save(&self, repository: &Repository, backup: &Backup) -> anyhow::Result<u32> {
        let room = self
            .location
            .local_path()
            .map(|path| room_in(path, &backup.manifest.data_dir))
            .transpose()?;
        let former = repository.names()?;
        match &room {
            Some(room) if former.is_empty() => backup.require_room(room)?,
            // A later backup adds only what has changed.
            Some(room) => room.require(0)?,
            None => {}
        }
        let sealing = self.recipients.map(|recipients| Sealing::new(recipients, &backup.secret()));
        repository.keep_to(sealing.as_ref())?;
        repository.claim(&backup.owner, &|stream| {
            let scratch = files::scratch()?;
            Ok(Unpacked::read(stream, scratch.path(), None)?.open()?.0)
        })?;
        let name = names::next(&repository.names()?, &output::stamp());
        let content = backup.manifest.to_string();
        let lines = repository.lines()?;
        let lineage = lines.place(
            &backup.manifest.writer,
            backup.manifest.revision,
            backup.volumes.inventory.clone(),
        );
        let write = |output: &mut dyn std::io::Write| backup.write(output, room.as_ref());
        let saved = repository.save(&name, &content, &lineage, sealing.as_ref(), &write);
        // They have taken the room that the next attempt needs.
        if saved.is_err()
            && room.as_ref().is_some_and(|room| room.require(SCARCE_BYTES).is_err())
            && let Err(error) = repository.remove_unused_chunks()
        {
            tracing::warn!("the chunks of the failed backup stay: {error:#}");
        }
        let index = saved?;
        println!("saved {name} ({} added): {content}", output::size(index.added));
        if !lines.0.is_empty() && lines.head(lineage.line).is_none() {
            eprintln!(
                "note: another copy of this cluster made the earlier backups, so this one begins line {}. --keep leaves \
                 the other lines alone; `coracle backup prune --drop-line` removes one",
                lineage.line
            );
        }
        Ok(lineage.line)
    }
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
