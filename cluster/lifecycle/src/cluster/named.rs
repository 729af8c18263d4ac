//! A named cluster: `cluster.json`, `data/`, `log` and `backup/` in one directory.

use std::fs::{self, File};
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};

use super::kubeconfig;
use crate::command_line::CommandLine;
use crate::{Host, data_dir, files, process};

const SETTINGS: &str = "cluster.json";

#[derive(Deserialize, Serialize)]
pub struct Settings {
    /// Flags of `coracle up`.
    pub flags: CommandLine,
    /// Port of the API at the last start, so that copies of the kubeconfig stay valid.
    pub port: u16,
    /// The kubeconfig into which its context is merged.
    pub kubeconfig: Option<PathBuf>,
}

pub struct Cluster {
    pub name: String,
    pub directory: PathBuf,
}

impl Cluster {
    pub fn new(home: &Path, name: &str) -> Self {
        Self { name: name.to_owned(), directory: home.join(name) }
    }

    pub fn exists(&self) -> bool {
        self.directory.join(SETTINGS).exists()
    }

    pub fn data_dir(&self) -> PathBuf {
        self.directory.join("data")
    }

    fn context(&self) -> String {
        format!("coracle-{}", self.name)
    }

    /// Waits for other commands on this cluster, and excludes them until the file is dropped.
    pub fn lock(&self) -> anyhow::Result<File> {
        ensure!(self.exists(), "there is no cluster {}; see `coracle cluster list`", self.name);
        let directory = files::open(&self.directory)?;
        directory.lock().with_context(files::cannot("lock", &self.directory))?;
        Ok(directory)
    }

    pub fn settings(&self) -> anyhow::Result<Settings> {
        files::read_json(&self.directory.join(SETTINGS))
    }

    fn save(&self, settings: &Settings) -> anyhow::Result<()> {
        let text = serde_json::to_vec_pretty(settings)?;
        files::write(&self.directory.join(SETTINGS), files::PRIVATE, &text)
    }

    /// Leaves nothing behind if the cluster does not start.
    pub fn create(&self, settings: Settings, host: &Host) -> anyhow::Result<()> {
        let name = &self.name;
        ensure!(!self.exists(), "cluster {name} exists; `coracle cluster start {name}` starts it");
        (host.check_arguments)(&self.arguments(&settings).0)?;
        files::private_directory(files::parent(&self.directory))?;
        fs::create_dir(&self.directory).with_context(files::cannot("create", &self.directory))?;
        self.save(&Settings { flags: settings.flags.clone(), port: 0, kubeconfig: None })?;
        let _lock = self.lock()?;
        self.start(settings).or_else(|error| self.delete(host).and(Err(error)))
    }

    fn arguments(&self, settings: &Settings) -> CommandLine {
        let mut line = CommandLine([&["up".to_owned()], &settings.flags.0[..]].concat());
        line.set("--data-dir", self.data_dir().display());
        let is_free = TcpListener::bind((Ipv4Addr::LOCALHOST, settings.port)).is_ok();
        let mut ports = vec![("--secure-port", if is_free { settings.port } else { 0 })];
        if !line.has("--etcd-servers") {
            ports.extend([("--client-port", 0), ("--peer-port", 0)]);
        }
        for (flag, port) in ports.into_iter().filter(|(flag, _)| !settings.flags.has(flag)) {
            line.set(flag, port);
        }
        line
    }

    /// Starts it unless it runs, and brings its context up to date.
    pub fn start(&self, mut settings: Settings) -> anyhow::Result<()> {
        let (path, log) = (self.data_dir(), self.directory.join("log"));
        if data_dir::holder(&path).is_none() {
            files::optional(fs::rename(&log, log.with_extension("1")))?;
            let mut command = process::coracle(&std::env::current_exe()?, &[]);
            command.args(self.arguments(&settings).0).current_dir("/");
            process::start(&mut command, &log, &|| !announcement(&log).is_empty())
                .with_context(|| format!("cannot start cluster {}", self.name))?;
        }
        let url =
            data_dir::running(&path).context("the cluster is not ready; try again")?.apiserver;
        settings.port = url.parse::<http::Uri>()?.port_u16().unwrap_or_default();
        let mut lines = announcement(&log);
        if let Some(file) = &settings.kubeconfig {
            kubeconfig::merge(file, &path.join(data_dir::KUBECONFIG), &self.context())?;
            lines.retain(|line| !line.starts_with("export "));
            lines.push(format!("the current context of {} is {}", file.display(), self.context()));
        }
        self.save(&settings)?;
        println!("cluster {} runs at {url}\n{}", self.name, lines.join("\n"));
        Ok(())
    }

    pub fn stop(&self) -> anyhow::Result<()> {
        process::stop(&self.data_dir())?;
        process::stop_pods(&self.data_dir())
    }

    pub fn delete(&self, host: &Host) -> anyhow::Result<()> {
        self.stop()?;
        let remove_context = || match self.settings()?.kubeconfig {
            Some(file) => kubeconfig::remove(&file, &self.context()),
            None => Ok(()),
        };
        if let Err(error) = remove_context() {
            eprintln!("note: the context {} stays: {error:#}", self.context());
        }
        (host.enter_user_namespace)(&self.data_dir());
        // The settings go last, so that the command can be repeated.
        files::remove(&self.data_dir())?;
        files::remove(&self.directory)
    }
}

/// The export line and the notes that `up` prints once it is ready.
fn announcement(log: &Path) -> Vec<String> {
    let text = base::textfile::read(log).unwrap_or_default();
    let lines = text.lines().skip_while(|line| !line.starts_with("export KUBECONFIG="));
    lines.take_while(|line| !line.is_empty()).map(str::to_owned).collect()
}
