//! The steps that run on a host. Each can be repeated.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail};
use local::files::{self, EXECUTABLE, PRIVATE};
use local::kubernetes::Api;
use local::service::unit::Service;
use local::{data_dir, process};
use serde::{Deserialize, Serialize};
use store::snapshot::SnapshotFormat;

use super::peers::Peers;
use super::plain_unit::PlainUnit;
use super::report::{Report, Role, Saved, running_process};
use super::{drain, newer_flags, rollback};
use crate::backup;
use crate::install::renewal;
use crate::instance::Instance;

#[derive(Debug, PartialEq, Eq, Deserialize, Serialize)]
pub enum Step {
    Report,
    ReportForRollback,
    ReportWithPeers,
    Save,
    Drain { node: String, seconds: u64 },
    Switch,
    Uncordon { node: String },
    Stop,
    RestoreStore,
    DropStore,
    Revert,
    CheckSnapshot,
    ShowLosses,
    CheckReplaced,
    PutBackStore,
    ResumeServer,
}

impl std::fmt::Display for Step {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Report | Self::ReportForRollback | Self::ReportWithPeers => {
                write!(f, "inspect the host")
            }
            Self::Save => write!(f, "save a rollback point"),
            Self::Drain { node, .. } => write!(f, "drain node {node}"),
            Self::Switch => write!(f, "restart with the new binary"),
            Self::Uncordon { node } => write!(f, "uncordon node {node}"),
            Self::Stop => write!(f, "stop"),
            Self::RestoreStore => write!(f, "restore the store from before the upgrade"),
            Self::DropStore => write!(f, "set the store aside, to join again"),
            Self::Revert => write!(f, "restart with the previous binary"),
            Self::CheckSnapshot => write!(f, "open the snapshot from before the upgrade"),
            Self::ShowLosses => write!(f, "list the changes since the upgrade"),
            Self::CheckReplaced => write!(f, "open the store from before the rollback"),
            Self::PutBackStore => write!(f, "put back the store from before the rollback"),
            Self::ResumeServer => write!(f, "start with the new binary"),
        }
    }
}

impl Step {
    /// `binary` is the new release, `path` the data directory.
    pub fn perform(&self, binary: &Path, path: &Path) -> anyhow::Result<()> {
        data_dir::require(path)?;
        let lock = files::open(path)?;
        lock.try_lock().context("another upgrade is in progress on this host")?;
        let print = |report: Report| Ok(serde_json::to_writer(std::io::stdout(), &report)?);
        match self {
            Self::Report => print(Report::current(path)?),
            Self::ReportForRollback => print(Report::for_rollback(path)?),
            Self::ReportWithPeers => {
                let report = Report::for_rollback(path)?;
                print(Report { peers: Peers::read(path)?, ..report })
            }
            Self::Save => save(path),
            Self::Drain { node, seconds } => {
                drain::drain(&Api::of_server(path)?, node, Duration::from_secs(*seconds))
            }
            Self::Switch | Self::ResumeServer => {
                let mut instance = instance(path)?;
                switch(&mut instance, binary)?;
                // The host is upgraded, and its old unit works.
                if let Err(error) = renew_unit(&instance, binary) {
                    println!("note: the service's unit is not renewed: {error:#}");
                }
                note_outdated_unit(path);
                Ok(())
            }
            Self::Uncordon { node } => drain::uncordon(&Api::of_server(path)?, node),
            Self::Stop => instance(path)?.stop(),
            Self::CheckSnapshot => rollback::check_snapshot(path),
            Self::ShowLosses => rollback::show_losses(path),
            Self::RestoreStore => rollback::restore_store(path),
            Self::DropStore => rollback::drop_store(path),
            Self::CheckReplaced => rollback::pending_undo(path)?.map_or(Ok(()), |it| it.check()),
            Self::PutBackStore => rollback::pending_undo(path)?.map_or(Ok(()), |it| it.perform()),
            Self::Revert => revert(&mut instance(path)?),
        }
    }
}

