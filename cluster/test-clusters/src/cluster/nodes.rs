//! The hollow nodes of a test cluster.
//!
//! Their Node objects are their only record, so a saved state and a reset bring them back as they were.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use async_trait::async_trait;
use base::clock::Clock;
use client::Connector;
use client::light::Node;
use kube::Api;
use kubelet_lite::hollow::{Hollow, Rules};
use kubelet_lite::pod::time::Time;
use kubelet_lite::{Kubelet, KubeletConfig, KubeletServer, LiveNodes, rest};
use objects::fields::items;
use run::api::admin;
use run_admin::node_objects::{delete_objects, set_conditions};
use run_process::control::Refusal;
use run_process::supervisor::{Stage, Supervisor};
use serde_json::{Value, json};
use settings::cluster::PartOptions;
use tokio::net::TcpListener;
use tokio::sync::Mutex;

use super::Setup;
use super::components::CHECK_INTERVAL;
use super::hollow_node::{HollowNode, RANGE_PREFIX};
use super::kubelet_tls::KubeletTls;
use crate::nodes::{Fleet, NewNode, NodeState, NodeSummary};

const NODES: &str = "/api/v1/nodes";
/// Far longer than a registration takes, unless a policy or a webhook of the test refuses it.
const READY_TIMEOUT: Duration = Duration::from_secs(30);

pub struct Nodes {
    pub rules: Rules,
    parts: PartOptions,
    adopts: bool,
    directory: PathBuf,
    clock: Clock,
    supervisor: Supervisor,
    connector: Connector,
    admin: kube::Client,
    tls: KubeletTls,
    /// The nodes that run, as their server sees them.
    served: LiveNodes,
    state: Mutex<State>,
}

struct State {
    /// The number of nodes to which the first start fills up.
    first_count: Option<u32>,
    /// The kubelets' server and its port, between a start and a stop.
    server: Option<(Stage, u16)>,
    members: BTreeMap<String, Member>,
}

struct Member {
    kubelet: Kubelet,
    /// `None` while the node is stopped.
    running: Option<Stage>,
}

impl Member {
    fn start(&mut self, supervisor: &Supervisor) {
        let stage = supervisor.stage();
        stage.part("kubelet", self.kubelet.clone(), Kubelet::run);
        self.running = Some(stage);
    }

    async fn stop(&mut self) {
        if let Some(stage) = self.running.take() {
            stage.stop().await;
        }
    }

    fn state(&self) -> NodeState {
        if self.running.is_some() { NodeState::Running } else { NodeState::Stopped }
    }

    fn has_registered(&self) -> bool {
        *self.kubelet.registered().borrow()
    }
}

impl Nodes {
    pub fn new(
        setup: &Setup,
        supervisor: &Supervisor,
        connector: &Connector,
        tls: KubeletTls,
    ) -> Self {
        let state =
            State { first_count: Some(setup.nodes), server: None, members: BTreeMap::new() };
        Self {
            rules: Rules::default(),
            parts: setup.parts.clone(),
            adopts: setup.adopts_nodes,
            directory: setup.directory.join("nodes"),
            clock: setup.clock.clone(),
            supervisor: supervisor.clone(),
            connector: connector.clone(),
            admin: admin(connector),
            tls,
            served: kubelet_lite::Nodes::new(Vec::new()).into(),
            state: Mutex::new(state),
        }
    }

