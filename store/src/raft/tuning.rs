//! openraft's configuration and timers.
//!
//! A follower waits for the end of its leader's lease, and then for a random time, before it starts
//! an election. openraft sets the lease to the longest random time. With an election timeout T:
//!
//! ```text
//!  last sign ──── lease: 3/4 T ────►├──── drawn: 3/8 T to 3/4 T ────► pre-vote, vote, first entry
//! ```
//!
//! The sum is 9/8 T to 3/2 T, where etcd draws from T to 2 T: stalls that etcd tolerates are
//! tolerated here, and writes continue within 2 T. A leader without answers from a quorum for the
//! length of its lease accepts no writes. Rejected: drawing from T to 2 T, which makes the lease 2
//! T and a failover 3 T to 4 T; drawing from much less than T/2, which is also the time that a
//! voter has to sync its vote.
//!
//! With pre-votes, the random time is only the fallback. Followers take turns from the earliest end of
//! that time, or at once if their leader's process has ended: [`fast_failover`](crate::embedded).

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};
use store_state::failpoint;

use crate::config::Cluster;

/// Entries per append batch: enough for 1000 clients with several requests in flight.
const APPEND_BATCH: u64 = 4096;

/// Limits on a batch of entries or records that one thread takes through all steps.
const LIGHT_COUNT: usize = 8;
const LIGHT_BYTES: usize = 128 << 10;

/// True if a batch is too little work to be worth waking another thread.
pub fn is_light(count: usize, bytes: usize) -> bool {
    count <= LIGHT_COUNT && bytes <= LIGHT_BYTES
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// The longest time without a message of the leader after which a follower starts an election.
pub fn longest_election_timeout(cluster: &Cluster) -> Duration {
    2 * leader_lease(cluster)
}

/// The shortest time without a message of the leader after which a follower starts an election.
pub fn shortest_election_timeout(cluster: &Cluster) -> Duration {
    leader_lease(cluster) + least_drawn(cluster)
}

/// The least random time after the lease. openraft requires more than a heartbeat, which matters for
/// the shortest times that etcd allows.
fn least_drawn(cluster: &Cluster) -> Duration {
    (leader_lease(cluster) / 2).max(cluster.heartbeat_interval + Duration::from_millis(1))
}

/// The leader lease: how long a leader accepts writes after the last answer of a quorum, and how
/// long a follower grants no votes after the leader's last message.
pub fn leader_lease(cluster: &Cluster) -> Duration {
    cluster.election_timeout * 3 / 4
}

/// openraft's configuration for a member. Timers start turned off, and are turned on while there
/// are other members: a single voter needs no elections or heartbeats, so an idle one is never
/// woken.
pub fn config(cluster_name: &str, cluster: &Cluster) -> Config {
    Config {
        cluster_name: cluster_name.to_owned(),
        heartbeat_interval: millis(cluster.heartbeat_interval),
        election_timeout_min: millis(least_drawn(cluster)),
        election_timeout_max: millis(leader_lease(cluster)),
        // The lease, and the longest random time after it.
        quorum_loss_probe_interval: Some(millis(longest_election_timeout(cluster))),
        enable_pre_vote: Some(cluster.pre_vote),
        // A leader sends entries before they are on its own disk, and the others may commit them
        // without it. If it restarted as the leader of the same term, it would overwrite them.
        enable_leader_restore: Some(failpoint!(LeaderRestored)),
        // A member whose directory was put back from an old copy gets the missing entries again. Otherwise it
        // would stay behind for as long as its leader does.
        allow_log_reversion: Some(true),
        enable_tick: false,
        enable_heartbeat: false,
        enable_elect: false,
        max_payload_entries: APPEND_BATCH,
        max_append_entries: Some(APPEND_BATCH),
        api_batch_capacity: Some(APPEND_BATCH),
        // We trigger snapshots ourselves, by bytes as well as by entries, and purge ourselves.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        purge_batch_size: 1,
        ..Config::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_settings_are_valid() {
        config("test", &Cluster::default()).validate().expect("the defaults are valid");
        for heartbeat in [1, 2, 3, 10, 777] {
            let quick = Cluster {
                heartbeat_interval: Duration::from_millis(heartbeat),
                election_timeout: Duration::from_millis(5 * heartbeat),
                ..Cluster::default()
            };
            config("test", &quick).validate().expect("quick settings are valid");
        }
    }
}