/// The running process, which is noted for a later step; or the one noted last.
fn instance(path: &Path) -> anyhow::Result<Instance> {
    let file = Saved::of(path).instance;
    let Some(pid) = process::find(path)? else { return files::read_json(&file) };
    let instance = Instance::of_process(pid, path)?;
    instance.save(&file)?;
    Ok(instance)
}

/// The way back of an earlier upgrade stays until this one is complete.
fn save(path: &Path) -> anyhow::Result<()> {
    let (report, next) = (Report::current(path)?, Saved::at(data_dir::Entry::NextUpgrade.at(path)));
    files::remove(&next.directory)?;
    files::private_directory(&next.directory)?;
    if report.role != Role::Agent {
        // The one format that all releases read.
        backup::snapshot::save(path, &next.snapshot, SnapshotFormat::Etcd)?;
    }
    files::copy(&process::binary_of(running_process(path)?), &next.binary, EXECUTABLE)?;
    files::copy(&path.join(data_dir::FORMAT), &next.format, PRIVATE)?;
    files::write(&next.report, PRIVATE, &serde_json::to_vec(&report)?)?;
    let saved = Saved::of(path).directory;
    files::remove(&saved)?;
    files::rename(&next.directory, &saved)?;
    instance(path).map(drop)
}

fn switch(instance: &mut Instance, binary: &Path) -> anyhow::Result<()> {
    // Before the stop: it may fail, and would lengthen the gap.
    files::copy(binary, &instance.binary, EXECUTABLE)?;
    instance.stop()?;
    let Err(error) = instance.start() else { return Ok(()) };
    match revert(instance) {
        Ok(()) => bail!("{error:#}\nthe previous binary runs again"),
        Err(also) => bail!(
            "{error:#}\nthe previous binary fails too; see `coracle upgrade rollback --data`: {also:#}"
        ),
    }
}

/// After the restart, so that a failed one leaves the unit alone. Only this binary is known to notify systemd.
fn renew_unit(instance: &Instance, binary: &Path) -> anyhow::Result<()> {
    if let Some(service) = instance.service()
        && files::is_same(binary, &process::own_binary())
        && renewal::renew(&service, &instance.data_dir, &Saved::of(&instance.data_dir).unit)?
    {
        service.unit.manager.call(&["daemon-reload"])?;
        println!("renewed {}", service.unit_file().display());
    }
    Ok(())
}

fn restore_unit(instance: &Instance) -> anyhow::Result<()> {
    let saved = Saved::of(&instance.data_dir).unit;
    let Some(service) = instance.service().filter(|_| saved.exists()) else { return Ok(()) };
    if !renewal::undo(&service, &instance.data_dir, &saved)? {
        let (file, install) = (service.unit_file(), service.command("install"));
        println!(
            "note: {} has changed since the upgrade, and systemd may wait in vain for the previous release to \
             be ready; run that release's `{install}` with the flags of its ExecStart",
            file.display()
        );
    }
    Ok(())
}

fn note_outdated_unit(path: &Path) {
    let Some(service) = Service::of_directory(path) else { return };
    if let Some(lack) = service.lack() {
        let install = service.command("install");
        println!("note: {lack}; `{install}` with the flags of its ExecStart renews it");
    }
}

fn revert(instance: &mut Instance) -> anyhow::Result<()> {
    restore_unit(instance)?;
    if let Some(service) = instance.service() {
        PlainUnit::plan(&instance.data_dir)?.iter().try_for_each(PlainUnit::write)?;
        // Also without a change, since an interrupted rollback may have written the unit.
        service.unit.manager.call(&["daemon-reload"])?;
    }
    files::copy(&Saved::of(&instance.data_dir).binary, &instance.binary, EXECUTABLE)?;
    // A unit has its own command, so a fault in these arguments must not keep it down.
    if !instance.has_unit() {
        newer_flags::remove(&mut instance.arguments, &instance.data_dir)?;
    }
    instance.stop()?;
    data_dir::start_any_release(&instance.data_dir, || instance.start())
}
