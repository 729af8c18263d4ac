//! Fault: `kill -9` of some members, the leader, or all.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::{Environment, Failover};
use crate::chaos::clients::{Connection, Shared, perform};
use crate::chaos::cluster::ClusterError;
use crate::history::{Outcome, Put, Request};

/// Downtime of killed members, in milliseconds.
const DOWN_TIME: std::ops::Range<u64> = 200..4000;
/// Timeout for the first acknowledged write.
const FAILOVER: Duration = Duration::from_secs(30);

pub async fn some(env: &mut Environment) -> Result<String, ClusterError> {
    let count = env.rng.random_range(1..=env.tolerated().max(1));
    let slots = env.some(count);
    kill_and_restart(env, slots, "kill -9").await
}

pub async fn all(env: &mut Environment) -> Result<String, ClusterError> {
    let slots = env.cluster.slots();
    kill_and_restart(env, slots, "kill -9 of all:").await
}

async fn kill_and_restart(
    env: &mut Environment,
    slots: Vec<usize>,
    how: &str,
) -> Result<String, ClusterError> {
    let names = env.cluster.names(&slots);
    for slot in &slots {
        env.cluster.members[*slot].kill()?;
    }
    let held = env.hold(DOWN_TIME).await;
    for slot in &slots {
        env.cluster.start(*slot)?;
    }
    Ok(format!("{how} {names}, dead for {held:.1?}"))
}

/// Kills the leader and measures the time until a write that was sent after the kill is
/// acknowledged. Each survivor gets one at a time, over an existing connection.
pub async fn leader(env: &mut Environment) -> Result<String, ClusterError> {
    let leader = env.cluster.leader().await?;
    let mut links = Vec::new();
    for slot in env.cluster.slots() {
        if slot != leader {
            let member = &env.cluster.members[slot];
            let tls = env.cluster.pki.client();
            if let Ok(link) = Connection::open(&member.client_url(), &tls).await {
                links.push((Shared::place(slot), link));
            }
        }
    }
    let name = env.cluster.names(&[leader]);
    env.cluster.members[leader].kill()?;
    let killed = Instant::now();
    let mut probes = JoinSet::new();
    for (place, link) in links {
        probes.spawn(probe(Arc::clone(&env.shared), place, link, killed + FAILOVER));
    }
    let mut first = None;
    while first.is_none()
        && let Some(written) = probes.join_next().await
    {
        first = written.ok().flatten();
    }
    let told = match first {
        Some(at) => {
            let time = at.duration_since(killed);
            let writes_after_ms = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
            env.failovers.push(Failover { writes_after_ms });
            format!("writes flow {writes_after_ms} ms later")
        }
        None => format!("no write was acknowledged for {FAILOVER:?}"),
    };
    // Waits for the other probes, so that the history is complete.
    while probes.join_next().await.is_some() {}
    env.hold(0..1500).await;
    env.cluster.start(leader)?;
    Ok(format!("kill -9 of the leader {name}, {told}"))
}

/// Writes until a write is acknowledged, and returns the time.
async fn probe(
    shared: Arc<Shared>,
    place: String,
    link: Connection,
    deadline: Instant,
) -> Option<Instant> {
    while Instant::now() < deadline {
        // A new client id each time, because the former request may still be in progress.
        let client = shared.new_client();
        let value = format!("probe-{client}");
        let request = Request::Put(Put { key: "probe".into(), value, ..Put::default() });
        let op = shared.recorder.invoke(client, place.clone(), request.clone());
        let outcome = perform(&link, &request).await;
        let now = Instant::now();
        shared.recorder.returned(op, outcome.clone());
        if matches!(outcome, Outcome::Done(_)) {
            return Some(now);
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    None
}
