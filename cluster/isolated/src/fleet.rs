//! The running nodes of a cluster that have processes of their own: their start and their end.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, anyhow, ensure};
use certs::cluster::{AuthorityKind, ClusterAuthority};
use client::https::Kubeconfig;
use container_runtime::containers::nest;
use container_runtime::image::Store;
use futures::FutureExt;
use futures::future::{LocalBoxFuture, join_all, select_all};
use jiff::Timestamp;
use kubelet_lite::checkpoint::blocking;
use kubelet_lite::confinement::Confinement;
use local::data_dir::{self, Entry};
use local::identity;
use local::nodes::Roster;
use local::{files, reserve};
use network::PodSettings;
use network::isolation::address;
use network::switch::{self, Switch};
use run_process::endpoint::NodeState;
use run_process::host::rootless;
use run_process::supervisor::Stage;
use serde_json::json;
use tokio::sync::watch;

use super::admission::{self, Admission};
use super::first_node::FirstNode;
use super::plan::{self, JoinCredentials, Plan};
use super::process::{Launch, Process};
use super::{cgroups, survivor};

const ROLE_LABEL: &str = "node-role.kubernetes.io/control-plane";
/// In a worker's directory: the cluster's authorities at the time of its invitation.
const INVITED_BY: &str = "invited-by.crt";

/// The nodes that one process keeps. The roster says which should run, and each change is written there first.
pub struct Fleet {
    pub(crate) plan: Plan,
    pub(crate) ground: Ground,
    pub roster: Roster,
    pub(crate) running: BTreeMap<u32, Running>,
    /// The control planes that can answer.
    pub serving: watch::Sender<Vec<IpAddr>>,
    /// The states of all nodes, by their names.
    pub states: watch::Sender<BTreeMap<String, NodeState>>,
}

/// The network that the nodes are attached to.
pub enum Ground {
    /// For isolated nodes. `api_url` is for the administrator's kubeconfig.
    Switch {
        switch: Switch,
        api_url: String,
    },
    FirstNode(Box<FirstNode>),
}

pub struct Running {
    pub process: Process,
    pub is_paused: bool,
    pub is_cut: bool,
    since: Timestamp,
    /// True once its init keeps its command running, and its Node has its labels.
    is_settled: AtomicBool,
    /// Serves the ports that are open only while the node runs.
    ports: Option<Stage>,
}

impl Running {
    async fn stop(&self) {
        self.process.stop().await;
        if let Some(ports) = &self.ports {
            ports.stop().await;
        }
    }
}

impl Fleet {
    pub(crate) fn new(plan: Plan, ground: Ground, roster: Roster) -> Self {
        let (serving, states) = Default::default();
        Self { plan, ground, roster, running: BTreeMap::new(), serving, states }
    }

    /// Applies to the nodes that start from now on, all of which have namespaces of their own.
    pub fn confine(&mut self, confinement: Confinement) -> anyhow::Result<()> {
        let confinement = Confinement { shares_namespaces: false, ..confinement };
        self.plan.confinement = Some(serde_json::to_string(&confinement)?);
        Ok(())
    }

    pub(crate) fn wanted_workers(&self) -> Vec<u32> {
        let mut members = self.roster.members();
        members.retain(|number, member| !self.is_control_plane(*number) && !member.stopped);
        members.into_keys().collect()
    }

    /// Starts the workers that are not stopped, and returns notes on those that fail. All other nodes are then
    /// ready, unless the store is read-only or the controllers come later.
    pub(crate) async fn start_workers(
        &mut self,
        is_read_only: bool,
    ) -> anyhow::Result<Vec<String>> {
        let waits = !is_read_only && !self.plan.options.parts.no_controller_manager;
        let mut failures = Vec::new();
        for number in self.wanted_workers() {
            if !is_read_only || self.has_joined(number) {
                failures.extend(self.launch(number).await.err());
            } else {
                let name = self.roster.name(number);
                failures.push(anyhow!(
                    "node {name} cannot join yet; `coracle node start {name}` starts it"
                ));
            }
        }
        if !waits && !is_read_only && self.running.keys().any(|number| !self.has_joined(*number)) {
            failures.push(anyhow!(
                "new nodes join only if a controller manager runs within {:?}; after that, `coracle node stop` and \
                 `start` let them try again",
                admission::TIMEOUT
            ));
        }
        let awaited = self.running.keys().filter(|_| waits);
        let ready = join_all(awaited.map(|number| self.await_ready(*number).boxed_local())).await;
        failures.extend(ready.into_iter().filter_map(Result::err));
        // A cluster that has run needs its API all the more.
        if waits && !failures.is_empty() && !identity::has_run(&self.plan.data_dir) {
            return Err(failures.swap_remove(0));
        }
        Ok(failures.iter().map(|failure| format!("{failure:#}").replace('\n', "; ")).collect())
    }

