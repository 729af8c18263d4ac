//! Metrics of the member: Raft, keys, disk, health checks.
//!
//! Some values differ from etcd's. Followers do not talk to each other, so a follower's only active peer is its leader,
//! and only the leader measures round trips. Failed heartbeats include those to a member that is down. A member
//! defragments itself, so etcd's alert on fragmentation fires only while that is held up.

use std::sync::atomic::{AtomicU64, Ordering};

use base::metrics::{MetricType, Page};

use super::Meters;
use crate::peer::Traffic;
use crate::server::http::{CHECKS, cluster_version};
use crate::values::Usage;
use crate::{ETCD_VERSION, Embedded};

pub(super) fn write(page: &mut Page, store: &Embedded, meters: &Meters) {
    let measures = store.measures();
    let has_leader = u8::from(measures.has_leader);
    page.gauge("etcd_server_has_leader", "Whether there is a leader.", has_leader);
    let is_leader = u8::from(measures.is_leader);
    page.gauge("etcd_server_is_leader", "Whether this member leads.", is_leader);
    let is_learner = u8::from(store.is_learner());
    page.gauge("etcd_server_is_learner", "Whether this member is a learner.", is_learner);
    page.gauge(
        "etcd_server_proposals_committed_total",
        "Index of the last committed entry.",
        measures.committed_index,
    );
    page.gauge(
        "etcd_server_proposals_applied_total",
        "Index of the last applied entry.",
        measures.applied_index,
    );
    page.gauge(
        "etcd_server_proposals_pending",
        "Proposals that wait for their commit.",
        measures.proposals_pending,
    );
    page.counter(
        "etcd_server_proposals_failed_total",
        "Proposals without an answer.",
        measures.proposals_failed,
    );
    let help = "Entries that took longer to apply than --warning-apply-duration.";
    page.counter("etcd_server_slow_apply_total", help, measures.slow_applies);
    let auth_revision = store.published.state.load().side.auth.revision;
    page.gauge("etcd_debugging_auth_revision", "Changes of users and roles.", auth_revision);
    let waiting = meters.access.waiting();
    page.gauge("etcd_server_proposals_queued", "Writes that wait for their turn.", waiting);
    let family = page.family(
        "etcd_server_version",
        MetricType::Gauge,
        "The version whose behaviour is served.",
    );
    family.number(&[("server_version", ETCD_VERSION)], 1);
    let cluster = cluster_version();
    let minor = cluster.strip_suffix(".0").unwrap_or(&cluster);
    let family = page.family(
        "etcd_cluster_version",
        MetricType::Gauge,
        "The version that the members agree on.",
    );
    family.number(&[("cluster_version", minor)], 1);
    let family =
        page.family("etcd_server_id", MetricType::Gauge, "This member's id in hexadecimal.");
    let id = format!("{:x}", store.published.identity.member_id);
    family.number(&[("server_id", &id)], 1);
    known_peers(page, store);
    storage(page, &measures);
    store.config.memory_budget.write(page);
    counters(page, store);
    if let Some(times) = &measures.syncs {
        let family = page.family(
            "etcd_disk_wal_fsync_duration_seconds",
            MetricType::Histogram,
            "Duration of the write-ahead log's syncs.",
        );
        family.histogram(&[], times);
    }
    if let Some(mailbox) = store.published.mailbox.get() {
        let family = page.family(
            "etcd_disk_backend_commit_duration_seconds",
            MetricType::Histogram,
            "Duration of flushes of the applied state to disk.",
        );
        family.histogram(&[], &mailbox.flushes);
    }
    peers(page, store);
    contacts(page, store);
    health(page, meters);
}

