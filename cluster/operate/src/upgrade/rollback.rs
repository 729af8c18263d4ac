//! A host's checks before `rollback --data` and `rollback --undo`, and the exchanges of its store.

use std::path::Path;

use anyhow::{Context, ensure};
use local::command_line::CommandLine;
use local::{data_dir, files, process};
use resources::resource::age::human_duration;
use serde::Deserialize;
use settings::Record;

use super::losses;
use super::report::{Report, Saved};
use crate::restore::{Cause, Replacement, Staging, Undo};

/// Opens the snapshot with the previous binary, and with the keys that the server has now.
pub fn check_snapshot(path: &Path) -> anyhow::Result<()> {
    let saved = Saved::of(path);
    let mut status = process::coracle(&saved.binary, &["ctl", "snapshot", "status"]);
    process::output(status.arg(&saved.snapshot))?;
    Replacement::open(&saved.snapshot, &next_settings(path)?, path).map(drop)
}

/// The settings with which the rollback starts the server: those of its process, or else those noted last.
pub fn next_settings(path: &Path) -> anyhow::Result<Record> {
    #[derive(Deserialize)]
    struct Noted {
        arguments: CommandLine,
    }
    if let Some(record) = Record::of_directory(path)? {
        return Ok(record);
    }
    let noted: Noted = files::read_json(&Saved::of(path).instance)?;
    Record::unresolved(&noted.arguments.0, path)
}

pub fn show_losses(path: &Path) -> anyhow::Result<()> {
    let saved = Saved::of(path);
    let report: Report = files::read_json(&saved.report)?;
    let taken = jiff::Timestamp::from_millisecond(report.time)?;
    let age = human_duration((jiff::Timestamp::now().as_second() - taken.as_second()).max(0));
    println!("the store goes back to its snapshot of {taken:.0}, which is {age} old");
    match losses::since(&saved.snapshot, path) {
        Ok(lines) => lines.iter().for_each(|line| println!("  {line}")),
        // A store that does not open is a reason for the rollback.
        Err(error) => println!("  all later changes will be lost, and cannot be listed: {error:#}"),
    }
    Ok(())
}

pub fn restore_store(path: &Path) -> anyhow::Result<()> {
    let staging = Staging::begin(path)?;
    let saved = Saved::of(path);
    staging.create_store(&saved.snapshot, &saved.binary)?;
    commit(staging, &saved)
}

pub fn drop_store(path: &Path) -> anyhow::Result<()> {
    let staging = Staging::begin(path)?;
    // It names the servers to join.
    files::copy(&path.join(data_dir::SERVER), &staging.entry(data_dir::SERVER), files::PRIVATE)?;
    commit(staging, &Saved::of(path))
}

fn commit(staging: Staging, saved: &Saved) -> anyhow::Result<()> {
    files::copy(&saved.format, &staging.entry(data_dir::FORMAT), files::PRIVATE)?;
    staging.commit_as(Cause::Rollback)
}

/// The rollback to take back. `None` if that has been done, as by a command that failed on another host.
pub fn pending_undo(path: &Path) -> anyhow::Result<Option<Undo<'_>>> {
    let undo = Undo::find(path, None).context("there is no `rollback --data` to undo")?;
    ensure!(
        undo.cause() != Cause::Restore,
        "the store was last replaced by a restore, or by Coracle 0.1.0; see `coracle restore --undo`"
    );
    Ok((undo.cause() == Cause::Rollback || undo.is_interrupted()).then_some(undo))
}