    pub(crate) fn is_control_plane(&self, number: u32) -> bool {
        number <= self.roster.control_planes()
    }

    pub(crate) fn has_joined(&self, number: u32) -> bool {
        let data_dir = &self.plan.data_dir;
        let mark = match self.roster.isolated.as_ref().filter(|_| self.is_control_plane(number)) {
            _ if number == 1 => return true,
            Some(all) => Entry::Identity.at(&all.store_directory(data_dir, number)),
            None => Entry::AgentKubeconfig.at(&self.roster.kubelet(data_dir, number)),
        };
        mark.symlink_metadata().is_ok_and(|file| file.len() > 0)
    }

    /// True if a worker may have missed a rotation of the authorities, or a restore of earlier ones.
    fn may_be_untrusted(&self, number: u32) -> bool {
        let directory = self.roster.directory(&self.plan.data_dir, number);
        let authorities = self.authorities().ok();
        // One that still runs has followed them, unless they changed while the cluster was down.
        let has_followed = || {
            let own = Kubeconfig::read(&Entry::AgentKubeconfig.at(&directory)).ok();
            let trusted = own.and_then(|own| own.authority_pem().ok());
            // A node has only the roots, encoded anew.
            let pki = Entry::Pki.at(&self.plan.data_dir);
            let own = ClusterAuthority::read(&pki, AuthorityKind::Kubernetes, &Default::default())
                .ok()
                .flatten();
            survivor::is_running(&directory)
                && own.is_some_and(|own| trusted.as_deref() == Some(own.roots_pem()))
        };
        std::fs::read(directory.join(INVITED_BY)).ok() != authorities && !has_followed()
    }

    /// True if a worker's client certificate is missing, or would not last through its start.
    fn lacks_certificate(&self, number: u32) -> bool {
        let directory = self.roster.directory(&self.plan.data_dir, number);
        let kubelet = self.roster.kubelet(&self.plan.data_dir, number);
        // An invitation would end the pods of a worker that still runs.
        let margin =
            if survivor::is_running(&directory) { Default::default() } else { admission::TIMEOUT };
        let now = time::OffsetDateTime::now_utc();
        admission::client_certificate(&directory, &kubelet)
            .is_none_or(|held| now < held.not_before() || held.not_after() <= now + margin)
    }

    fn authorities(&self) -> anyhow::Result<Vec<u8>> {
        let path = Entry::Pki.at(&self.plan.data_dir).join("ca.crt");
        std::fs::read(&path).with_context(files::cannot("read", &path))
    }

    /// A client with the administrator's rights.
    pub fn admin(&self) -> anyhow::Result<kube::Client> {
        Ok(self.admission()?.admin)
    }

    pub(crate) fn admission(&self) -> anyhow::Result<Admission> {
        let mut admission = Admission::open(&self.plan.data_dir)?;
        if let Ground::FirstNode(first) = &self.ground {
            admission.admin = first.admin.clone();
            admission.person = first.admin.clone();
        }
        Ok(admission)
    }

    /// The URL at which a worker reaches a control plane that can answer.
    pub(crate) fn require_api(&self) -> anyhow::Result<String> {
        let url = match &self.ground {
            Ground::Switch { .. } => self.control_planes().next().map(plan::api_url),
            Ground::FirstNode(_) => Some(FirstNode::api_url()),
        };
        url.context("no control plane can answer: start, resume or heal one first")
    }

    fn control_planes(&self) -> impl Iterator<Item = u32> {
        let all = self.running.range(..=self.roster.control_planes());
        all.filter(|(_, node)| !node.is_paused && !node.is_cut).map(|(number, _)| *number)
    }

