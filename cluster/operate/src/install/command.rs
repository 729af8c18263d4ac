//! The command lines of `coracle install` and `uninstall`, and the files that they manage.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::files::{self, cannot};
use local::service::data_disk;
use local::service::unit::{DIRECTORY, name, role_of};
use local::systemd::{self, systemctl};
use local::{data_dir, process};
use settings::Role;

use super::job::Job;
use super::unit;
use crate::{Host, instance};

const ROLES: [&str; 6] = ["server", "agent", "witness", "up", "kubelet", "backup"];
const BINARY: &str = "/usr/local/bin/coracle";
const PACKAGED_BINARY: &str = "/usr/bin/coracle";

#[derive(Debug, clap::Args)]
pub struct Install {
    /// Write the files under this directory, for an image of a host, and start nothing
    #[arg(long, value_name = "DIR")]
    pub(super) root: Option<PathBuf>,
    /// Enable the service for the next boot without starting it
    #[arg(long)]
    no_start: bool,
    /// Print the unit and change nothing
    #[arg(long, conflicts_with_all = ["root", "no_start"])]
    print: bool,
    /// server, agent, witness, up, kubelet or backup, followed by the flags of that command
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    pub(super) words: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub struct Uninstall {
    /// The service to remove [default: all]
    #[arg(value_parser = ROLES)]
    role: Option<String>,
    /// Remove the files under this directory, and stop nothing
    #[arg(long, value_name = "DIR")]
    root: Option<PathBuf>,
}

/// The files of a role.
struct Service {
    name: String,
    unit: PathBuf,
    /// The link that enables it.
    link: PathBuf,
    token: PathBuf,
    /// See [`data_disk`].
    data_record: PathBuf,
}

impl Service {
    fn new(root: Option<&Path>, role: &str) -> Self {
        let name = name(role);
        let units = under(root, DIRECTORY);
        Self {
            unit: units.join(&name),
            link: units.join("multi-user.target.wants").join(&name),
            token: under(root, &format!("/etc/coracle/{role}.token")),
            data_record: under(root, &data_disk::record(role).to_string_lossy()),
            name,
        }
    }

    fn is_ours(&self) -> bool {
        base::textfile::read(&self.unit).is_ok_and(|text| text.starts_with(unit::MARK))
    }

    fn write(&self, text: &str, token: Option<&str>) -> anyhow::Result<()> {
        if let Some(token) = token {
            create_parent(&self.token)?;
            files::write(&self.token, files::PRIVATE, token.as_bytes())?;
        }
        create_parent(&self.link)?;
        files::write(&self.unit, 0o644, text.as_bytes())?;
        files::remove(&self.link)?;
        std::os::unix::fs::symlink(Path::new("..").join(&self.name), &self.link)
            .with_context(cannot("create", &self.link))
    }
}

fn under(root: Option<&Path>, path: &str) -> PathBuf {
    root.unwrap_or(Path::new("/")).join(path.trim_start_matches('/'))
}

fn create_parent(path: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(files::parent(path)).with_context(cannot("create", files::parent(path)))
}

fn require_root() -> anyhow::Result<()> {
    ensure!(nix::unistd::geteuid().is_root(), "services of the system need root; use sudo");
    Ok(())
}

impl Install {
    pub(super) fn starts(&self) -> bool {
        self.root.is_none() && !self.no_start && !self.print
    }

    pub fn run(&self, host: &Host) -> anyhow::Result<()> {
        let (role, root) = (self.words[0].as_str(), self.root.as_deref());
        ensure!(ROLES.contains(&role), "{role:?} is none of {}", ROLES.join(", "));
        let job = Job::new(self, host)?;
        let own = std::env::current_exe()?;
        let binary = if own == Path::new(PACKAGED_BINARY) { PACKAGED_BINARY } else { BINARY };
        let text = unit::render(role, binary, &job);
        if self.print {
            print!("{text}");
            return Ok(());
        }
        let service = Service::new(root, role);
        self.check(&service)?;
        let binary = under(root, binary);
        if binary.canonicalize().ok() != Some(own) {
            create_parent(&binary)?;
            files::copy(&process::own_binary(), &binary, files::EXECUTABLE)?;
        }
        service.write(&text, job.token.as_deref())?;
        println!("installed {}", service.unit.display());
        if root.is_none() {
            systemctl(&["daemon-reload"])?;
            if !self.no_start {
                start(&service.name, role, &job.data_dir)?;
            }
        }
        Ok(())
    }

    fn check(&self, service: &Service) -> anyhow::Result<()> {
        if self.root.is_none() {
            let way_out = "--print shows the unit, --root / writes it all the same";
            ensure!(systemd::is_running(), "systemd does not run here; {way_out}");
            require_root()?;
        }
        ensure!(
            !service.unit.exists() || service.is_ours(),
            "{} was not written by `coracle install`; move it away",
            service.unit.display()
        );
        Ok(())
    }
}

/// The name of the installed service that runs a data directory, if systemd runs here.
pub fn unit_of(data_dir: &Path) -> Option<String> {
    role_of(data_dir).filter(|_| systemd::is_running()).map(name)
}

fn start(unit: &str, role: &str, path: &Path) -> anyhow::Result<()> {
    if Role::named(role).is_none() {
        systemd::restart(unit, &|| true)?;
        println!("started; its log: journalctl -u {unit}");
        return Ok(());
    }
    systemctl(&["stop", unit])?;
    if let Some(pid) = data_dir::holder(path) {
        anyhow::bail!("process {pid} uses {}; stop it, then start {unit}", path.display());
    }
    systemd::restart(unit, &instance::readiness(path))?;
    println!("ready; its log: journalctl -u {unit}");
    if role != "agent" {
        println!("export KUBECONFIG={}", path.join(data_dir::KUBECONFIG).display());
    }
    Ok(())
}

impl Uninstall {
    pub fn run(&self) -> anyhow::Result<()> {
        let roles =
            ROLES.into_iter().filter(|role| self.role.as_ref().is_none_or(|only| only == role));
        let services = roles.map(|role| Service::new(self.root.as_deref(), role));
        let services: Vec<Service> = services.filter(Service::is_ours).collect();
        if services.is_empty() {
            println!("nothing to remove");
            return Ok(());
        }
        let is_live = self.root.is_none() && systemd::is_running();
        for Service { name, unit, link, token, data_record } in &services {
            if is_live {
                require_root()?;
                systemctl(&["stop", name])?;
            }
            [link, token, data_record, unit]
                .into_iter()
                .try_for_each(|path| files::remove(path))?;
            println!("removed {}", unit.display());
        }
        if is_live {
            systemctl(&["daemon-reload"])?;
        }
        eprintln!("note: binary, data and pods stay; `coracle clean --data-dir` ends the pods");
        Ok(())
    }
}
