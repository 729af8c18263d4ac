//! Life of one replica: serve health, win the election, work, hand over.

use std::time::Duration;

use anyhow::{Context, bail};
use client::https::Kubeconfig;
use client::leader::{self, Candidate};
use futures::future::BoxFuture;
use tokio_util::sync::CancellationToken;

use super::health::Health;
use crate::up::{Group, Signals};

/// Time for remaining tasks to end at exit.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

pub struct Replica<'a> {
    /// Name of upstream's program.
    pub program: &'static str,
    pub kubeconfig: &'a Kubeconfig,
    pub health: Health,
    pub default_port: u16,
    pub election: Option<leader::Config>,
}

/// Checks the configuration within the runtime, and returns the work without starting it.
type Prepare<'a> =
    Box<dyn FnOnce(CancellationToken) -> anyhow::Result<BoxFuture<'static, ()>> + 'a>;

impl Replica<'_> {
    pub fn run(self, prepare: Prepare) -> anyhow::Result<()> {
        let runtime = tokio::runtime::Runtime::new().context("cannot start the async runtime")?;
        let result = runtime.block_on(self.serve(prepare));
        runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
        result
    }

    async fn serve(self, prepare: Prepare<'_>) -> anyhow::Result<()> {
        let (mut signals, group) = (Signals::install()?, Group::default());
        let mut work = prepare(group.token())?;
        self.health.serve(self.default_port, &group).await?;
        let client = self.kubeconfig.client(self.program)?;
        let mut candidate = self.election.map(|config| Candidate::new(client, config));
        if let Some(candidate) = &mut candidate {
            tracing::info!("waiting for the Lease");
            tokio::select! {
                () = candidate.acquire() => {}
                _ = signals.next() => return Ok(()),
            }
        }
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
