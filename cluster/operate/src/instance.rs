//! A running server or agent, described well enough to stop it and start it again.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::command_line::CommandLine;
use local::files::{self, cannot};
use local::kubernetes::Api;
use local::service::unit::Service;
use local::systemd::Unit;
use local::{data_dir, process};
use serde::{Deserialize, Serialize};
use settings::{Record, Role, key};

use crate::secret_settings::SecretSettings;

#[derive(Deserialize, Serialize)]
pub struct Instance {
    pub data_dir: PathBuf,
    /// The file from which it starts.
    pub binary: PathBuf,
    pub arguments: CommandLine,
    launcher: Launcher,
    /// They have a file of their own, which `arguments` name.
    #[serde(skip)]
    secrets: SecretSettings,
}

#[derive(Deserialize, Serialize)]
enum Launcher {
    Systemd(Unit),
    Background { directory: PathBuf, environment: Vec<u8>, log: PathBuf },
}

impl Instance {
    /// Refuses a process that would not come back as it was.
    pub fn of_process(pid: u32, data_dir: &Path) -> anyhow::Result<Self> {
        let mut record = record(data_dir)?;
        // A restored server remembers no name.
        if let Some(name) = data_dir::server_name(data_dir).filter(|_| record.role == Role::Server)
        {
            record.set_node_name(&name);
        }
        // Kubeconfigs have the port that the process has chosen.
        let port = data_dir::running(data_dir)
            .and_then(|running| running.apiserver.parse::<http::Uri>().ok()?.port_u16());
        if let Some(port) = port.filter(|port| *port != 6443) {
            record.values.set(key!("secure-port"), settings::kinds::Kind::Plain, port);
        }
        // Without a node, labels mean nothing, and an earlier release refuses them after a rollback.
        if record.runtime() == kubelet_lite::RuntimeKind::None {
            record.values.take(key!("node-label"));
        }
        // The file of an earlier release's process may have been edited since its start.
        let keeps_data = record.role == Role::Agent
            || record.external_etcd()?.is_some()
            || store::Embedded::exists_in(&data_dir::store_path(data_dir));
        ensure!(
            keeps_data && !record.is_temporary() && !data_dir::is_temporary(data_dir),
            "a restart would delete the data of a cluster with --memory or --ephemeral"
        );
        ensure!(pid != 1, "a restart would end this container; replace the container instead");
        let binary = link(pid, "exe")?.to_string_lossy().trim_end_matches(" (deleted)").into();
        let mut launcher = match Unit::of_process(pid) {
            Some(unit) => Launcher::Systemd(unit),
            None => background(pid, data_dir)?,
        };
        // An upgrade saves all this, and a host that has joined starts without its token.
        if let Launcher::Background { environment, .. } = &mut launcher {
            remove_variable(environment, "CORACLE_TOKEN");
        }
        // Only a server has other secrets than that token, and a unit brings its own.
        let secrets = match &launcher {
            Launcher::Background { directory, environment, .. } if record.role == Role::Server => {
                SecretSettings::from_process(pid, directory, environment, data_dir)?
            }
            Launcher::Background { .. } | Launcher::Systemd(_) => SecretSettings::default(),
        };
        let mut arguments = record.command_line(data_dir);
        arguments.0.extend(secrets.flag(data_dir));
        // The arguments have all settings of k3s's file, which would turn such switches on again.
        if let Launcher::Background { directory, environment, .. } = &mut launcher
            && let Ok(given) = Record::unresolved(&CommandLine::of_process(pid)?.0, directory)
            && given.values.switched_off().next().is_some()
        {
            remove_variable(environment, "K3S_CONFIG_FILE");
        }
        Ok(Self { data_dir: data_dir.to_owned(), binary, arguments, launcher, secrets })
    }

    /// Writes all that [`Self::start`] needs, also in another process that reads `file`.
    pub fn save(&self, file: &Path) -> anyhow::Result<()> {
        self.secrets.save(&self.data_dir)?;
        files::write(file, files::PRIVATE, &serde_json::to_vec(self)?)
    }

