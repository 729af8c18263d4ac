//! The controllers, the scheduler and the nodes of a level. A reset stops them and starts them afresh.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use async_trait::async_trait;
use client::Connector;
use client::light::ServiceAccount;
use kube::Api;
use run::api::admin;
use run::supervisor::{Stage, Supervisor};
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
    level: Level,
    supervisor: Supervisor,
    connector: Connector,
    controllers: controller_manager::Config,
    nodes: Option<Arc<Nodes>>,
    running: Mutex<Option<Stage>>,
}

impl Components {
    pub fn new(
        setup: &Setup,
        supervisor: &Supervisor,
        connector: &Connector,
        nodes: Option<Arc<Nodes>>,
    ) -> anyhow::Result<Self> {
        let mut controllers = controller_manager::Config::new(connector.clone());
        if setup.level == Level::Cleanup {
            controllers.disabled =
                controller_manager::unselected(&CLEANUP_CONTROLLERS.map(String::from))
                    .map_err(anyhow::Error::msg)?;
        }
        // There is no second API server that would have to learn of the deletion.
        controllers.timings.namespace_deletion_delay = Duration::ZERO;
        controllers.clock = setup.clock.clone();
        controllers.has_hollow_pods = nodes.is_some();
        controllers.root_ca = setup.root_ca.clone().map(|pem| watch::channel(pem).1);
        controllers.signing.clone_from(&setup.signing);
        Ok(Self {
            level: setup.level,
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
        if self.level != Level::Api {
            stage.part(
                "kube-controller-manager",
                self.controllers.clone(),
                controller_manager::run,
            );
        }
        if self.level == Level::Cluster {
            let parts = (self.connector.clone(), self.controllers.clock.clone());
            stage.part("kube-scheduler", parts, |(connector, clock), stop| {
                let config = scheduler::Config { clock, ..scheduler::Config::new(connector) };
                scheduler::run(config, stop)
            });
        }
        *self.running.lock().await = Some(stage);
        let Some(nodes) = &self.nodes else { return Ok(()) };
        nodes.start().await?;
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
        run::manifests::until_served(&admin(&self.connector), name).await
    }

    async fn restart(&self) -> anyhow::Result<()> {
        self.start().await
    }
}
