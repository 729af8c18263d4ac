//! The roster, and its counterparts on disk, on the bridge and in the API server.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use apiserver::ApiServer;
use client::light::Node;
use container_runtime::containers::Containers;
use kube::api::{Api, ListParams};
use local::nodes::{DIRECTORY, Roster};
use local::reserve;

use super::places::Places;
use crate::node::pod_network::{self, PodNetwork};
use crate::up::control_plane::ControlPlane;
use crate::up::directory::DataDir;

pub struct Neighbourhood {
    pub(super) roster: Roster,
    pub(super) runtime: Arc<Containers>,
    pub(super) network: PodNetwork,
    pub(super) admin: kube::Client,
    /// Name of the first node.
    pub(super) first: String,
    data_dir: PathBuf,
    apiserver: Arc<ApiServer>,
}

impl Neighbourhood {
    /// Completes `roster` for `--nodes wanted`. Starts no node.
    pub async fn open(
        roster: Roster,
        wanted: u32,
        runtime: Arc<Containers>,
        data_dir: &DataDir,
        cluster: &ControlPlane,
    ) -> anyhow::Result<Self> {
        let network = PodNetwork::read(&data_dir.runtime())?.context("the pods have no network")?;
        let mut opened = Self {
            roster,
            runtime,
            network,
            admin: cluster.admin(),
            first: cluster.name.clone(),
            data_dir: data_dir.path().to_owned(),
            apiserver: cluster.apiserver.clone(),
        };
        if let Err(error) = opened.settle(wanted).await {
            pod_network::release(&opened.network.names()).await;
            return Err(error);
        }
        Ok(opened)
    }

    async fn settle(&mut self, wanted: u32) -> anyhow::Result<()> {
        let mut roster = self.roster.clone();
        if wanted > 1 || !roster.neighbours.is_empty() {
            roster = self.places().await?.settle(roster, wanted)?;
        }
        self.commit(roster)?;
        // Pods that outlived a crash while their node was being stopped.
        if let Err(error) = self.end_stopped_pods().await {
            tracing::warn!("{error:#}");
        }
        Ok(())
    }

    pub(super) async fn places(&self) -> anyhow::Result<Places> {
        let nodes = Api::<Node>::all(self.admin.clone()).list(&ListParams::default()).await;
        let nodes = nodes.context("cannot list the Nodes")?.items;
        let ranges = nodes.iter().filter_map(|node| node.spec.pod_cidr.as_ref()?.parse().ok());
        let names = nodes.iter().filter_map(|node| node.metadata.name.clone());
        Ok(Places {
            cluster: self.network.cluster_cidr,
            first: self.network.pod_cidr,
            names: names.chain([self.first.clone()]).collect(),
            ranges: ranges.collect(),
        })
    }

    /// The file comes first: the next start makes the rest agree with it.
    pub(super) fn commit(&mut self, roster: Roster) -> anyhow::Result<()> {
        if roster != self.roster {
            reserve::spend_on(&self.data_dir, || roster.write(&self.data_dir))?;
            self.roster = roster;
        }
        self.apiserver.set_neighbours(self.roster.names());
        let ranges = self.roster.neighbours.iter().map(|one| (one.name.clone(), one.range));
        network::neighbour::set(&self.network.names(), &self.network.directory, ranges.collect())
            .context("cannot give the nodes their addresses")
    }

    pub(super) async fn end_stopped_pods(&self) -> anyhow::Result<()> {
        let running = self.roster.neighbours.iter().filter(|one| !one.stopped);
        let running: Vec<String> = running.map(|one| one.name.clone()).collect();
        self.runtime.retain_neighbours(&running).await.context("cannot stop the pods of a node")
    }

    /// The kubelet's directory of a neighbour.
    pub(super) fn directory(&self, name: &str) -> PathBuf {
        self.data_dir.join(DIRECTORY).join(name)
    }

    /// A remark if the number of nodes is not that of `--nodes`.
    pub fn note(&self, wanted: u32) -> Option<String> {
        let (count, all) = (self.roster.neighbours.len() + 1, self.roster.neighbours.iter());
        let stopped = all.filter(|one| one.stopped).count();
        (count != wanted as usize || stopped > 0).then(|| {
            format!(
                "the cluster keeps the nodes that it had: {count}, of which {stopped} stopped; \
                 `coracle node` lists, adds, starts and removes them"
            )
        })
    }
}
