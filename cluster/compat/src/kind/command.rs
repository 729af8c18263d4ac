//! The dispatch of kind's commands, and those that list and delete.

use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use local::choice::Places;
use operate::cluster::{Cluster, Merge};

use super::arguments::{Arguments, Command, Create, Delete, Export, Get, Load};
use super::{create, logs, transfer};

/// The release of kind whose command line this follows.
pub const VERSION: &str = "0.33.0";

/// One call of kind.
pub(super) struct Call {
    pub places: Places,
    pub is_quiet: bool,
}

pub fn run(arguments: &Arguments) -> ExitCode {
    let call = Places::of_user().map(|places| Call { places, is_quiet: arguments.quiet });
    let Err(error) = call.and_then(|call| call.run(&arguments.command)) else {
        return ExitCode::SUCCESS;
    };
    eprintln!("ERROR: {}", local::output::error_text(&error));
    ExitCode::FAILURE
}

pub(super) fn context_of(name: &str) -> String {
    format!("kind-{name}")
}

/// The API's URL within the nodes' network.
fn internal_url(cluster: &Cluster) -> anyhow::Result<String> {
    let roster = local::nodes::Roster::read(&cluster.local.data_dir)?;
    ensure!(
        roster.isolated.is_some(),
        "the nodes of this cluster have no network of their own; leave out --internal"
    );
    Ok(run_isolated::internal_api_url(&roster))
}

impl Call {
    fn run(&self, command: &Command) -> anyhow::Result<()> {
        match command {
            Command::Create(Create::Cluster(creation)) => {
                create::run(self, creation).context("failed to create cluster")?;
            }
            Command::Delete(Delete::Cluster { name, file }) => {
                self.say(&format!("Deleting cluster {:?} ...", name.get()?));
                self.delete(name.get()?, &file.merge())?;
            }
            Command::Delete(Delete::Clusters { names, all, file }) => {
                let names = if *all { self.names()? } else { names.clone() };
                names.iter().try_for_each(|name| self.delete(name, &file.merge()))?;
                self.say(&format!("Deleted clusters: {names:?}"));
            }
            Command::Get(Get::Clusters) => {
                let names = self.names()?;
                self.list(&names, "No kind clusters found.");
                names.iter().for_each(|name| self.warn_if_stopped(name));
            }
            Command::Get(Get::Nodes { all_clusters: true, .. }) => {
                self.list(&self.nodes(&self.names()?)?, "No kind nodes for any cluster.");
            }
            Command::Get(Get::Nodes { name, .. }) => {
                self.warn_if_stopped(name.get()?);
                let none = format!("No kind nodes found for cluster {:?}.", name.get()?);
                self.list(&self.nodes(&[name.get()?.to_owned()])?, &none);
            }
            Command::Get(Get::Kubeconfig { name, address }) => {
                let cluster = self.require(name.get()?)?;
                let server =
                    address.is_internal().then(|| self.unique_url(&cluster)).transpose()?;
                base::file::make_output_private()?;
                println!("{}", cluster.kubeconfig(server.as_deref())?);
            }
            Command::Export(Export::Kubeconfig { name, file, address }) => {
                ensure!(
                    !address.is_internal(),
                    "a context always has the address on this machine; `kind get kubeconfig --internal` prints the other"
                );
                let context = self.require(name.get()?)?.export_context(&file.merge())?;
                self.say(&format!("Set kubectl context to {context:?}"));
            }
            Command::Export(Export::Logs { directory, name }) => {
                logs::export(self, name.get()?, directory.as_deref())?;
            }
            Command::Load(Load::DockerImage(images)) => {
                transfer::load(self, images, &["--from", transfer::engine()])?;
            }
            Command::Load(Load::ImageArchive(archives)) => transfer::load_archives(self, archives)?,
            Command::Version if self.is_quiet => println!("{VERSION}"),
            Command::Version => {
                let architecture =
                    std::env::consts::ARCH.replace("x86_64", "amd64").replace("aarch64", "arm64");
                println!(
                    "kind v{VERSION} coracle{} linux/{architecture}",
                    env!("CARGO_PKG_VERSION")
                );
            }
        }
        Ok(())
    }

