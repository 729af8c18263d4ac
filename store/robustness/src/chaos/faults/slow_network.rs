//! Fault: links with low bandwidth, which delay and drop packets.

use super::Environment;
use crate::chaos::cluster::ClusterError;

const SLOW: std::ops::Range<u64> = 2000..6000;

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let slots = env.one_or_all();
    for slot in &slots {
        env.cluster.network.slow(*slot)?;
    }
    let held = env.hold(SLOW).await;
    env.cluster.network.heal()?;
    Ok(format!("slow network at {} for {held:.1?}", env.cluster.names(&slots)))
}