fn storage(page: &mut Page, measures: &crate::maintenance::Measures) {
    page.gauge("etcd_mvcc_db_total_size_in_bytes", "Bytes on disk.", measures.size);
    page.gauge(
        "etcd_mvcc_db_total_size_in_use_in_bytes",
        "Bytes of live keys and of history.",
        measures.size_in_use,
    );
    values(page, &measures.values);
    let quota = measures.quota.map_or(-1, |quota| i64::try_from(quota).unwrap_or(i64::MAX));
    page.gauge("etcd_server_quota_backend_bytes", "The quota in force, -1 for none.", quota);
    let stalls = measures.disk_stalls;
    page.counter("coracle_store_disk_stalls_total", "Stalls of the log's disk.", stalls);
    page.gauge("etcd_debugging_mvcc_keys_total", "Live keys.", measures.keys);
    let revision = measures.revision;
    page.gauge("etcd_debugging_mvcc_current_revision", "The current revision.", revision);
    page.gauge(
        "etcd_debugging_mvcc_compact_revision",
        "The last compacted revision.",
        measures.compact_revision,
    );
}

fn values(page: &mut Page, usage: &Usage) {
    page.gauge(
        "coracle_store_values_disk_bytes",
        "Bytes that the value file takes on disk.",
        usage.disk_bytes,
    );
    page.gauge(
        "coracle_store_values_resident_bytes",
        "Bytes in the cache of values.",
        usage.resident_bytes,
    );
    page.counter("coracle_store_values_damaged_total", "Values found damaged.", usage.damaged);
    let family = page.family(
        "coracle_store_values_repaired_total",
        MetricType::Counter,
        "Damaged values that were repaired, by the source of the copy.",
    );
    for (from, count) in usage.repaired {
        family.number(&[("from", from)], count);
    }
    page.counter(
        "coracle_store_values_lost_total",
        "Damaged values without a good copy.",
        usage.lost,
    );
}

/// As in etcd, one sample for each known member, this one included.
fn known_peers(page: &mut Page, store: &Embedded) {
    let family =
        page.family("etcd_network_known_peers", MetricType::Gauge, "Members known to this one.");
    let local = format!("{:x}", store.published.identity.member_id);
    for member in store.known_members() {
        let remote = format!("{:x}", member.id);
        family.number(&[("Local", &local), ("Remote", &remote)], 1);
    }
}

/// Traffic with each other member, under etcd's labels.
fn peers(page: &mut Page, store: &Embedded) {
    let traffic: Vec<_> = store.links.traffic.all().into_iter().collect();
    if traffic.is_empty() {
        return;
    }
    type Count = fn(&Traffic) -> &AtomicU64;
    let counts: [(&str, &str, &str, Count); 3] = [
        ("etcd_network_peer_sent_bytes_total", "To", "Bytes sent to a member.", |of| {
            &of.sent_bytes
        }),
        ("etcd_network_peer_received_bytes_total", "From", "Bytes received from a member.", |of| {
            &of.received_bytes
        }),
        ("etcd_network_peer_sent_failures_total", "To", "Failed calls to a member.", |of| {
            &of.failures
        }),
    ];
    for (name, label, help, count) in counts {
        let family = page.family(name, MetricType::Counter, help);
        for (member, traffic) in &traffic {
            let count = count(traffic).load(Ordering::Relaxed);
            family.number(&[(label, &format!("{member:x}"))], count);
        }
    }
    let family = page.family(
        "etcd_network_peer_round_trip_time_seconds",
        MetricType::Histogram,
        "Time from a heartbeat to its response.",
    );
    for (member, traffic) in traffic.iter().filter(|(_, of)| of.round_trips.times.count() > 0) {
        family.histogram(&[("To", &format!("{member:x}"))], &traffic.round_trips.times);
    }
}

/// Contact with the other members.
fn contacts(page: &mut Page, store: &Embedded) {
    let all = store.links.traffic.all();
    let failures = all.values().map(|traffic| traffic.heartbeat_failures.load(Ordering::Relaxed));
    let help = "Heartbeats of this leader that failed or timed out.";
    page.counter("etcd_server_heartbeat_send_failures_total", help, failures.sum::<u64>());
    let me = store.member_id();
    let local = format!("{me:x}");
    let others: Vec<_> = store
        .known_members()
        .iter()
        .filter(|member| member.id != me)
        .filter_map(|member| all.get_key_value(&member.id))
        .collect();
    if others.is_empty() {
        return;
    }
    let help = "Losses of contact with a member.";
    let family = page.family("etcd_network_disconnected_peers_total", MetricType::Counter, help);
    for (id, traffic) in &others {
        let count = traffic.disconnections.load(Ordering::Relaxed);
        family.number(&[("Local", &local), ("Remote", &format!("{id:x}"))], count);
    }
    // A follower talks only to its leader, and knows nothing of the others.
    let followed = store.leader().filter(|leader| *leader != me);
    let help = "Whether there is contact with a member.";
    let family = page.family("etcd_network_active_peers", MetricType::Gauge, help);
    for (id, traffic) in others {
        if followed.is_none_or(|leader| leader == *id) {
            let is_active = u8::from(traffic.is_active.load(Ordering::Relaxed));
            family.number(&[("Local", &local), ("Remote", &format!("{id:x}"))], is_active);
        }
    }
}

