//! Backups to a repository, once or on a schedule.

use std::num::NonZeroUsize;
use std::thread::sleep;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use local::{files, output};

use super::Unpacked;
use super::create::Backup;
use crate::encryption::Recipients;
use crate::repository::{Location, Repository, Sealing, names};

/// Longest pause after a scheduled backup has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(60);

pub fn save(
    repository: &Repository,
    backup: &Backup,
    recipients: Option<&Recipients>,
) -> anyhow::Result<()> {
    let sealing = recipients.map(|recipients| Sealing::new(recipients, &backup.secret()));
    repository.keep_to(sealing.as_ref())?;
    repository.claim(&backup.owner, &|stream| {
        let scratch = files::scratch()?;
        Ok(Unpacked::read(stream, scratch.path(), None)?.open()?.0)
    })?;
    let (name, content) =
        (names::next(&repository.names()?, &output::stamp()), backup.manifest.to_string());
    let index =
        repository.save(&name, &content, sealing.as_ref(), &|output| backup.write(output))?;
    println!("saved {name} ({} added): {content}", output::size(index.added));
    Ok(())
}

pub fn prune(repository: &Repository, keep: Option<NonZeroUsize>) -> anyhow::Result<()> {
    for name in keep.map(|keep| repository.prune(keep)).transpose()?.unwrap_or_default() {
        println!("removed {name}");
    }
    Ok(())
}

/// Makes at most one backup in an interval, also across restarts: a burst would push out the history.
pub fn repeat(
    location: &Location,
    interval: Duration,
    keep: Option<NonZeroUsize>,
    recipients: Option<&Recipients>,
    begin: &dyn Fn() -> anyhow::Result<Backup>,
) -> anyhow::Result<()> {
    location.open()?;
    let mut has_waited = false;
    // The repository is opened each time, because credentials may have been renewed.
    let mut once = || {
        if !has_waited {
            let pause = names::until_due(&location.open()?.names()?, Timestamp::now(), interval);
            if !pause.is_zero() {
                eprintln!(
                    "the next backup is due in {}",
                    base::duration::format(Duration::from_secs(pause.as_secs()))
                );
            }
            sleep(pause);
            has_waited = true;
        }
        let (started, repository) = (Instant::now(), location.open()?);
        save(&repository, &begin()?, recipients)?;
        if let Err(error) = prune(&repository, keep) {
            tracing::error!("old backups stay: {error:#}");
        }
        anyhow::Ok(interval.saturating_sub(started.elapsed()))
    };
    loop {
        sleep(once().unwrap_or_else(|error| {
            let pause = interval.min(RETRY_PAUSE);
            tracing::error!("the backup failed, next attempt in {pause:?}: {error:#}");
            pause
        }));
    }
}
