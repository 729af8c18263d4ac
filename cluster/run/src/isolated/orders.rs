//! The requests of `coracle node` in an isolated cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use kubelet_lite::pod::time::Time;
use kubelet_lite::runtime::host::mounts::remove_directory;
use local::files::cannot;
use local::isolated::IsolatedNode;
use local::nodes::MAX_NODES;
use tokio::sync::mpsc;

use super::fleet::{Fleet, Running, within_time};
use super::init::Order;
use crate::endpoint::{self, NodeRequest};
use crate::node_objects::{delete_objects, mark_stopped};

/// A cluster without a quorum cannot record that a node has stopped.
const MARK_TIMEOUT: Duration = Duration::from_secs(10);

impl Fleet {
    /// Carries out one request at a time. Returns when the last control plane has ended by itself.
    pub async fn serve(&mut self, mut orders: mpsc::Receiver<endpoint::Order>) -> anyhow::Error {
        loop {
            tokio::select! {
                Some(order) = orders.recv() => {
                    let outcome = self.perform(&order.request).await;
                    order.answer(outcome);
                }
                (number, cause) = self.next_end() => {
                    self.halt(number).await;
                    let name = self.all.name(number);
                    if self.running.range(..=self.all.control_planes).next().is_none() {
                        return anyhow::anyhow!("node {name}: {cause}");
                    }
                    tracing::error!("node {name} has ended, and `coracle node start {name}` starts it: {cause}");
                }
            }
        }
    }

    /// Returns the line for the user.
    async fn perform(&mut self, request: &NodeRequest) -> anyhow::Result<String> {
        let Some(node) = request.node() else {
            let NodeRequest::Add { labels } = request else { bail!("the request names no node") };
            return self.add(labels.clone()).await;
        };
        let found = self.all.find(node);
        let number = found
            .with_context(|| format!("this cluster has no node {node}; see `coracle node ls`"))?;
        let state = match request {
            NodeRequest::Locate { .. } => return Ok(self.node(number)?.process.pid.to_string()),
            NodeRequest::Start { .. } if self.running.contains_key(&number) => "runs already",
            NodeRequest::Add { .. } | NodeRequest::Start { .. } => self.start(number).await?,
            NodeRequest::Stop { .. } => self.stop(number).await?,
            NodeRequest::Remove { .. } => self.remove(number).await?,
            NodeRequest::Pause { .. } => {
                self.set_paused(number, true).await.map(|()| "is paused")?
            }
            NodeRequest::Resume { .. } => {
                self.set_paused(number, false).await.map(|()| "goes on")?
            }
            NodeRequest::Cut { .. } => self.set_cut(number, true).map(|()| "is cut off")?,
            NodeRequest::Heal { .. } => self.set_cut(number, false).map(|()| "is connected")?,
        };
        Ok(format!("node {} {state}", self.all.name(number)))
    }

    fn node(&mut self, number: u32) -> anyhow::Result<&mut Running> {
        let name = self.all.name(number);
        let node = self.running.get_mut(&number);
        node.with_context(|| {
            format!("node {name} is stopped; `coracle node start {name}` starts it")
        })
    }

    async fn add(&mut self, labels: BTreeMap<String, String>) -> anyhow::Result<String> {
        self.require_api()?;
        let number = (1..=MAX_NODES).find(|number| !self.all.nodes.contains_key(number));
        let number = number.with_context(|| format!("one host runs at most {MAX_NODES} nodes"))?;
        let (mut all, name) = (self.all.clone(), self.all.name(number));
        all.nodes.insert(number, IsolatedNode { labels, stopped: true });
        self.commit(all)?;
        let state = self.start(number).await;
        Ok(format!("node {name} {}", state.with_context(|| format!("node {name} was added"))?))
    }

    async fn start(&mut self, number: u32) -> anyhow::Result<&'static str> {
        let others = self.serving.borrow().len();
        let has_quorum = others + usize::from(self.all.is_control_plane(number))
            > self.all.control_planes as usize / 2;
        self.set_stopped(number, false)?;
        self.launch(number).await?;
        if !has_quorum {
            return Ok("runs, and turns ready once most control planes are back");
        }
        self.await_ready(number).await.map(|()| "is ready")
    }

    async fn stop(&mut self, number: u32) -> anyhow::Result<&'static str> {
        let name = self.all.name(number);
        let mut control_planes = self.running.range(..=self.all.control_planes);
        ensure!(
            control_planes.any(|(other, _)| *other != number),
            "{name} is the last control plane that runs; `coracle down` stops the whole cluster"
        );
        self.set_stopped(number, true)?;
        if !self.running.contains_key(&number) {
            return Ok("is stopped already");
        }
        self.halt(number).await;
        let (admin, now) = (self.admission()?.admin, Time(jiff::Timestamp::now().as_second()));
        match tokio::time::timeout(MARK_TIMEOUT, mark_stopped(&admin, &name, now)).await {
            Ok(Ok(())) => Ok("is stopped"),
            Ok(Err(_)) | Err(_) => {
                Ok("is stopped, and its Node does not tell, because the API takes no writes")
            }
        }
    }

    /// The roster changes last, so that a removal which was cut short can be repeated.
    async fn remove(&mut self, number: u32) -> anyhow::Result<&'static str> {
        let name = self.all.name(number);
        ensure!(
            !self.all.is_control_plane(number),
            "{name} is a control plane, and their number cannot change; `coracle rm` deletes the whole cluster"
        );
        self.require_api()?;
        self.set_stopped(number, true)?;
        self.halt(number).await;
        let admin = self.admission()?.admin;
        let deleted = within_time(async { Ok(delete_objects(&admin, &name).await?) });
        deleted.await.context("cannot delete the Node and its pods")?;
        let directory = self.all.directory(&self.plan.data_dir, number);
        let remove =
            move || remove_directory(&directory).with_context(cannot("remove", &directory));
        tokio::task::spawn_blocking(remove).await??;
        let mut all = self.all.clone();
        all.nodes.remove(&number);
        self.commit(all).map(|()| "is removed")
    }

    fn set_stopped(&mut self, number: u32, is_stopped: bool) -> anyhow::Result<()> {
        let mut all = self.all.clone();
        all.nodes.entry(number).or_default().stopped = is_stopped;
        self.commit(all)
    }

    async fn set_paused(&mut self, number: u32, is_paused: bool) -> anyhow::Result<()> {
        let _locks = match is_paused {
            true => Some(super::machine::hold_shared_locks(&self.plan.data_dir).await?),
            false => None,
        };
        let node = self.node(number)?;
        node.process.order(if is_paused { Order::Pause } else { Order::Resume }).await?;
        node.is_paused = is_paused;
        self.publish();
        Ok(())
    }

    fn set_cut(&mut self, number: u32, is_cut: bool) -> anyhow::Result<()> {
        let (switch, node) = (self.switch, self.node(number)?);
        switch.set_cut(number, is_cut)?;
        node.is_cut = is_cut;
        self.publish();
        Ok(())
    }
}