    /// Starts a node's processes, and does not wait for its readiness.
    pub(crate) async fn launch(&mut self, number: u32) -> anyhow::Result<()> {
        let since = Timestamp::now();
        let spawned = async {
            let credentials = self.credentials(number).await?;
            let is_invited = matches!(credentials, JoinCredentials::Invitation { .. });
            anyhow::Ok((self.spawn(number, credentials).await?, is_invited))
        };
        match spawned.await {
            Ok(((process, ports), is_invited)) => {
                let is_settled = AtomicBool::new(false);
                let node =
                    Running { process, is_paused: false, is_cut: false, since, is_settled, ports };
                self.running.insert(number, node);
                if number == 1 {
                    network::shortcut::set_cut(false);
                }
                let mark = self.roster.directory(&self.plan.data_dir, number).join(INVITED_BY);
                if is_invited
                    && let Err(error) =
                        self.authorities().and_then(|all| files::write(&mark, files::PRIVATE, &all))
                {
                    tracing::warn!(
                        "node {} will join again at its next start: {error:#}",
                        self.roster.name(number)
                    );
                }
                self.publish();
                Ok(())
            }
            Err(error) => {
                self.release(number).await;
                Err(error.context(format!("cannot start node {}", self.roster.name(number))))
            }
        }
    }

    async fn credentials(&self, number: u32) -> anyhow::Result<JoinCredentials> {
        match (self.has_joined(number), self.is_control_plane(number)) {
            (false, true) => {
                let token = base::textfile::read(&Entry::ServerToken.at(&self.plan.data_dir))?;
                Ok(JoinCredentials::ServerToken(token))
            }
            (false, false) => self.invite(number).await,
            (true, false) if self.may_be_untrusted(number) || self.lacks_certificate(number) => {
                Ok(self.invite(number).await.unwrap_or_else(|error| {
                    tracing::warn!(
                        "node {} starts with its former keys: {error:#}",
                        self.roster.name(number)
                    );
                    JoinCredentials::None
                }))
            }
            (true, _) => Ok(JoinCredentials::None),
        }
    }

    async fn invite(&self, number: u32) -> anyhow::Result<JoinCredentials> {
        let key = Entry::Pki.at(&self.plan.data_dir).join("ca.key");
        ensure!(key.exists(), "its certificates cannot be signed without {}", key.display());
        ensure!(
            !self.plan.options.api.access.refuses_bootstrap_tokens(),
            "it joins by a bootstrap token, which --enable-bootstrap-token-auth=false refuses"
        );
        let mut spec = json!({"taints": self.plan.options.parts.marks.taints(number)});
        if let (Ground::FirstNode(first), Some(node)) =
            (&self.ground, self.roster.further_node(number))
        {
            (spec["podCIDR"], spec["podCIDRs"]) =
                (json!(node.range), json!(first.pod_ranges(node)));
        }
        let (admission, name) = (self.admission()?, self.roster.name(number));
        within_time(admission.invite(&name, spec, &self.require_api()?)).await
    }

    async fn spawn(
        &self,
        number: u32,
        credentials: JoinCredentials,
    ) -> anyhow::Result<(Process, Option<Stage>)> {
        let (roster, data_dir) = (&self.roster, &self.plan.data_dir);
        let directory = roster.directory(data_dir, number);
        files::private_directory(&directory)?;
        let group = cgroups::of_node(data_dir, number)?;
        let cgroup = (rootless::is_root() || nest::is_delegated()).then_some(group);
        cgroup
            .iter()
            .try_for_each(|group| nest::create(group))
            .context("cannot create its cgroup")?;
        let (program, log) = (self.plan.program.clone(), roster.log(data_dir, number));
        match &self.ground {
            Ground::Switch { switch, api_url } => {
                let all = roster.isolated.as_ref().context("the roster has no isolated nodes")?;
                if number > 1 && self.is_control_plane(number) {
                    files::private_directory(&all.store_directory(data_dir, number))?;
                }
                switch.attach(number)?;
                let (namespace, api_url) =
                    (switch::port(number), (number == 1).then(|| api_url.clone()));
                let spec = self.plan.spec(all, number, cgroup, credentials);
                Ok((Launch { namespace, spec, program, api_url, log }.start().await?, None))
            }
            Ground::FirstNode(first) => {
                let node = roster.further_node(number).context("the roster does not have it")?;
                let may_adopt = matches!(credentials, JoinCredentials::None);
                let spec =
                    first.prepare(&self.plan, (node, &directory), cgroup, credentials).await?;
                let namespace = first.link(number).namespace();
                let launch = Launch { namespace, spec, program, api_url: None, log };
                let (process, ports) = first.start((node, &directory), launch, may_adopt).await?;
                Ok((process, Some(ports)))
            }
        }
    }

