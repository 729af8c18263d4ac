//! The command lines of `coracle install` and `uninstall`, and the files that they manage.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::files::{self, cannot};
use local::service::data_disk;
use local::service::unit::Service;
use local::systemd::{self, Manager, Unit};
use local::{data_dir, process};
use settings::Role;

use super::job::Job;
use super::unit;
use crate::{Host, instance};

const ROLES: [&str; 6] = ["server", "agent", "witness", "up", "kubelet", "backup"];
const BINARY: &str = "/usr/local/bin/coracle";
const PACKAGED_BINARY: &str = "/usr/bin/coracle";
/// The extension of the file of [`systemd::installed_token`].
const TOKEN: &str = "token";

#[derive(Debug, clap::Args)]
pub struct Install {
    /// Write the files under this directory, for an image of a host, and start nothing
    #[arg(long, value_name = "DIR")]
    pub(super) root: Option<PathBuf>,
    /// Install `up` as a service of your own systemd, without root
    #[arg(long, conflicts_with = "root")]
    user: bool,
    /// Enable the service for the next boot without starting it
    #[arg(long)]
    no_start: bool,
    /// Run this program from where it is, without a copy in /usr/local/bin
    #[arg(long, conflicts_with = "root")]
    in_place: bool,
    /// Print the unit and change nothing
    #[arg(long, conflicts_with_all = ["root", "no_start"])]
    pub(super) print: bool,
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
    /// Remove the service of your own systemd
    #[arg(long, conflicts_with = "root")]
    user: bool,
}

fn service(role: &str, manager: Manager, root: Option<&Path>) -> anyhow::Result<Service> {
    match manager {
        Manager::System => Ok(Service::of_system(role).under(root.unwrap_or(Path::new("/")))),
        Manager::User => Service::of_user(role).context("--user needs a home directory; set $HOME"),
    }
}

/// The link that enables a service.
fn link(service: &Service) -> PathBuf {
    service
        .unit_file()
        .with_file_name(format!("{}.wants", service.target()))
        .join(&service.unit.name)
}

fn write(service: &Service, text: &str, token: Option<&str>) -> anyhow::Result<()> {
    if let Some(token) = token {
        create_parent(&service.file(TOKEN))?;
        files::write(&service.file(TOKEN), files::PRIVATE, token.as_bytes())?;
    }
    let link = link(service);
    create_parent(&link)?;
    files::write(&service.unit_file(), 0o644, text.as_bytes())?;
    files::remove(&link)?;
    std::os::unix::fs::symlink(Path::new("..").join(&service.unit.name), &link)
        .with_context(cannot("create", &link))
}

fn create_parent(path: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(files::parent(path)).with_context(cannot("create", files::parent(path)))
}

fn require_access(manager: Manager) -> anyhow::Result<()> {
    match manager {
        Manager::System => ensure!(
            nix::unistd::geteuid().is_root(),
            "services of the system need root; use sudo, or --user for `up` as a service of your own"
        ),
        Manager::User => _ = manager.call(&["show", "--property=Version"]).context(
            "cannot reach your systemd; run the command in a login of your own, not through su or sudo",
        )?,
    }
    Ok(())
}

impl Install {
    pub(super) fn starts(&self) -> bool {
        self.root.is_none() && !self.no_start && !self.print
    }

    pub(super) fn manager(&self) -> Manager {
        if self.user { Manager::User } else { Manager::System }
    }

