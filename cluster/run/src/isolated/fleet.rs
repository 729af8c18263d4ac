//! The running isolated nodes of a cluster: their start and their end.

use std::collections::BTreeMap;
use std::net::IpAddr;

use anyhow::{Context, anyhow};
use container_runtime::containers::nest;
use container_runtime::image::Store;
use futures::future::{join_all, select_all, try_join_all};
use local::data_dir::{self, Entry};
use local::isolated::Isolated;
use local::nodes::Roster;
use local::{files, reserve};
use network::isolation::address;
use network::switch::Switch;
use tokio::sync::watch;

use super::admission::{self, Admission};
use super::cgroups;
use super::init::Order;
use super::plan::{Entrance, Plan};
use super::process::{Launch, Process};
use crate::endpoint::NodeState;
use crate::host::rootless;
use crate::up::identity;
use crate::up::space::READ_ONLY;

const ROLE_LABEL: &str = "node-role.kubernetes.io/control-plane";

pub struct Fleet {
    pub plan: Plan,
    pub switch: Switch,
    pub all: Isolated,
    /// The roster's last value of `--nodes`.
    pub declared: u32,
    /// For the administrator's kubeconfig.
    pub api_url: String,
    pub running: BTreeMap<u32, Running>,
    /// The control planes that can answer.
    pub serving: watch::Sender<Vec<IpAddr>>,
    /// Of all nodes, by their names.
    pub states: watch::Sender<BTreeMap<String, NodeState>>,
}

pub struct Running {
    pub process: Process,
    pub is_paused: bool,
    pub is_cut: bool,
}

impl Fleet {
    /// Starts the nodes that are not stopped, and returns the first one's notes once all are ready.
    pub async fn start_all(&mut self) -> anyhow::Result<Vec<String>> {
        self.set_former_members_aside()?;
        let wanted =
            self.all.nodes.iter().filter(|(_, node)| !node.stopped).map(|(number, _)| *number);
        let (control_planes, workers): (Vec<_>, Vec<_>) =
            wanted.partition(|number| self.all.is_control_plane(*number));
        let (members, new): (Vec<_>, Vec<_>) =
            control_planes.into_iter().partition(|number| self.has_joined(*number));
        // Together, because none is ready without a quorum.
        for number in &members {
            self.launch(*number).await?;
        }
        let announced = members.iter().map(|number| self.announced(*number));
        let mut notes = try_join_all(announced).await?.swap_remove(0);
        if notes.iter().any(|note| note == READ_ONLY) {
            // No node can join or turn ready, and the start has to end so that somebody can make room.
            for number in
                workers.into_iter().filter(|number| self.has_joined(*number)).collect::<Vec<_>>()
            {
                self.launch(number).await?;
            }
            return Ok(notes);
        }
        // The store takes one new member at a time.
        for number in &new {
            self.launch(*number).await?;
            self.announced(*number).await?;
        }
        if !workers.is_empty() {
            self.admission()?.await_dns().await;
        }
        let mut failures = Vec::new();
        for number in &workers {
            failures.extend(self.launch(*number).await.err());
        }
        let ready = join_all(self.running.keys().map(|number| self.await_ready(*number))).await;
        for failure in failures.into_iter().chain(ready.into_iter().filter_map(Result::err)) {
            // A cluster that has run needs its API all the more.
            if !identity::has_run(&self.plan.data_dir) {
                return Err(failure);
            }
            notes.push(format!("{failure:#}").replace('\n', "; "));
        }
        Ok(notes)
    }

    /// After a restore, the first control plane founds the store anew. The others would outvote it with the old one.
    fn set_former_members_aside(&self) -> anyhow::Result<()> {
        let data_dir = &self.plan.data_dir;
        if Entry::Server.at(data_dir).try_exists()? {
            return Ok(());
        }
        for number in 2..=self.all.control_planes {
            let own = self.all.store_directory(data_dir, number);
            if own.exists() {
                let aside = own.with_extension(format!("replaced-{}", local::output::stamp()));
                files::rename(&own, &aside)?;
                tracing::warn!(
                    "the former store of {} is in {}",
                    self.all.name(number),
                    aside.display()
                );
            }
        }
        Ok(())
    }

    fn has_joined(&self, number: u32) -> bool {
        let data_dir = &self.plan.data_dir;
        let mark = match self.all.is_control_plane(number) {
            _ if number == 1 => return true,
            true => Entry::Identity.at(&self.all.store_directory(data_dir, number)),
            false => Entry::AgentKubeconfig.at(&self.all.kubelet(data_dir, number)),
        };
        mark.symlink_metadata().is_ok_and(|file| file.len() > 0)
    }

    pub fn admission(&self) -> anyhow::Result<Admission> {
        Admission::open(&self.plan.data_dir)
    }

    /// The number of a control plane that can answer.
    pub fn require_api(&self) -> anyhow::Result<u32> {
        let first = self.control_planes().next();
        first.context("no control plane can answer: start, resume or heal one first")
    }

    fn control_planes(&self) -> impl Iterator<Item = u32> {
        let all = self.running.range(..=self.all.control_planes);
        all.filter(|(_, node)| !node.is_paused && !node.is_cut).map(|(number, _)| *number)
    }

    /// Starts a node's processes, and does not wait for its readiness.
    pub async fn launch(&mut self, number: u32) -> anyhow::Result<()> {
        match self.spawn(number).await {
            Ok(process) => {
                self.running.insert(number, Running { process, is_paused: false, is_cut: false });
                self.publish();
                Ok(())
            }
            Err(error) => {
                self.release(number).await;
                Err(error.context(format!("cannot start node {}", self.all.name(number))))
            }
        }
    }

