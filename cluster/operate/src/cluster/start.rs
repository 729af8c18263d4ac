//! The start of a cluster in the background, and a change of its flags.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, anyhow, ensure};
use local::interrupt::Interrupt;
use local::progress::Progress;
use local::systemd::logout_note_for;
use local::{data_dir, files, process};
use settings::cluster::reach::EXPOSURE;
use settings::{Record, Values};

use super::flags::saved_form;
use super::kubeconfig::Current;
use super::named::Cluster;
use super::saved::{Merge, Saved};

const READY: &str = "ready in ";
const EXPORT: &str = "export KUBECONFIG=";

/// A cluster to create.
pub struct Request {
    /// Settings of `coracle up`.
    pub flags: Values,
    /// Name of its context, in place of the usual one.
    pub context: Option<String>,
    pub merge: Merge,
    pub on_failure: OnFailure,
}

/// The fate of a new cluster that does not start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnFailure {
    Delete,
    Keep,
}

/// A cluster that is ready.
pub struct Started {
    pub url: String,
    /// Its line `ready in …`, unless it has been running before.
    pub ready: Option<String>,
    /// Its line `export KUBECONFIG=…`.
    pub export: String,
    /// The remarks of its start, one line each.
    pub notes: Vec<String>,
    pub context: String,
    /// The kubeconfigs that have the context.
    pub merged: Vec<PathBuf>,
}

impl Started {
    /// The lines that tell how kubectl reaches the cluster.
    pub(super) fn access(&self) -> Vec<String> {
        let told = |file: &PathBuf| {
            format!("the current context of {} is {}", file.display(), self.context)
        };
        match self.merged.is_empty() {
            true => vec![self.export.clone()],
            false => self.merged.iter().map(told).collect(),
        }
    }
}

impl Cluster {
    /// Creates the cluster and waits until it is ready.
    pub fn create(&self, request: Request) -> anyhow::Result<Started> {
        let Request { flags, context, merge, on_failure } = request;
        let (name, start) = (self.title(), self.command("up -d"));
        ensure!(!self.exists(), "cluster {name} exists; {start} starts it");
        let settings = Saved { flags: saved_form(&flags)?, context, ..Saved::default() };
        self.record_with(flags, &settings)?.check()?;
        // Images and authorities may be put into a data directory before its first start.
        let was_empty = self.first_file()?.is_none();
        self.prepare()?;
        let _lock = self.lock_directory()?;
        ensure!(!self.settings_file().exists(), "cluster {name} exists; {start} starts it");
        self.save(&settings)?;
        let error = match self.start(&merge, Current::Switch) {
            Err(error) if on_failure == OnFailure::Delete => error,
            outcome => return outcome,
        };
        let undone = match was_empty {
            true => self.erase(&Merge::Saved),
            false => self.stop().and_then(|()| files::remove(&self.settings_file())),
        };
        if let Err(error) = undone {
            let error = local::output::error_text(&error);
            eprintln!("note: {} stays: {error}", self.directory().display());
        }
        Err(error)
    }

    /// Saves other flags and stops the cluster, whose next start tries them. Other published ports alone
    /// need no stop. Returns false if they make no difference. The caller has the lock.
    pub(super) fn change(&self, flags: &Values) -> anyhow::Result<bool> {
        let Some(difference) = self.describe_change(&self.values(&self.settings()?)?, flags) else {
            return Ok(false);
        };
        let mut settings = self.updated_settings()?;
        let former = std::mem::replace(&mut settings.flags, saved_form(flags)?);
        settings.former_flags.get_or_insert(former);
        crate::backup::follow_move(&self.local.data_dir)?;
        let record = self.record_with(flags.clone(), &settings)?;
        record.check()?;
        self.require_own_process()?;
        if data_dir::running(&self.local.data_dir).is_some() {
            run::up::check_change(&record, &self.local.data_dir)?;
        }
        eprintln!("the settings of cluster {} change: {difference}", self.title());
        if self.local.is_running() {
            if self.change_ports(flags)? {
                return Ok(true);
            }
            let progress = Progress::start(format!("stopping cluster {}", self.title()));
            self.stop_within(None, &|line| progress.turn_to(line))?;
        }
        self.save(&settings).map(|()| true)
    }

