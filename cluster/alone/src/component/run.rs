//! Life of one replica: serve health, win the election, work, hand over.

use anyhow::bail;
use client::https::Kubeconfig;
use client::leader::{self, Candidate};
use futures::future::BoxFuture;
use prometheus_client::registry::Registry;
use run::api::component_pages::register_leading;
use run_process::host::signals::Signals;
use run_process::supervisor::Supervisor;
use tokio_util::sync::CancellationToken;

use super::secure_port::SecurePort;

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
        run_process::host::runtime::serve(self.serve(prepare))
    }

    async fn serve(self, prepare: Prepare<'_>) -> anyhow::Result<()> {
        let (mut signals, supervisor) = (Signals::install()?, Supervisor::default());
        let stage = supervisor.stage();
        let mut metrics = Registry::default();
        let mut work = prepare(&mut metrics, stage.token())?;
        let leading =
            self.election.as_ref().map(|lease| register_leading(&mut metrics, &lease.name));
        self.port.serve(self.program, self.default_port, metrics, &stage)?;
        let client = self.kubeconfig.client(self.program)?;
        let mut candidate = self.election.map(|config| Candidate::new(client, config));
        if let Some(candidate) = &mut candidate {
            tracing::info!("waiting for the Lease");
            tokio::select! {
                () = candidate.acquire() => {}
                _ = signals.next() => return Ok(()),
            }
        }
        if let Some(leading) = leading {
            leading.set(1);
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
            failure = supervisor.failed() => return Err(failure),
            () = lost => bail!("lost the Lease, so another replica may be working; start again"),
            signal = signals.next() => tracing::info!("received {signal}: stopping"),
        }
        tokio::join!(stage.stop(), work);
        if let Some(candidate) = candidate {
            candidate.release().await;
        }
        Ok(())
    }
}