    /// Waits for the node's command, and gives its Node its labels. Idempotent.
    async fn settle(&self, number: u32) -> anyhow::Result<()> {
        let (name, node) = (self.roster.name(number), &self.running[&number]);
        let mut labels = BTreeMap::new();
        if self.is_control_plane(number) {
            labels.insert(ROLE_LABEL.to_owned(), String::new());
        }
        labels.extend(self.plan.options.parts.marks.labels(number));
        labels.extend(self.roster.members()[&number].labels.clone());
        node.process.announced().await?;
        let admission = self.admission()?;
        // A further node's output does not reach this process, so its Lease tells that it has started.
        if matches!(self.ground, Ground::FirstNode(_)) {
            admission.await_heartbeat(&name, node.since).await;
        }
        admission.label(&name, &labels).await;
        node.is_settled.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Settles the nodes that no start has waited for. Never returns.
    pub(crate) async fn settle_rest(&self) -> Infallible {
        let rest = self.running.iter().filter(|(_, node)| !node.is_settled.load(Ordering::Relaxed));
        let outcomes = join_all(rest.map(|(number, _)| self.settle(*number).boxed_local())).await;
        for error in outcomes.into_iter().filter_map(Result::err) {
            tracing::warn!("a node lacks its labels: {error:#}");
        }
        std::future::pending().await
    }

    pub(crate) async fn await_ready(&self, number: u32) -> anyhow::Result<()> {
        let (name, process) = (self.roster.name(number), &self.running[&number].process);
        let ready = async {
            self.settle(number).await?;
            self.admission()?.await_ready(&name).await;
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
    pub(crate) async fn halt(&mut self, number: u32) {
        if let Some(node) = self.running.remove(&number) {
            self.publish();
            node.stop().await;
            self.release(number).await;
        }
    }

    /// The workers first, while they still reach the API.
    pub fn halt_all(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            let workers = self.running.split_off(&(self.roster.control_planes() + 1));
            for nodes in [workers, std::mem::take(&mut self.running)] {
                join_all(nodes.values().map(|node| node.stop().boxed_local())).await;
                join_all(nodes.keys().map(|number| self.release(*number).boxed_local())).await;
            }
        })
    }

    /// Frees what a node held that this process does not run.
    pub(crate) async fn release(&self, number: u32) {
        let (name, data_dir) = (self.roster.name(number), &self.plan.data_dir);
        let release = async {
            match &self.ground {
                Ground::Switch { switch, .. } => switch.detach(number).await?,
                Ground::FirstNode(first) => {
                    let directory = self.roster.directory(data_dir, number);
                    blocking(move || survivor::end([directory])).await;
                    first.link(number).detach().await?;
                }
            }
            nest::remove(&cgroups::of_node(data_dir, number)?)?;
            anyhow::Ok(Store::open(data_dir::images_path(data_dir))?.release_node(&name)?)
        };
        if let Err(error) = release.await {
            tracing::warn!("node {name} has left something: {error:#}");
        }
    }

    /// Waits until a node ends by itself, and returns its number and the cause.
    pub(crate) async fn next_end(&self) -> (u32, String) {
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
    pub(crate) fn commit(&mut self, roster: Roster) -> anyhow::Result<()> {
        if roster != self.roster {
            reserve::spend_on(&self.plan.data_dir, || roster.write(&self.plan.data_dir))?;
            self.roster = roster;
            self.show_further_nodes();
            self.publish();
        }
        Ok(())
    }

    /// Tells the first node's proxy of the nodes behind it.
    pub(crate) fn show_further_nodes(&self) {
        let Ground::FirstNode(first) = &self.ground else { return };
        let show = |settings: &mut PodSettings| settings.further_nodes = self.roster.names();
        if let Err(error) = PodSettings::update(&first.network.directory, show) {
            tracing::warn!(%error, "a Service with the policy Local may not reach further nodes");
        }
    }

    /// Tells the relays and `coracle status` of a change.
    pub(crate) fn publish(&self) {
        self.serving
            .send_replace(self.control_planes().map(|number| address(number).into()).collect());
        let state = |number: &u32| match self.running.get(number) {
            None => NodeState::Stopped,
            Some(node) if node.is_paused => NodeState::Paused,
            Some(node) if node.is_cut => NodeState::Cut,
            Some(_) => NodeState::Running,
        };
        let members = self.roster.members();
        let numbers = members.keys();
        self.states.send_replace(
            numbers.map(|number| (self.roster.name(*number), state(number))).collect(),
        );
    }
}

pub async fn within_time<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let outcome = tokio::time::timeout(admission::TIMEOUT, work).await;
    outcome.unwrap_or_else(|_| Err(anyhow!("waited for {:?}", admission::TIMEOUT)))
}