    /// Starts a cluster that [`Cluster::change`] has stopped, with its former flags if the new ones fail.
    pub(super) fn restart(&self, merge: &Merge, current: Current) -> anyhow::Result<Started> {
        self.start(merge, current).map_err(|error| match self.start(&Merge::Saved, Current::Keep) {
            Ok(_) => anyhow!("{error:#}\ncluster {} runs again", self.title()),
            Err(again) => anyhow!("{error:#}\n{again:#}"),
        })
    }

    /// Starts it unless it runs, and brings its context up to date. The caller has the lock.
    pub(super) fn start(&self, merge: &Merge, current: Current) -> anyhow::Result<Started> {
        let mut settings = self.updated_settings()?;
        let was_running = self.local.is_running();
        if !was_running {
            self.launch(&mut settings)?;
        }
        let running = data_dir::running(&self.local.data_dir);
        let running = running.context("the cluster is not ready; try again")?;
        settings.port = running.apiserver.parse::<http::Uri>()?.port_u16().unwrap_or_default();
        self.save(&settings)?;
        let context = self.merge_context(&mut settings, merge, current)?;
        let mut lines =
            if self.writes_to_log(running.pid) { self.announcement() } else { Vec::new() };
        if was_running
            && let Some(note) = lines.iter_mut().find(|line| line.contains(EXPOSURE))
            && let Some(record) = Record::of_directory(&self.local.data_dir)?
            && record.role == settings::Role::Up
        {
            // The published ports may have changed since the announcement.
            *note = format!("note: {}", record.exposure(&self.local.data_dir));
        }
        let line = |start: &str| lines.iter().find(|line| line.starts_with(start)).cloned();
        Ok(Started {
            url: running.apiserver,
            ready: line(READY).filter(|_| !was_running),
            export: line(EXPORT)
                .unwrap_or_else(|| format!("{EXPORT}{}", self.local.kubeconfig().display())),
            notes: lines.iter().skip(2).cloned().chain(logout_note_for(running.pid)).collect(),
            context,
            merged: settings.kubeconfigs().cloned().collect(),
        })
    }

    /// Goes back to the former flags if the cluster does not start with new ones.
    fn launch(&self, settings: &mut Saved) -> anyhow::Result<()> {
        let (log, name) = (&self.local.log, self.title());
        // The port is noted once the cluster has been ready.
        ensure!(
            settings.port == 0 || self.local.exists(),
            "cluster {name} has had data in {}, and has none now: mount its disk, or restore a backup. To begin \
             anew, run {} first",
            self.local.data_dir.display(),
            self.command("rm")
        );
        files::optional(fs::rename(log, format!("{}.1", log.display())))?;
        let mut command = process::coracle(&std::env::current_exe()?, &[]);
        let record = self.record(settings)?;
        self.note_dropped(&record);
        command.args(record.command_line(&self.local.data_dir).0).current_dir("/");
        let outcome = self.start_process(&mut command);
        let former = settings.former_flags.take();
        let Err(error) = outcome.with_context(|| format!("cannot start cluster {name}")) else {
            return Ok(());
        };
        let Some(former) = former else { return Err(error) };
        settings.flags = former;
        self.save(settings)?;
        Err(anyhow!("{error:#}\nits previous settings are restored"))
    }

    /// Ctrl-C does not reach a process in the background. It is stopped here, or it would run without its context.
    fn start_process(&self, command: &mut Command) -> anyhow::Result<()> {
        let interrupt = Interrupt::catch()?;
        let is_settled =
            || self.announcement().len() > 1 || (interrupt.has_come() && self.local.is_running());
        process::start(command, &self.local.log, &is_settled)?;
        if !interrupt.has_come() {
            return Ok(());
        }
        drop(interrupt);
        self.stop()?;
        Err(anyhow!("the start was interrupted, and its process is stopped"))
    }

    /// The ready line, the export line and the notes that `up` prints once it is ready.
    fn announcement(&self) -> Vec<String> {
        let bytes = fs::read(&self.local.log).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let lines = text.lines().skip_while(|line| !line.starts_with(READY));
        lines.take_while(|line| !line.is_empty()).map(str::to_owned).collect()
    }
}