    pub fn has_unit(&self) -> bool {
        matches!(self.launcher, Launcher::Systemd(_))
    }

    /// The installed service that has started it.
    pub fn service(&self) -> Option<Service> {
        let Launcher::Systemd(unit) = &self.launcher else { return None };
        Service::of_directory(&self.data_dir).filter(|service| service.unit == *unit)
    }

    pub fn stop(&self) -> anyhow::Result<()> {
        let show = |line: &str| local::output::tell(&format!("{line} ..."));
        run_process::stop::show_progress(&self.data_dir, &show, || match &self.launcher {
            Launcher::Systemd(unit) => unit.stop(),
            Launcher::Background { .. } => run_process::stop::for_restart(&self.data_dir),
        })
    }

    /// Returns once it serves.
    pub fn start(&self) -> anyhow::Result<()> {
        run_data_plane::end_unless_known_to(&self.binary, &data_dir::runtime_path(&self.data_dir));
        let is_ready = readiness(&self.data_dir);
        match &self.launcher {
            Launcher::Systemd(unit) => unit.restart(&is_ready),
            Launcher::Background { directory, environment, log } => {
                let variables = environment.split(|byte| *byte == 0).filter_map(|entry| {
                    let mut parts = entry.splitn(2, |byte| *byte == b'=').map(OsStr::from_bytes);
                    parts.next().zip(parts.next())
                });
                let mut command = process::coracle(&self.binary, &[]);
                command.args(&self.arguments.0).current_dir(directory).env_clear().envs(variables);
                process::start(&mut command, log, &is_ready)
            }
        }
    }
}

/// The settings of a data directory's process.
pub fn record(data_dir: &Path) -> anyhow::Result<Record> {
    Record::of_directory(data_dir)?
        .with_context(|| format!("nothing runs in {}", data_dir.display()))
}

/// A test for the next start of a stopped data directory: a server has written `run.json`, an agent has
/// renewed the Lease of its node.
pub fn readiness(path: &Path) -> impl Fn() -> bool {
    let heartbeat = move || {
        let read = || Api::of_agent(path)?.heartbeat();
        data_dir::is_agent(path).then(read)?.ok()
    };
    let last = heartbeat();
    let has_renewed = move || heartbeat().is_some_and(|now| Some(now) != last);
    move || data_dir::running(path).is_some() || (data_dir::holder(path).is_some() && has_renewed())
}

fn background(pid: u32, data_dir: &Path) -> anyhow::Result<Launcher> {
    let owner = fs::metadata(format!("/proc/{pid}"))?.uid();
    ensure!(
        owner == nix::unistd::geteuid().as_raw(),
        "process {pid} belongs to user {owner}; run the command as that user"
    );
    ensure!(
        link(pid, "ns/net")? == link(std::process::id(), "ns/net")?,
        "process {pid} is in another network namespace; run the command there"
    );
    let directory = Some(link(pid, "cwd")?).filter(|directory| directory.is_dir());
    let log = link(pid, "fd/2").ok().filter(|log| log.is_file());
    Ok(Launcher::Background {
        directory: directory.unwrap_or_else(|| "/".into()),
        environment: fs::read(format!("/proc/{pid}/environ"))?,
        log: log.unwrap_or_else(|| data_dir.join("coracle.log")),
    })
}

/// `environment` is as in `/proc`.
fn remove_variable(environment: &mut Vec<u8>, name: &str) {
    let prefix = format!("{name}=");
    let entries = environment.split_inclusive(|byte| *byte == 0);
    let kept = entries.filter(|entry| !entry.starts_with(prefix.as_bytes()));
    *environment = kept.flatten().copied().collect();
}

fn link(pid: u32, name: &str) -> anyhow::Result<PathBuf> {
    let path = PathBuf::from(format!("/proc/{pid}/{name}"));
    fs::read_link(&path).with_context(cannot("read", &path))
}
