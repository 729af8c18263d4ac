//! Fault: a file system that becomes read-only, and still is when the member restarts.

use std::time::Duration;

use nix::errno::Errno;

use super::Environment;
use crate::chaos::cluster::{ClusterError, Ended};

const READ_ONLY: std::ops::Range<u64> = 1500..3000;
/// Timeout for a member that cannot write to report it and exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let slot = env.leader_or_any().await?;
    let name = env.cluster.names(&[slot]);
    let before = env.cluster.members[slot].controls.injected()?.writes_failed;
    env.cluster.members[slot].controls.fail_writes(Errno::EROFS)?;
    let held = env.hold(READ_ONLY).await;
    let member = &mut env.cluster.members[slot];
    let failed = member.controls.injected()?.writes_failed - before;
    let alone = if member.is_running()? { "went on" } else { "ended by itself" };
    // A file system with open files cannot be remounted read-only, so the member is killed first.
    member.kill()?;
    member.controls.heal()?;
    member.volume.set_read_only(true)?;
    env.cluster.start(slot)?;
    let member = &mut env.cluster.members[slot];
    let ended = member.wait_ended(EXIT_TIMEOUT).await?;
    member.kill()?;
    member.volume.set_read_only(false)?;
    env.cluster.start(slot)?;
    match ended {
        Some(Ended::Code(code)) if code != 0 => Ok(format!(
            "read-only disk at {name} for {held:.1?}: {failed} writes failed and it {alone}; started \
             on it, it refused with {code}"
        )),
        other => {
            let what = format!("was started on a read-only disk and did not refuse it: {other:?}");
            Err(env.cluster.members[slot].misbehaved(what))
        }
    }
}
