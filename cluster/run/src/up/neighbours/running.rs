//! The start, the stop and the removal of neighbours.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, bail};
use certs::LiveServer;
use kubelet_lite::layout::Layout;
use kubelet_lite::pod::time::Time;
use kubelet_lite::runtime::host::mounts::remove_directory;
use kubelet_lite::volume::setup::unmount_all;
use kubelet_lite::{KubeletConfig, KubeletServer};
use local::nodes::Neighbour;
use network::{ipam, node_netns};
use tokio_util::sync::CancellationToken;

use super::neighbourhood::Neighbourhood;
use super::places;
use crate::node_objects::{delete_objects, mark_stopped};
use crate::supervisor::{Stage, Supervisor};
use crate::up::kubelets::Launcher;
use crate::up::published::PublishedPorts;
use crate::up::ready;

pub struct Neighbours {
    pub neighbourhood: Neighbourhood,
    /// The configuration of the first node's kubelet.
    pub template: KubeletConfig,
    pub launcher: Launcher,
    pub ports: PublishedPorts,
    pub tls: LiveServer,
    pub supervisor: Supervisor,
    /// By their names.
    pub running: BTreeMap<String, Stage>,
}

impl Neighbours {
    /// Starts those that were not stopped. Returns their names, with the tokens of [`Launcher::start`].
    pub fn launch_all(&mut self) -> anyhow::Result<Vec<(String, CancellationToken)>> {
        let mut wanted = self.neighbourhood.roster.neighbours.clone();
        wanted.retain(|neighbour| !neighbour.stopped);
        wanted.iter().map(|one| Ok((one.name.clone(), self.launch(one)?))).collect()
    }

    fn launch(&mut self, neighbour: &Neighbour) -> anyhow::Result<CancellationToken> {
        let Neighbour { number, name, range, labels, .. } = neighbour;
        let (address, published) = (ipam::gateway(*range), self.ports.bind(*number)?);
        // With root, the first node has the usual port at all addresses.
        let listener = node_netns::listen(SocketAddr::from((address, 0)))
            .with_context(|| format!("cannot listen on {address} for the kubelet of {name}"))?;
        let config = KubeletConfig {
            node_name: name.clone(),
            runtime: Arc::new(self.neighbourhood.runtime.for_neighbour(name.clone(), *range)),
            root_dir: self.neighbourhood.directory(name),
            pod_logs: self.template.pod_logs.for_neighbour(name),
            node_ip: address.into(),
            kubelet_port: listener.local_addr()?.port(),
            pod_cidr: range.to_string(),
            is_neighbour: true,
            static_pods: None,
            built_in: None,
            ..self.template.clone()
        };
        let stage = self.supervisor.stage();
        let (handle, settled) = self.launcher.start(&stage, *number, config, labels);
        let (tls, nodes) = (self.tls.clone(), kubelet_lite::Nodes::new(vec![handle]));
        stage.vital("kubelet-listener", |stop| KubeletServer::serve(listener, tls, nodes, stop));
        published.serve(&stage, address);
        self.running.insert(name.clone(), stage);
        Ok(settled)
    }

    /// Returns the line for the user, as the other requests do.
    pub(super) async fn add(&mut self, labels: BTreeMap<String, String>) -> anyhow::Result<String> {
        let mut roster = self.neighbourhood.roster.clone();
        let next = self.neighbourhood.places().await?.next(&roster)?;
        let name = next.name.clone();
        places::insert(&mut roster, Neighbour { labels, stopped: true, ..next });
        self.neighbourhood.commit(roster)?;
        self.start(&name).await.with_context(|| format!("node {name} was added, but does not run"))
    }

    pub(super) async fn start(&mut self, node: &str) -> anyhow::Result<String> {
        let neighbour = self.find(node)?;
        let name = &neighbour.name;
        if self.running.contains_key(name) {
            return Ok(format!("node {name} runs already"));
        }
        let settled = self.launch(&neighbour)?;
        if let Err(error) = self.set_stopped(name, Stopped::No) {
            self.halt(name).await?;
            return Err(error);
        }
        ready::wait_for_node(self.neighbourhood.admin.clone(), name, &settled).await?;
        Ok(format!("node {name} is ready"))
    }

