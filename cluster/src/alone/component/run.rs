//! Life of one replica: serve health, win the election, work, hand over.

use std::time::Duration;

use anyhow::{Context, bail};
use client::https::Kubeconfig;
use client::leader::{self, Candidate};
use futures::future::BoxFuture;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use tokio_util::sync::CancellationToken;

use super::secure_port::SecurePort;
use crate::up::{Group, Signals};

/// Time for remaining tasks to end at exit.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

pub struct Replica<'a> {
    /// Name of upstream's program.
    pub program: &'static str,
    pub kubeconfig: &'a Kubeconfig,
    pub port: SecurePort,
    pub default_port: u16,
    pub election: Option<leader::Config>,
}

/// Checks the configuration within the runtime, and returns the work without starting it.
type Prepare<'a> = Box<
    dyn FnOnce(&mut Registry, CancellationToken) -> anyhow::Result<BoxFuture<'static, ()>> + 'a,
>;

impl Replica<'_> {
    pub fn run(self, prepare: Prepare) -> anyhow::Result<()> {
        let runtime = tokio::runtime::Runtime::new().context("cannot start the async runtime")?;
        let result = runtime.block_on(self.serve(prepare));
        runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
        result
    }

    async fn serve(self, prepare: Prepare<'_>) -> anyhow::Result<()> {
        let (mut signals, group) = (Signals::install()?, Group::default());
        let (mut metrics, leading) = (Registry::default(), <Gauge>::default());
        let mut work = prepare(&mut metrics, group.token())?;
        if let Some(election) = &self.election {
            let named =
                metrics.sub_registry_with_label(("name".into(), election.name.clone().into()));
            named.register(
                "leader_election_master_status",
                "1 while this replica leads",
                leading.clone(),
            );
        }
        self.port.serve(self.program, self.default_port, metrics, &group)?;
        let client = self.kubeconfig.client(self.program)?;
        let mut candidate = self.election.map(|config| Candidate::new(client, config));
        if let Some(candidate) = &mut candidate {
            tracing::info!("waiting for the Lease");
            tokio::select! {
                () = candidate.acquire() => {}
                _ = signals.next() => return Ok(()),
            }
        }
        leading.set(1);
        tracing::info!(server = self.kubeconfig.server, "working as {}", self.program);
        let lost = async {
            match &mut candidate {
                Some(candidate) => candidate.hold().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = &mut work => bail!("the work ended unexpectedly"),
            () = lost => bail!("lost the Lease, so another replica may be working; start again"),
            signal = signals.next() => tracing::info!("received {signal}: stopping"),
        }
        tokio::join!(group.stop(), work);
        if let Some(candidate) = candidate {
            candidate.release().await;
        }
        Ok(())
    }
}