    async fn spawn(&self, number: u32) -> anyhow::Result<Process> {
        let (all, data_dir) = (&self.all, &self.plan.data_dir);
        let entrance = match all.is_control_plane(number) {
            _ if self.has_joined(number) => Entrance::None,
            true => Entrance::ServerToken(base::textfile::read(&Entry::ServerToken.at(data_dir))?),
            false => {
                let (admission, name) = (self.admission()?, all.name(number));
                let taints = self.plan.options.parts.marks.taints(number);
                within_time(admission.invite(&name, &taints, self.require_api()?)).await?
            }
        };
        files::private_directory(&all.directory(data_dir, number))?;
        if number > 1 && all.is_control_plane(number) {
            files::private_directory(&all.store_directory(data_dir, number))?;
        }
        let group = cgroups::of_node(data_dir, number)?;
        let cgroup = (rootless::is_root() || nest::is_delegated()).then_some(group);
        cgroup
            .iter()
            .try_for_each(|group| nest::create(group))
            .context("cannot create its cgroup")?;
        self.switch.attach(number)?;
        let launch = Launch {
            number,
            spec: self.plan.spec(all, number, cgroup, entrance),
            program: self.plan.program.clone(),
            api_url: (number == 1).then(|| self.api_url.clone()),
            log: all.log(data_dir, number),
        };
        launch.start(self.switch).await
    }

    /// A control plane may take as long as its store needs.
    async fn announced(&self, number: u32) -> anyhow::Result<Vec<String>> {
        let notes = self.running[&number].process.announced().await;
        notes.with_context(|| format!("node {}", self.all.name(number)))
    }

    pub async fn await_ready(&self, number: u32) -> anyhow::Result<()> {
        let (name, process) = (self.all.name(number), &self.running[&number].process);
        let mut labels = BTreeMap::from_iter(
            self.all.is_control_plane(number).then(|| (ROLE_LABEL.to_owned(), String::new())),
        );
        labels.extend(self.plan.options.parts.marks.labels(number));
        labels.extend(self.all.nodes[&number].labels.clone());
        let ready = async {
            process.announced().await?;
            let admission = self.admission()?;
            admission.label(&name, &labels).await;
            admission.await_ready(&name).await;
            Ok(())
        };
        let outcome = tokio::select! {
            outcome = within_time(ready) => outcome,
            cause = process.ended() => Err(anyhow!(cause)),
        };
        outcome
            .with_context(|| format!("node {name} is not ready (see `coracle logs --node {name}`)"))
    }

    /// Ends a node and its pods. Idempotent.
    pub async fn halt(&mut self, number: u32) {
        if let Some(node) = self.running.remove(&number) {
            self.publish();
            node.process.stop(Order::Stop).await;
            self.release(number).await;
        }
    }

    /// The workers first, while they still reach the API.
    pub async fn halt_all(&mut self, order: Order) {
        let workers = self.running.split_off(&(self.all.control_planes + 1));
        for nodes in [workers, std::mem::take(&mut self.running)] {
            join_all(nodes.values().map(|node| node.process.stop(order))).await;
            join_all(nodes.keys().map(|number| self.release(*number))).await;
        }
    }

    /// Frees what a node held, once its processes are gone.
    async fn release(&self, number: u32) {
        let (name, data_dir) = (self.all.name(number), &self.plan.data_dir);
        let release = async {
            self.switch.detach(number).await?;
            nest::remove(&cgroups::of_node(data_dir, number)?)?;
            anyhow::Ok(Store::open(data_dir::images_path(data_dir))?.release_node(&name)?)
        };
        if let Err(error) = release.await {
            tracing::warn!("node {name} has left something: {error:#}");
        }
    }

    /// Waits until a node ends by itself, and returns its number and the cause.
    pub async fn next_end(&self) -> (u32, String) {
        let ends = self.running.iter().map(|(number, node)| {
            let (number, end) = (*number, node.process.ended());
            Box::pin(async move { (number, end.await) })
        });
        match Vec::from_iter(ends) {
            ends if ends.is_empty() => std::future::pending().await,
            ends => select_all(ends).await.0,
        }
    }

    /// The file comes first: the next start makes the rest agree with it.
    pub fn commit(&mut self, all: Isolated) -> anyhow::Result<()> {
        if all != self.all {
            let roster =
                Roster { declared: self.declared, neighbours: vec![], isolated: Some(all.clone()) };
            reserve::spend_on(&self.plan.data_dir, || roster.write(&self.plan.data_dir))?;
            self.all = all;
            self.publish();
        }
        Ok(())
    }

    /// Tells the relays and `coracle status` of a change.
    pub fn publish(&self) {
        self.serving
            .send_replace(self.control_planes().map(|number| address(number).into()).collect());
        let state = |number: &u32| match self.running.get(number) {
            None => NodeState::Stopped,
            Some(node) if node.is_paused => NodeState::Paused,
            Some(node) if node.is_cut => NodeState::Cut,
            Some(_) => NodeState::Running,
        };
        let numbers = self.all.nodes.keys();
        self.states
            .send_replace(numbers.map(|number| (self.all.name(*number), state(number))).collect());
    }
}

pub async fn within_time<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let outcome = tokio::time::timeout(admission::TIMEOUT, work).await;
    outcome.unwrap_or_else(|_| Err(anyhow!("waited for {:?}", admission::TIMEOUT)))
}