    pub(super) async fn stop(&mut self, node: &str) -> anyhow::Result<String> {
        let Neighbour { name, stopped, .. } = self.find(node)?;
        self.set_stopped(&name, Stopped::Yes)?;
        self.halt(&name).await?;
        if stopped {
            return Ok(format!("node {name} is stopped already"));
        }
        let now = Time(self.template.clock.now().as_second());
        mark_stopped(&self.neighbourhood.admin, &name, now)
            .await
            .context("the node is stopped, and its Node does not tell")?;
        Ok(format!("node {name} is stopped"))
    }

    /// The roster changes last, so that a removal which was cut short can be repeated.
    pub(super) async fn remove(&mut self, node: &str) -> anyhow::Result<String> {
        let name = self.find(node)?.name;
        self.set_stopped(&name, Stopped::Yes)?;
        self.halt(&name).await?;
        delete_objects(&self.neighbourhood.admin, &name)
            .await
            .context("cannot delete the Node and its pods")?;
        let logs = self.template.pod_logs.for_neighbour(&name);
        let directory = self.neighbourhood.directory(&name);
        let remove = move || {
            let removed = logs.discard(&Layout::new(&directory));
            let removed = removed.and_then(|()| remove_directory(&directory));
            removed.with_context(|| format!("cannot remove {}", directory.display()))
        };
        tokio::task::spawn_blocking(remove).await??;
        let mut roster = self.neighbourhood.roster.clone();
        roster.neighbours.retain(|neighbour| neighbour.name != name);
        self.neighbourhood.commit(roster)?;
        Ok(format!("node {name} is removed"))
    }

    /// By its name or its number.
    fn find(&self, node: &str) -> anyhow::Result<Neighbour> {
        let Neighbourhood { roster, first, .. } = &self.neighbourhood;
        if node == first || node == "1" {
            bail!(
                "{first} is the first node, which runs with the control plane; `coracle down` stops \
                 the whole cluster"
            );
        }
        let is_meant = |one: &&Neighbour| one.name == node || one.number.to_string() == node;
        let found = roster.neighbours.iter().find(is_meant).cloned();
        found.with_context(|| format!("this host has no node {node}; see `coracle node ls`"))
    }

    fn set_stopped(&mut self, name: &str, stopped: Stopped) -> anyhow::Result<()> {
        let mut roster = self.neighbourhood.roster.clone();
        for neighbour in roster.neighbours.iter_mut().filter(|one| one.name == name) {
            neighbour.stopped = stopped == Stopped::Yes;
        }
        self.neighbourhood.commit(roster)
    }

    /// Ends the kubelet, the pods and the mounts of a node that the roster has as stopped. Idempotent.
    async fn halt(&mut self, name: &str) -> anyhow::Result<()> {
        if let Some(stage) = self.running.remove(name) {
            stage.stop().await;
        }
        self.neighbourhood.end_stopped_pods().await?;
        unmount(&self.neighbourhood.directory(name)).await
    }

    /// The end of the cluster. The roster stays as it is.
    pub(super) async fn shut_down(self) {
        for stage in self.running.values() {
            stage.stop().await;
        }
        let Self { neighbourhood, .. } = self;
        if let Err(error) = neighbourhood.runtime.retain_neighbours(&[]).await {
            tracing::error!(%error, "cannot stop all pods");
        }
        for name in neighbourhood.roster.names() {
            if let Err(error) = unmount(&neighbourhood.directory(&name)).await {
                tracing::error!("{error:#}");
            }
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stopped {
    Yes,
    No,
}

async fn unmount(directory: &Path) -> anyhow::Result<()> {
    let layout = Layout::new(directory);
    unmount_all(&layout).await.context("cannot unmount all volumes of pods")
}