/// Counters since the start of the process.
fn counters(page: &mut Page, store: &Embedded) {
    let meters = &store.published.meters;
    let (watchers, slow) = store.published.hub.watchers();
    page.gauge("etcd_debugging_mvcc_watcher_total", "Watchers.", watchers);
    page.gauge("etcd_debugging_mvcc_slow_watcher_total", "Watchers that are behind.", slow);
    let help = "Watch streams of clients.";
    let streams = meters.watch_streams.load(Ordering::Relaxed);
    page.gauge("etcd_debugging_mvcc_watch_stream_total", help, streams);
    let help = "Bytes of keys and values that were put.";
    let bytes = meters.put_bytes.load(Ordering::Relaxed);
    page.gauge("etcd_debugging_mvcc_total_put_size_in_bytes", help, bytes);
    for (name, help, count) in [
        ("etcd_server_leader_changes_seen_total", "Leaders seen.", &meters.leader_changes),
        (
            "etcd_server_slow_read_indexes_total",
            "Read indexes that came late or not at all.",
            &meters.slow_read_indexes,
        ),
        ("etcd_mvcc_put_total", "Puts applied.", &meters.puts),
        ("etcd_mvcc_delete_total", "Deletes applied.", &meters.deletes),
        ("etcd_mvcc_txn_total", "Transactions applied that changed something.", &meters.txns),
        ("etcd_mvcc_range_total", "Range requests.", &meters.ranges),
        ("etcd_debugging_mvcc_events_total", "Events sent to clients.", &meters.events),
        ("etcd_debugging_lease_granted_total", "Leases granted.", &meters.leases_granted),
        ("etcd_debugging_lease_revoked_total", "Leases revoked.", &meters.leases_revoked),
        (
            "etcd_debugging_server_lease_expired_total",
            "Leases that ran out.",
            &meters.leases_expired,
        ),
        ("etcd_debugging_lease_renewed_total", "Lease renewals.", &meters.leases_renewed),
    ] {
        page.counter(name, help, count.load(Ordering::Relaxed));
    }
}

fn health(page: &mut Page, meters: &Meters) {
    let counts = &meters.health;
    let succeeded = counts.succeeded.load(Ordering::Relaxed);
    // Counters in etcd. The library would rename a counter to `…_total`.
    page.gauge("etcd_server_health_success", "Successful /health checks.", succeeded);
    let failed = counts.failed.load(Ordering::Relaxed);
    page.gauge("etcd_server_health_failures", "Failed /health checks.", failed);
    let family = page.family(
        "etcd_server_healthcheck",
        MetricType::Gauge,
        "Last result of each check of /livez and /readyz.",
    );
    let each = || CHECKS.iter().zip(&counts.checks);
    for ((probe, check), (_, _, last)) in each() {
        let last = last.load(Ordering::Relaxed);
        if last >= 0 {
            family.number(&[("name", check.name()), ("type", probe)], last);
        }
    }
    let family = page.family(
        "etcd_server_healthchecks_total",
        MetricType::Counter,
        "Checks of /livez and /readyz, by how they ended.",
    );
    for ((probe, check), (good, bad, _)) in each() {
        for (status, count) in [("success", good), ("error", bad)] {
            let count = count.load(Ordering::Relaxed);
            if count > 0 {
                let labels = [("name", check.name()), ("status", status), ("type", probe)];
                family.number(&labels, count);
            }
        }
    }
}