    /// The internal URL, unless it would lead the pods of another cluster to their own API.
    fn unique_url(&self, cluster: &Cluster) -> anyhow::Result<String> {
        let url = internal_url(cluster)?;
        let twin = self.clusters()?.into_iter().find(|(_, other)| {
            other.local.data_dir != cluster.local.data_dir
                && other.local.is_running()
                && internal_url(other).is_ok_and(|theirs| theirs == url)
        });
        if let Some((name, _)) = twin {
            bail!(
                "{url} is also the internal address of cluster {name:?}, whose pods would reach their own API; \
                 clusters reach each other only if root creates them. For this cluster's own pods, leave out \
                 --internal and set the server to https://kubernetes.default.svc"
            );
        }
        if !run_process::host::rootless::is_root() {
            self.say("warning: without root, this address works only within this cluster");
        }
        Ok(url)
    }

    pub fn say(&self, line: &str) {
        if !self.is_quiet {
            eprintln!("{line}");
        }
    }

    /// Docker brings kind's clusters back after a reboot, so kind's users know no command for that.
    pub fn warn_if_stopped(&self, name: &str) {
        let cluster = self.places.named(name);
        if cluster.exists() && !cluster.is_running() {
            self.say(&format!(
                "warning: cluster {name:?} is not running; `coracle start {name}` brings it back"
            ));
        }
    }

    fn list(&self, lines: &[String], none: &str) {
        match lines.is_empty() {
            true => self.say(none),
            false => println!("{}", lines.join("\n")),
        }
    }

    /// The clusters of kind, with their names.
    fn clusters(&self) -> anyhow::Result<Vec<(String, Cluster)>> {
        let mut found = Vec::new();
        for cluster in self.places.list()?.into_iter().map(Cluster::new) {
            match (cluster.local.name.clone(), cluster.context()) {
                (Some(name), Ok(context)) if context == context_of(&name) => {
                    found.push((name, cluster))
                }
                (_, Ok(_)) => {}
                (_, Err(error)) => eprintln!(
                    "warning: {} is left out: {}",
                    cluster.local,
                    local::output::error_text(&error)
                ),
            }
        }
        Ok(found)
    }

    fn names(&self) -> anyhow::Result<Vec<String>> {
        Ok(self.clusters()?.into_iter().map(|(name, _)| name).collect())
    }

    pub fn find(&self, name: &str) -> anyhow::Result<Option<Cluster>> {
        Ok(self
            .clusters()?
            .into_iter()
            .find(|(known, _)| known == name)
            .map(|(_, cluster)| cluster))
    }

    pub fn require(&self, name: &str) -> anyhow::Result<Cluster> {
        self.warn_if_stopped(name);
        let advice = local::sudo::advice().unwrap_or("see `kind get clusters`");
        self.find(name)?.with_context(|| format!("unknown cluster {name:?}; {advice}"))
    }

    /// The nodes of those of the clusters that exist.
    pub fn nodes(&self, names: &[String]) -> anyhow::Result<Vec<String>> {
        let mut nodes = Vec::new();
        for (_, cluster) in self.clusters()?.iter().filter(|(name, _)| names.contains(name)) {
            nodes.extend(local::nodes::list(&cluster.local)?.into_iter().map(|node| node.name));
        }
        Ok(nodes)
    }

    fn delete(&self, name: &str, kubeconfig: &Merge) -> anyhow::Result<()> {
        let Some(cluster) = self.find(name)? else {
            let is_other =
                self.places.list()?.iter().any(|other| other.name.as_deref() == Some(name));
            ensure!(
                !is_other,
                "cluster {name:?} was not created by kind; `coracle rm {name}` deletes it"
            );
            return Ok(());
        };
        let nodes = local::nodes::list(&cluster.local).unwrap_or_default();
        cluster.delete(kubeconfig).with_context(|| format!("failed to delete cluster {name:?}"))?;
        let nodes: Vec<String> = nodes.into_iter().map(|node| node.name).collect();
        self.say(&format!("Deleted nodes: {nodes:?}"));
        Ok(())
    }
}
