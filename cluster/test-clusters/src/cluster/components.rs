//! The controllers, the scheduler and the nodes of a level. A reset stops them and starts them afresh.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use async_trait::async_trait;
use client::Connector;
use client::light::ServiceAccount;
use kube::Api;
use run::api::admin;
use run::assembly;
use run_process::supervisor::{Stage, Supervisor};
use scheduler::configuration::Configuration;
use tokio::sync::{Mutex, watch};

use super::nodes::Nodes;
use super::{Level, Setup};
use crate::state::Restartable;

const CLEANUP_CONTROLLERS: [&str; 2] = ["garbage-collector", "namespace"];
/// A check reads the cache in this process and takes microseconds.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(2);
/// Longer than any start on a busy machine.
const READY_TIMEOUT: Duration = Duration::from_secs(120);

pub struct Components {
    supervisor: Supervisor,
    connector: Connector,
    controllers: controller_manager::Config,
    has_controllers: bool,
    scheduler: Option<Arc<Configuration>>,
    nodes: Option<Arc<Nodes>>,
    running: Mutex<Option<Stage>>,
}

impl Components {
    pub fn new(
        setup: &mut Setup,
        supervisor: &Supervisor,
        connector: &Connector,
        nodes: Option<Arc<Nodes>>,
    ) -> anyhow::Result<Self> {
        let Setup { level, parts, signer, .. } = setup;
        if *level == Level::Cleanup {
            parts.controllers.controllers = CLEANUP_CONTROLLERS.map(String::from).into();
        }
        let has_controllers = *level != Level::Api && !parts.no_controller_manager;
        let has_scheduler = *level == Level::Cluster && !parts.no_scheduler;
        let scheduler = has_scheduler.then(|| parts.scheduler()).transpose()?.map(Arc::new);
        let mut controllers =
            assembly::controllers(&parts.controllers, connector.clone(), signer.take())?;
        // There is no second API server that would have to learn of the deletion.
        controllers.timings.namespace_deletion_delay = Duration::ZERO;
        controllers.clock = setup.clock.clone();
        controllers.has_hollow_pods = nodes.is_some();
        controllers.root_ca = setup.root_ca.clone().map(|pem| watch::channel(pem).1);
        Ok(Self {
            has_controllers,
            scheduler,
            supervisor: supervisor.clone(),
            connector: connector.clone(),
            controllers,
            nodes,
            running: Mutex::default(),
        })
    }

    /// Returns once the default namespace accepts pods and the nodes are Ready.
    pub async fn start(&self) -> anyhow::Result<()> {
        let stage = self.supervisor.stage();
        if self.has_controllers {
            stage.part(
                "kube-controller-manager",
                self.controllers.clone(),
                controller_manager::run,
            );
        }
        if let Some(file) = self.scheduler.clone() {
            let parts = (file, self.connector.clone(), self.controllers.clock.clone());
            stage.part("kube-scheduler", parts, |(file, connector, clock), stop| {
                let config =
                    scheduler::Config { clock, ..assembly::scheduler(&file, connector, None) };
                scheduler::run(config, stop)
            });
        }
        *self.running.lock().await = Some(stage);
        let Some(nodes) = &self.nodes else { return Ok(()) };
        nodes.start().await?;
        if !self.has_controllers {
            return Ok(());
        }
        let accounts: Api<ServiceAccount> = Api::namespaced(admin(&self.connector), "default");
        let ready = async {
            while accounts.get("default").await.is_err() || !nodes.are_ready().await {
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        };
        let waited = tokio::time::timeout(READY_TIMEOUT, ready).await;
        waited.with_context(|| format!("the cluster was not ready after {READY_TIMEOUT:?}"))
    }

    pub async fn stop(&self) {
        if let Some(nodes) = &self.nodes {
            nodes.stop().await;
        }
        let running = self.running.lock().await.take();
        if let Some(stage) = running {
            stage.stop().await;
        }
    }
}

#[async_trait]
impl Restartable for Components {
    async fn halt(&self) {
        self.stop().await;
    }

    async fn until_served(&self, name: &str) -> anyhow::Result<()> {
        run_admin::manifests::until_served(&admin(&self.connector), name).await
    }

    async fn restart(&self) -> anyhow::Result<()> {
        self.start().await
    }
}