    /// Starts a kubelet with an empty runtime for each hollow Node, also after [`Self::stop`].
    pub async fn start(&self) -> anyhow::Result<()> {
        let mut state = self.state.lock().await;
        let objects = self.objects().await?;
        let mut nodes: Vec<_> = match self.adopts {
            true => HollowNode::adopt(&objects),
            false => objects.iter().filter_map(HollowNode::of_object).collect(),
        };
        if let Some(count) = state.first_count.take() {
            if !self.parts.no_local_volumes {
                controller_manager::install_hollow_class(&self.admin).await?;
            }
            let missing = (count as usize).saturating_sub(nodes.len());
            let new = HollowNode::free(&objects).take(missing);
            nodes.extend(new.map(|node| (node, NodeState::Running)));
            for (node, _) in &nodes {
                self.mark(node, &objects)
                    .await
                    .context("cannot set --node-label and --node-taint")?;
            }
        }
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        super::outbound::allow(listener.local_addr()?);
        let (port, stage) = (listener.local_addr()?.port(), self.supervisor.stage());
        let (tls, served) = (self.tls.server.clone(), self.served.clone());
        stage.vital("kubelet-listener", |stop| KubeletServer::serve(listener, tls, served, stop));
        state.server = Some((stage, port));
        for (node, wanted) in nodes {
            let mut member = self.member(&node, port);
            if wanted == NodeState::Running {
                member.start(&self.supervisor);
            }
            state.members.insert(node.name, member);
        }
        self.serve(&state);
        Ok(())
    }

    /// True if all nodes that run are ready.
    pub async fn are_ready(&self) -> bool {
        let state = self.state.lock().await;
        let running: Vec<_> =
            state.members.iter().filter(|(_, one)| one.running.is_some()).collect();
        // First, because it takes no request. Until then the Node may be that of a saved state.
        if !running.iter().all(|(_, member)| member.has_registered()) {
            return false;
        }
        for (name, _) in running {
            if !self.is_ready(name).await {
                return false;
            }
        }
        true
    }

    pub async fn stop(&self) {
        let mut state = self.state.lock().await;
        while let Some((_, mut member)) = state.members.pop_first() {
            member.stop().await;
        }
        self.serve(&state);
        if let Some((stage, _)) = state.server.take() {
            stage.stop().await;
        }
    }

    async fn objects(&self) -> anyhow::Result<Vec<Value>> {
        let list: Value = rest::get(&self.admin, NODES).await.context("cannot list the nodes")?;
        Ok(items(&list, "items").to_vec())
    }

    /// With the administrator's rights, and before the kubelet starts, so that no pod sees the Node without them.
    async fn mark(&self, node: &HollowNode, saved: &[Value]) -> kube::Result<()> {
        let marks = &self.parts.marks;
        if marks.node_label.is_empty() && marks.node_taint.is_empty() {
            return Ok(());
        }
        let saved = saved.iter().find(|saved| saved["metadata"]["name"] == node.name);
        let (object, path) = (node.object(marks, saved), format!("{NODES}/{}", node.name));
        let _: Value = match saved {
            Some(_) => rest::patch(&self.admin, &path, rest::PatchKind::Merge, &object).await?,
            None => rest::create(&self.admin, NODES, &object).await?,
        };
        Ok(())
    }

    fn member(&self, node: &HollowNode, port: u16) -> Member {
        let runtime = Hollow::with_clock(node.range, RANGE_PREFIX, self.clock.clone());
        let runtime = Arc::new(runtime.with_rules(self.rules.clone()));
        let (connector, root) = (self.connector.clone(), self.directory.join(&node.name));
        let address = Ipv4Addr::LOCALHOST.into();
        let mut config = KubeletConfig::new(&node.name, connector, runtime, root, address, port);
        config.pod_cidr = node.pod_cidr();
        config.capacity = node.capacity.clone();
        config.clock = self.clock.clone();
        run::assembly::kubelet(&self.parts.kubelet, &mut config);
        Member { kubelet: Kubelet::new(config), running: None }
    }

    fn serve(&self, state: &State) {
        let running = state.members.values().filter(|member| member.running.is_some());
        let handles = running.map(|member| member.kubelet.handle()).collect();
        self.served.set(kubelet_lite::Nodes::new(handles));
    }

