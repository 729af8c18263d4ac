//! Work that one server does at a time.

use std::sync::Arc;
use std::time::Duration;

use client::leader::{Candidate, Config, IsAlone};
use futures::future::BoxFuture;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::supervisor::Stage;

/// Shorter than upstream's 15, 10 and 2 s, and still longer than an election of the store.
const LEASE_DURATION: Duration = Duration::from_secs(8);
const RENEW_DEADLINE: Duration = Duration::from_secs(6);
const RETRY_PERIOD: Duration = Duration::from_secs(1);

/// Starts the work anew; it ends when its token is cancelled.
pub type Work = Arc<dyn Fn(CancellationToken) -> BoxFuture<'static, ()> + Send + Sync>;

/// Starts a part that runs `work` whenever `server` holds the Lease `name` in kube-system.
pub fn lead(
    stage: &Stage,
    name: &'static str,
    client: kube::Client,
    server: &str,
    is_alone: IsAlone,
    work: Work,
) {
    stage.part(name, under_lease(name, client, server, is_alone, work), |work, stop| work(stop));
}

/// The work of such a part.
pub fn under_lease(
    name: &str,
    client: kube::Client,
    server: &str,
    is_alone: IsAlone,
    work: Work,
) -> Work {
    let config = Config {
        namespace: "kube-system".to_owned(),
        name: name.to_owned(),
        // Unique by the roster, and the same after a restart, which then need not wait for its own Lease.
        identity: format!("{server}_coracle"),
        lease_duration: LEASE_DURATION,
        renew_deadline: RENEW_DEADLINE,
        retry_period: RETRY_PERIOD,
    };
    let with = (client, config, is_alone, work);
    Arc::new(move |stop| Box::pin(campaign(with.clone(), stop)))
}

async fn campaign(
    (client, config, is_alone, work): (kube::Client, Config, IsAlone, Work),
    stop: CancellationToken,
) {
    let name = config.name.clone();
    let mut candidate = Candidate::new(client, config).resting_while(is_alone);
    while stop.run_until_cancelled(candidate.acquire()).await.is_some() {
        tracing::info!("leading as {name}");
        if !work_until(&work, candidate.hold(), &stop).await || stop.is_cancelled() {
            return candidate.release().await;
        }
        tracing::warn!("lost the Lease {name}; standing by");
    }
}

/// Runs `work` whenever `state` satisfies `is_due`, until `stop`.
pub async fn whenever<T>(
    mut state: watch::Receiver<T>,
    is_due: fn(&T) -> bool,
    work: Work,
    stop: CancellationToken,
) {
    while stop.run_until_cancelled(async { state.wait_for(is_due).await.is_ok() }).await
        == Some(true)
    {
        let end = async { drop(state.wait_for(|now| !is_due(now)).await) };
        if !work_until(&work, end, &stop).await || state.has_changed().is_err() {
            return;
        }
    }
}

/// False if the work has ended by itself.
async fn work_until(work: &Work, end: impl Future<Output = ()>, stop: &CancellationToken) -> bool {
    let term = stop.child_token();
    let mut working = work(term.clone());
    tokio::select! {
        () = &mut working => return term.is_cancelled(),
        _ = term.run_until_cancelled(end) => term.cancel(),
    }
    working.await;
    true
}
