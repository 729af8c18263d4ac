//! Fault: a full file system.

use super::Environment;
use crate::chaos::cluster::ClusterError;

const FULL: std::ops::Range<u64> = 2500..6000;

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let slots = env.one_or_all();
    for slot in &slots {
        env.cluster.members[*slot].volume.fill()?;
    }
    let held = env.hold(FULL).await;
    let mut ended = 0;
    for slot in &slots {
        let member = &mut env.cluster.members[*slot];
        member.volume.free()?;
        ended += usize::from(!member.is_running()?);
    }
    let names = env.cluster.names(&slots);
    Ok(format!("full disk at {names} for {held:.1?}; {ended} ended by themselves"))
}
