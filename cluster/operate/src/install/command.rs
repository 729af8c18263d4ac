//! The command lines of `coracle install` and `uninstall`, and the files that they manage.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::choice::{ClusterChoice, Intent, Places, Reason};
use local::command_line::CommandLine;
use local::files::{self, cannot};
use local::systemd::{self, systemctl};
use local::{data_dir, process};

use super::unit;
use crate::{Host, instance};

const ROLES: [&str; 6] = ["server", "agent", "witness", "up", "kubelet", "backup"];
/// Roles that own a data directory and tell when they are ready.
const CLUSTER_ROLES: [&str; 3] = ["server", "agent", "up"];
const BINARY: &str = "/usr/local/bin/coracle";
const PACKAGED_BINARY: &str = "/usr/bin/coracle";

#[derive(Debug, clap::Args)]
pub struct Install {
    /// Write the files under this directory, for an image of a host, and start nothing
    #[arg(long, value_name = "DIR")]
    root: Option<PathBuf>,
    /// Enable the service for the next boot without starting it
    #[arg(long)]
    no_start: bool,
    /// Print the unit and change nothing
    #[arg(long, conflicts_with_all = ["root", "no_start"])]
    print: bool,
    /// server, agent, witness, up, kubelet or backup, followed by the flags of that command
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    words: Vec<String>,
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
}

impl Service {
    fn new(root: Option<&Path>, role: &str) -> Self {
        let name = format!("coracle-{role}.service");
        let units = under(root, "/etc/systemd/system");
        Self {
            unit: units.join(&name),
            link: units.join("multi-user.target.wants").join(&name),
            token: under(root, &format!("/etc/coracle/{role}.token")),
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
    pub fn run(&self, host: &Host) -> anyhow::Result<()> {
        let (role, root) = (self.words[0].as_str(), self.root.as_deref());
        let mut arguments = self.arguments(role, host)?;
        let token = take_token(&mut arguments, role);
        let own = std::env::current_exe()?;
        let binary = if own == Path::new(PACKAGED_BINARY) { PACKAGED_BINARY } else { BINARY };
        let text = unit::render(role, binary, &arguments);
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
        service.write(&text, token.as_deref())?;
        println!("installed {}", service.unit.display());
        if root.is_none() {
            systemctl(&["daemon-reload"])?;
            if !self.no_start {
                let data_dir = match (arguments.value("--data-dir"), arguments.value("--cluster")) {
                    (Some(path), _) => PathBuf::from(path),
                    (None, Some(name)) => Places::of_user()?.named(name).data_dir,
                    (None, None) => data_dir::default_path()?,
                };
                start(&service.name, role, &data_dir)?;
            }
        }
        Ok(())
    }

    /// The checked command line, independent of this shell.
    fn arguments(&self, role: &str, host: &Host) -> anyhow::Result<CommandLine> {
        ensure!(ROLES.contains(&role), "{role:?} is none of {}", ROLES.join(", "));
        (host.check_arguments)(&self.words)?;
        let mut line = CommandLine(self.words.clone());
        ensure!(role != "backup" || line.has("--every"), "scheduled backups need --every");
        ensure!(
            !line.has("--ephemeral") && !line.has("--memory"),
            "a service keeps its data; leave out --ephemeral and --memory"
        );
        ensure!(
            role != "up" || !["-d", "--detach", "--cluster"].iter().any(|flag| line.has(flag)),
            "systemd runs a service in the background, by its --data-dir; leave out -d and --cluster"
        );
        if line.value("--repository").is_some_and(|place| place.starts_with("s3://")) {
            for flag in ["--s3-endpoint", "--s3-credentials-file"] {
                ensure!(line.has(flag), "a service does not get this environment; add {flag}");
            }
        }
        if role == "backup" {
            self.fix_cluster(&mut line)?;
        }
        let inherited = [
            ("--data-dir", "CORACLE_DATA_DIR", role != "kubelet" && !line.has("--cluster")),
            ("--memory-budget", "CORACLE_MEMORY_BUDGET", matches!(role, "up" | "server")),
            ("--s3-region", "AWS_REGION", role == "backup"),
            (
                "--token",
                "CORACLE_TOKEN",
                matches!(role, "server" | "agent" | "witness") && !line.has("--token-file"),
            ),
        ];
        for (flag, variable, applies) in inherited {
            if let Some(value) = std::env::var(variable).ok().filter(|_| applies && !line.has(flag))
            {
                line.set(flag, value);
            }
        }
        line.make_paths_absolute()?;
        Ok(line)
    }

    /// Writes the chosen cluster into the line: the service has neither this environment nor its context.
    fn fix_cluster(&self, line: &mut CommandLine) -> anyhow::Result<()> {
        let data_dir = line.value("--data-dir").map(PathBuf::from);
        let choice = ClusterChoice { cluster: line.take("--cluster"), data_dir };
        let chosen = match self.root {
            // The clusters of this host say nothing about an image of another.
            Some(_) => choice.named_or_default()?,
            None => choice.decide(Intent::Use)?,
        };
        if !matches!(chosen.reason, Reason::UpRuns | Reason::Default) {
            line.set("--data-dir", chosen.cluster.data_dir.display());
        }
        chosen.announce();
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

/// Replaces a token with the name of its file: all users can read units and command lines.
fn take_token(arguments: &mut CommandLine, role: &str) -> Option<String> {
    let token = arguments.take("--token")?;
    arguments.set("--token-file", systemd::installed_token(role).display());
    Some(token)
}

/// The role of the installed service that runs a data directory, at the latest after a reboot.
pub fn role_of(data_dir: &Path) -> Option<&'static str> {
    CLUSTER_ROLES.into_iter().find(|role| {
        base::textfile::read(&Service::new(None, role).unit)
            .is_ok_and(|text| unit::runs(&text, data_dir))
    })
}

fn start(unit: &str, role: &str, path: &Path) -> anyhow::Result<()> {
    if !CLUSTER_ROLES.contains(&role) {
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
        for Service { name, unit, link, token } in &services {
            if is_live {
                require_root()?;
                systemctl(&["stop", name])?;
            }
            [link, token, unit].into_iter().try_for_each(|path| files::remove(path))?;
            println!("removed {}", unit.display());
        }
        if is_live {
            systemctl(&["daemon-reload"])?;
        }
        eprintln!("note: binary, data and pods stay; `coracle clean --data-dir` ends the pods");
        Ok(())
    }
}