    async fn is_ready(&self, name: &str) -> bool {
        let taints = ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"];
        Api::<Node>::all(self.admin.clone()).get(name).await.is_ok_and(|node| {
            node.is_ready()
                && node.spec.taints.iter().all(|own| taints.iter().all(|key| own.key != *key))
        })
    }

    async fn until_ready(&self, name: &str) -> Result<(), Refusal> {
        let ready = async {
            while !self.is_ready(name).await {
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        };
        tokio::time::timeout(READY_TIMEOUT, ready).await.map_err(|_| {
            Refusal::timeout(format!(
                "node {name} runs, but is not Ready after {READY_TIMEOUT:?}; the cluster's log tells why"
            ))
        })
    }

    /// Writes what the node controller would write after its grace period, so that no test waits for that.
    async fn mark_unreachable(&self, name: &str) -> kube::Result<()> {
        let now = Time(self.clock.now().as_second());
        let conditions = ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"].map(|kind| {
            json!({"type": kind, "status": "Unknown", "lastTransitionTime": now,
                "reason": "NodeStatusUnknown", "message": "Kubelet stopped posting node status."})
        });
        set_conditions(&self.admin, name, &conditions).await
    }
}

#[async_trait]
impl Fleet for Nodes {
    async fn list(&self) -> Vec<NodeSummary> {
        let state = self.state.lock().await;
        let mut all = Vec::new();
        for (name, member) in &state.members {
            all.push(NodeSummary { name: name.clone(), state: member.state() });
        }
        all
    }

    async fn add(&self, request: NewNode) -> Result<NodeSummary, Refusal> {
        let mut state = self.state.lock().await;
        let port = state.server.as_ref().map(|(_, port)| *port);
        let port =
            port.ok_or_else(|| Refusal::conflict("the cluster is being reset or stopped"))?;
        let free = HollowNode::free(&self.objects().await?).next();
        let free = free.ok_or_else(|| Refusal::conflict("no range is left for a node's pods"))?;
        let node = free.with_request(&request)?;
        if state.members.contains_key(&node.name) {
            return Err(Refusal::conflict(format!(
                "node {} exists: choose another name",
                node.name
            )));
        }
        // The API checks the name, and a kubelet may not give itself every label.
        let own = json!({"metadata": {"labels": request.labels}});
        let object = objects::patch::merge(&node.object(&self.parts.marks, None), &own);
        rest::create::<Value>(&self.admin, NODES, &object).await.map_err(refusal)?;
        let mut member = self.member(&node, port);
        member.start(&self.supervisor);
        state.members.insert(node.name.clone(), member);
        self.serve(&state);
        self.until_ready(&node.name).await?;
        Ok(NodeSummary { name: node.name, state: NodeState::Running })
    }

    async fn set_state(&self, name: &str, wanted: NodeState) -> Result<(), Refusal> {
        let mut state = self.state.lock().await;
        let member = state.members.get_mut(name).ok_or_else(|| unknown(name))?;
        match wanted {
            NodeState::Stopped => member.stop().await,
            NodeState::Running if member.running.is_none() => member.start(&self.supervisor),
            NodeState::Running => {}
        }
        self.serve(&state);
        match wanted {
            NodeState::Stopped => self.mark_unreachable(name).await.map_err(refusal),
            NodeState::Running => self.until_ready(name).await,
        }
    }

    async fn remove(&self, name: &str) -> Result<(), Refusal> {
        let mut state = self.state.lock().await;
        state.members.get_mut(name).ok_or_else(|| unknown(name))?.stop().await;
        self.serve(&state);
        delete_objects(&self.admin, name).await.map_err(refusal)?;
        state.members.remove(name);
        Ok(())
    }
}

fn unknown(name: &str) -> Refusal {
    Refusal::not_found(format!(
        "there is no simulated node {name}; `coracle test node ls` has them all"
    ))
}

fn refusal(error: kube::Error) -> Refusal {
    Refusal::conflict(rest::message(error))
}
