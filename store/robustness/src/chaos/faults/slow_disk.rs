//! Fault: slow syncs.

use std::time::Duration;

use rand::RngExt;

use super::Environment;
use crate::chaos::cluster::ClusterError;

const SLOW: std::ops::Range<u64> = 2500..6000;
/// Milliseconds per sync: from a bad disk to one that seems to hang.
const SYNC: std::ops::Range<u64> = 50..1500;

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let slots = env.one_or_all();
    let delay = Duration::from_millis(env.rng.random_range(SYNC));
    for slot in &slots {
        env.cluster.members[*slot].controls.delay_syncs(delay)?;
    }
    let held = env.hold(SLOW).await;
    let mut delayed = 0;
    for slot in &slots {
        let controls = &env.cluster.members[*slot].controls;
        controls.heal()?;
        delayed += controls.injected()?.syncs_delayed;
    }
    let names = env.cluster.names(&slots);
    Ok(format!("slow disk at {names} for {held:.1?}: {delayed} syncs so far took {delay:?} more"))
}
