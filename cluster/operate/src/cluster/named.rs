//! A cluster with saved settings.
//!
//! A named one has `cluster.json`, `data/`, `log` and `backup/` in one directory. That of `coracle up`, and
//! one that `--data-dir` names, keeps settings, log and snapshots in its data directory.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use local::choice::{DEFAULT_NAME, LocalCluster, Places};
use local::data_dir::Entry;
use local::{data_dir, files, process, sudo, systemd};
use run_process::stop::Grace;

use super::saved::Saved;

pub struct Cluster {
    pub local: LocalCluster,
}

impl Cluster {
    pub fn new(local: LocalCluster) -> Self {
        Self { local }
    }

    /// The directory of its settings and its log.
    pub(super) fn directory(&self) -> &Path {
        files::parent(&self.local.log)
    }

    /// True if it has a directory among the named clusters.
    pub(super) fn has_own_directory(&self) -> bool {
        self.directory() != self.local.data_dir
    }

    pub(super) fn settings_file(&self) -> PathBuf {
        Entry::Saved.at(self.directory())
    }

    pub fn exists(&self) -> bool {
        self.local.exists() || self.has_own_directory() && self.settings_file().exists()
    }

    /// Its name for messages, or else its directory.
    pub(super) fn title(&self) -> String {
        self.local.name.clone().unwrap_or_else(|| self.local.data_dir.display().to_string())
    }

    /// A command for messages, with the flag that chooses this cluster if it needs one.
    pub(super) fn command(&self, words: &str) -> String {
        let sudo = if sudo::SudoUser::of_process().is_some() { "sudo " } else { "" };
        match self.local.name.as_deref() {
            Some(DEFAULT_NAME) => format!("`{sudo}coracle {words}`"),
            _ => format!("`{sudo}coracle {words} {}`", self.local.flag()),
        }
    }

    /// Waits for other commands on this cluster, and excludes them until the file is dropped.
    pub(super) fn lock(&self) -> anyhow::Result<File> {
        let advice = sudo::advice().unwrap_or("see `coracle ls`");
        ensure!(self.exists(), "there is no cluster {}; {advice}", self.title());
        self.lock_directory()
    }

    pub(super) fn lock_directory(&self) -> anyhow::Result<File> {
        let directory = files::open(self.directory())?;
        directory.lock().with_context(files::cannot("lock", self.directory()))?;
        ensure!(
            directory.metadata()?.nlink() > 0,
            "cluster {} has just been deleted",
            self.title()
        );
        Ok(directory)
    }

    /// Makes the directory of a cluster that does not exist. Refuses one with other files.
    pub(super) fn prepare(&self) -> anyhow::Result<()> {
        if !self.has_own_directory() {
            return data_dir::claim(self.directory()).map(drop);
        }
        if let Some(file) = self.first_file()? {
            bail!(
                "{} is not a Coracle cluster: it contains {}; move that away, or choose another name",
                self.directory().display(),
                file.display()
            );
        }
        files::private_directory(self.directory())
    }

    /// `None` if its directories have nothing that is in a new cluster's way.
    pub(super) fn first_file(&self) -> anyhow::Result<Option<PathBuf>> {
        let mut paths = Vec::new();
        for directory in [self.directory(), &self.local.data_dir] {
            let names = files::names(directory)?.into_iter();
            let names = names.filter(|name| !data_dir::is_harmless(directory, name));
            paths.extend(names.map(|name| directory.join(name)));
        }
        Ok(paths.into_iter().find(|path| *path != self.local.data_dir))
    }

    /// A cluster that has only run in the foreground has the default.
    pub(super) fn settings(&self) -> anyhow::Result<Saved> {
        let file = self.settings_file();
        if file.exists() { files::read_json(&file) } else { Ok(Saved::default()) }
    }

    pub(super) fn save(&self, settings: &Saved) -> anyhow::Result<()> {
        files::write(&self.settings_file(), files::PRIVATE, &serde_json::to_vec_pretty(settings)?)
    }

    /// The name of its context in kubeconfigs, unless another cluster has it there.
    pub fn context(&self) -> anyhow::Result<String> {
        Ok(self.context_in(&self.settings()?))
    }

    pub(super) fn context_in(&self, settings: &Saved) -> String {
        let is_of_up = || Places::of_user().is_ok_and(|places| places.of_up() == self.local);
        // A copy has the settings of its original, but not its name.
        let is_own = |context: &&String| {
            context.split_once('-').map(|(_, name)| name) == self.local.name.as_deref()
        };
        match settings.context.as_ref().filter(is_own) {
            Some(context) => context.clone(),
            None if self.local.name.is_some() || is_of_up() => self.local.context.clone(),
            None => {
                format!("{DEFAULT_NAME}{}", self.local.data_dir.to_string_lossy().replace('/', "-"))
            }
        }
    }

    /// Refuses a process that somebody else has started, and that would not come back as it was.
    pub(super) fn require_own_process(&self) -> anyhow::Result<()> {
        let Some(pid) = process::find(&self.local.data_dir)? else { return Ok(()) };
        self.refuse_service(pid)?;
        ensure!(
            self.writes_to_log(pid),
            "cluster {} runs in the foreground (pid {pid}); {} stops it",
            self.title(),
            self.command("down")
        );
        Ok(())
    }

    pub(super) fn refuse_service(&self, pid: u32) -> anyhow::Result<()> {
        let Some(unit) = systemd::Unit::of_process(pid) else { return Ok(()) };
        bail!("cluster {} is a systemd service; `{}` stops it", self.title(), unit.command("stop"))
    }

    pub(super) fn writes_to_log(&self, pid: u32) -> bool {
        files::is_same(&self.local.log, Path::new(&format!("/proc/{pid}/fd/2")))
    }

    /// Stops its process and its pods, with their hooks and grace periods.
    pub(super) fn stop(&self) -> anyhow::Result<()> {
        self.stop_within(None, &|line| local::output::tell(&format!("{line} ...")))
    }

    /// `show` gets the lines of progress.
    pub(super) fn stop_within(
        &self,
        limit: Option<Grace>,
        show: &(dyn Fn(&str) + Sync),
    ) -> anyhow::Result<()> {
        self.require_no_service()?;
        run_process::stop::cluster(&self.local.data_dir, limit, show)
    }

    pub(super) fn require_no_service(&self) -> anyhow::Result<()> {
        process::find(&self.local.data_dir)?.map_or(Ok(()), |pid| self.refuse_service(pid))
    }
}