    pub fn run(&self, host: &Host) -> anyhow::Result<()> {
        let (role, root) = (self.words[0].as_str(), self.root.as_deref());
        ensure!(ROLES.contains(&role), "{role:?} is none of {}", ROLES.join(", "));
        ensure!(!self.user || role == "up", "--user is for `up` alone; leave it out, and use sudo");
        let job = Job::new(self, host)?;
        let own = std::env::current_exe()?;
        // A user's binary stays where it is, because an AppArmor profile may allow it namespaces by its path.
        let stays = self.user || self.in_place || own == Path::new(PACKAGED_BINARY);
        let binary = if stays { own.as_path() } else { Path::new(BINARY) };
        let service = service(role, self.manager(), root)?;
        let text = unit::render(&service, binary, &job);
        if self.print {
            print!("{text}");
            return Ok(());
        }
        self.check(&service)?;
        if let Some(record) = &job.record
            && self.starts()
            && local::data_dir::running(&job.data_dir).is_some()
        {
            run::up::check_change(record, &job.data_dir)?;
        }
        let binary = root.unwrap_or(Path::new("/")).join(binary.strip_prefix("/")?);
        if binary.canonicalize().ok() != Some(own) {
            create_parent(&binary)?;
            files::copy(&process::own_binary(), &binary, files::EXECUTABLE)?;
        }
        write(&service, &text, job.token.as_deref())?;
        println!("installed {}", service.unit_file().display());
        if root.is_none() {
            self.manager().call(&["daemon-reload"])?;
            if !self.no_start {
                start(&service, &job.data_dir)?;
            }
        }
        if let Some(note) = self.user.then(systemd::logout_note).flatten() {
            eprintln!("{note}, and starts it at boot");
        }
        Ok(())
    }

    fn check(&self, service: &Service) -> anyhow::Result<()> {
        if self.root.is_none() {
            let way_out = if self.user { "" } else { ", --root / writes it all the same" };
            ensure!(
                systemd::is_running(),
                "systemd does not run here; --print shows the unit{way_out}"
            );
            require_access(self.manager())?;
        }
        ensure!(
            !service.unit_file().exists() || service.is_ours(),
            "{} was not written by `coracle install`; move it away",
            service.unit_file().display()
        );
        Ok(())
    }
}

/// The installed service that runs a data directory, if systemd runs here.
pub fn unit_of(data_dir: &Path) -> Option<Unit> {
    Service::of_directory(data_dir).filter(|_| systemd::is_running()).map(|service| service.unit)
}

fn start(Service { role, unit, .. }: &Service, path: &Path) -> anyhow::Result<()> {
    if Role::named(role).is_none() {
        unit.restart(&|| true)?;
        println!("started; its log: {}", unit.journal());
        return Ok(());
    }
    unit.stop()?;
    if let Some(pid) = data_dir::holder(path) {
        let start = unit.command("start");
        anyhow::bail!("process {pid} uses {}; stop it, then run `{start}`", path.display());
    }
    unit.restart(&instance::readiness(path))?;
    println!("ready; its log: {}", unit.journal());
    if role != "agent" {
        println!("export KUBECONFIG={}", path.join(data_dir::KUBECONFIG).display());
    }
    Ok(())
}

impl Uninstall {
    pub fn run(&self) -> anyhow::Result<()> {
        let manager = if self.user { Manager::User } else { Manager::System };
        let services = self.installed(manager)?;
        if services.is_empty() {
            let own = self.installed(Manager::User).unwrap_or_default();
            match own.first().filter(|_| self.root.is_none()) {
                Some(own) => {
                    println!("nothing to remove; `{}` removes yours", own.command("uninstall"))
                }
                None => println!("nothing to remove"),
            }
            return Ok(());
        }
        let is_live = self.root.is_none() && systemd::is_running();
        for service in &services {
            if is_live {
                require_access(manager)?;
                service.unit.stop()?;
            }
            [link(service), service.file(TOKEN), data_disk::record(service), service.unit_file()]
                .iter()
                .try_for_each(|path| files::remove(path))?;
            println!("removed {}", service.unit_file().display());
        }
        if is_live {
            manager.call(&["daemon-reload"])?;
        }
        match self.user {
            true => eprintln!("note: the cluster's data stays; `coracle rm` deletes it"),
            false => eprintln!(
                "note: binary, data and pods stay; `coracle clean --data-dir` ends the pods"
            ),
        }
        Ok(())
    }

    fn installed(&self, manager: Manager) -> anyhow::Result<Vec<Service>> {
        let roles =
            ROLES.into_iter().filter(|role| self.role.as_ref().is_none_or(|only| only == role));
        let all = roles.map(|role| service(role, manager, self.root.as_deref()));
        all.filter(|found| found.as_ref().map_or(true, Service::is_ours)).collect()
    }
}
