//! Tests of the `/metrics` page with a strict parser of Prometheus' text format.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use store_proto::etcdserverpb as pb;

use super::{Meters, page};
use crate::peer::testing::{TestCluster, Transport, eventually, until};
use crate::server::access::Access;
use crate::server::calls::CallCounts;
use crate::server::http::HealthCounts;
use crate::server::testing::Served;
use crate::{Config, Embedded, PutRequest, Store};

/// Labels by name.
type Labels = BTreeMap<String, String>;

#[derive(Debug)]
struct Family {
    kind: String,
    samples: BTreeMap<(String, Labels), f64>,
}

fn is_name(text: &str) -> bool {
    let begins = text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_');
    begins && text.chars().all(|other| other.is_ascii_alphanumeric() || other == '_')
}

/// The labels behind an opening brace, and what follows the closing one.
fn labels(mut text: &str) -> (Labels, &str) {
    let mut labels = Labels::new();
    loop {
        if let Some(rest) = text.strip_prefix('}') {
            return (labels, rest);
        }
        let (name, rest) = text.split_once("=\"").expect("a label has a quoted value");
        assert!(is_name(name), "label {name:?}");
        let (mut value, mut end, mut rest_of) = (String::new(), None, rest.char_indices());
        while let Some((at, character)) = rest_of.next() {
            match character {
                '"' => {
                    end = Some(at);
                    break;
                }
                '\\' => match rest_of.next().expect("an escape is whole").1 {
                    'n' => value.push('\n'),
                    other @ ('\\' | '"') => value.push(other),
                    other => panic!("escape of {other:?}"),
                },
                other => value.push(other),
            }
        }
        text = &rest[end.expect("a value is closed") + 1..];
        assert!(labels.insert(name.to_owned(), value).is_none(), "label {name} twice");
        match text.strip_prefix(',') {
            Some(more) => text = more,
            None => assert!(text.starts_with('}'), "after a label: {text:?}"),
        }
    }
}

fn parse(page: &str) -> BTreeMap<String, Family> {
    assert!(page.ends_with('\n'), "the last line has an end");
    let mut families: BTreeMap<String, Family> = BTreeMap::new();
    let mut current = String::new();
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        if let Some(help) = line.strip_prefix("# HELP ") {
            let (name, _) = help.split_once(' ').expect("a family has a help text");
            let kind = lines.next().and_then(|line| line.strip_prefix(&format!("# TYPE {name} ")));
            let kind = kind.unwrap_or_else(|| panic!("{name} has no type")).to_owned();
            assert!(is_name(name) && ["counter", "gauge", "histogram"].contains(&&*kind));
            current = name.to_owned();
            let family = Family { kind, samples: BTreeMap::new() };
            assert!(families.insert(current.clone(), family).is_none(), "{name} is there twice");
            continue;
        }
        let end = line.find(['{', ' ']).expect("a sample has a value");
        let (name, rest) = line.split_at(end);
        let (labels, value) = match rest.strip_prefix('{') {
            Some(rest) => labels(rest),
            None => (Labels::new(), rest),
        };
        let value = value.strip_prefix(' ').expect("a space precedes the value");
        let value: f64 = value.parse().unwrap_or_else(|_| panic!("{line:?} has no number"));
        let family = families.get_mut(&current).expect("a family precedes its samples");
        let suffix = name.strip_prefix(&*current).unwrap_or_else(|| panic!("{name} in {current}"));
        let suffixes: &[&str] = match family.kind.as_str() {
            "histogram" => &["_bucket", "_sum", "_count"],
            _ => &[""],
        };
        assert!(suffixes.contains(&suffix), "{name} in {current}");
        assert!(family.kind == "gauge" || value >= 0.0, "{line}");
        let twice = family.samples.insert((name.to_owned(), labels), value);
        assert!(twice.is_none(), "{line} is there twice");
    }
    for (name, family) in families.iter().filter(|(_, family)| family.kind == "histogram") {
        check_histogram(name, family);
    }
    families
}

/// Buckets are cumulative, the last one has no bound and holds `_count`, and there is a `_sum`.
fn check_histogram(name: &str, family: &Family) {
    let mut series: BTreeMap<Labels, Vec<(f64, f64)>> = BTreeMap::new();
    for ((sample, labels), value) in &family.samples {
        let mut labels = labels.clone();
        let bound = labels.remove("le");
        let buckets = series.entry(labels).or_default();
        if *sample == format!("{name}_bucket") {
            let bound = bound.expect("a bucket has a bound").parse().expect("a number");
            buckets.push((bound, *value));
        }
    }
    for (labels, mut buckets) in series {
        buckets.sort_by(|a, b| a.0.total_cmp(&b.0));
        assert!(buckets.windows(2).all(|pair| pair[0].1 <= pair[1].1), "{name} {buckets:?}");
        let (bound, all) = *buckets.last().expect("a histogram has buckets");
        assert_eq!(bound, f64::INFINITY, "{name}");
        assert_eq!(family.samples[&(format!("{name}_count"), labels.clone())], all, "{name}");
        assert!(family.samples.contains_key(&(format!("{name}_sum"), labels)), "{name}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_page_is_valid() {
    let files = tempfile::tempdir().expect("a directory is made");
    let config = Config { data_dir: Some(files.path().to_owned()), ..Config::default() };
    let served = Served::with(config).await;
    let remote = served.connect().await;
    remote.put(PutRequest { key: "a".into(), ..PutRequest::default() }).await.expect("accepted");
    // A version with every character that needs an escape.
    let mut request =
        tonic::Request::new(pb::RangeRequest { key: "a".into(), ..Default::default() });
    let version = "3\\.\"6\"".parse().expect("it is ASCII");
    request.metadata_mut().insert("client-api-version", version);
    remote.kv().range(request).await.expect("it is read");
    served.get("/health").await;
    served.get("/readyz").await;
    let (status, page) = served.get("/metrics").await;
    assert_eq!(status, 200);
    let families = parse(&page);
    let versions = &families["etcd_server_client_requests_total"].samples;
    assert!(versions.keys().any(|(_, labels)| labels["client_api_version"] == "3\\.\"6\""));
    let quota = &families["etcd_server_quota_backend_bytes"].samples;
    assert_eq!(quota.values().collect::<Vec<_>>(), [&2_147_483_648.0]);
    for name in ["process_cpu_seconds_total", "process_max_fds", "etcd_server_health_success"] {
        assert_eq!(families[name].samples.len(), 1, "{name}");
    }
    for (name, series) in [("damaged", 1), ("repaired", 4), ("lost", 1)] {
        let name = format!("coracle_store_values_{name}_total");
        assert_eq!(families[name.as_str()].samples.len(), series, "{name}");
    }
    served.stop().await;
}

fn scrape(store: &Arc<Embedded>) -> BTreeMap<String, Family> {
    let meters = Meters {
        calls: Arc::new(CallCounts::default()),
        health: Arc::new(HealthCounts::default()),
        access: Access::new(Arc::clone(store)),
    };
    parse(&page(store, &meters))
}

/// The sum of a family's samples.
fn sum(store: &Arc<Embedded>, name: &str) -> f64 {
    scrape(store)[name].samples.values().sum()
}

#[tokio::test(start_paused = true)]
async fn the_last_member_tells_that_it_has_lost_the_others() {
    for was_leader in [true, false] {
        let mut cluster = TestCluster::in_memory(3).await;
        let last = if was_leader { cluster.leader().await } else { cluster.follower().await };
        let store = Arc::clone(cluster.store(last));
        let peers = if was_leader { 2.0 } else { 1.0 };
        until("there is contact", || sum(&store, "etcd_network_active_peers") == peers).await;
        assert_eq!(sum(&store, "etcd_server_has_leader"), 1.0);
        assert_eq!(sum(&store, "etcd_server_is_leader"), f64::from(was_leader));
        let counters = [
            ("etcd_network_disconnected_peers_total", true),
            ("etcd_server_slow_read_indexes_total", true),
            ("etcd_server_heartbeat_send_failures_total", was_leader),
        ];
        let before = counters.map(|(name, _)| sum(&store, name));
        for other in (0..3).filter(|other| *other != last) {
            cluster.kill(other).await;
        }
        store.linearize().await.expect_err("there is no quorum");
        for name in ["etcd_server_has_leader", "etcd_server_is_leader", "etcd_network_active_peers"]
        {
            until(name, || sum(&store, name) == 0.0).await;
        }
        for ((name, rises), before) in counters.into_iter().zip(before) {
            until(name, || (sum(&store, name) > before) == rises).await;
        }
        cluster.stop_all().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_further_away_than_a_heartbeat_interval_keeps_its_leader() {
    let mut cluster = TestCluster::in_memory(3).await;
    let (leader, distant) = (cluster.leader().await, cluster.follower().await);
    let timing = cluster.members[distant].config.cluster.clone();
    let Transport::Memory(memory) = &cluster.wires else { unreachable!("it is in memory") };
    memory.move_away(&cluster.members[distant].url, 2 * timing.heartbeat_interval);
    // This ends the streams that are open.
    memory.cut(&cluster.members[distant].url);
    tokio::time::sleep(2 * timing.heartbeat_interval).await;
    memory.heal(&cluster.members[distant].url);
    let has_leader = || sum(cluster.store(distant), "etcd_server_has_leader") == 1.0;
    until("it has a leader", has_leader).await;
    let failures = || sum(cluster.store(leader), "etcd_server_heartbeat_send_failures_total");
    // Until the heartbeats that were lost in the cut are counted.
    tokio::time::sleep(timing.election_timeout).await;
    let before = failures();
    for _ in 0..10 {
        tokio::time::sleep(timing.election_timeout).await;
        assert!(has_leader());
    }
    assert!(failures() > before, "late heartbeats count");
    cluster.stop_all().await;
}

#[tokio::test]
async fn applies_count_as_slow_above_their_limit() {
    for (limit, is_slow) in [(Duration::ZERO, true), (Duration::MAX, false)] {
        let mut config = Config::default();
        config.maintenance.warning_apply_duration = limit;
        let store = Embedded::open(config).await.expect("the store opens");
        store.put(crate::testing::put("a", "1")).await.expect("accepted");
        assert_eq!(sum(&store, "etcd_server_slow_apply_total") > 0.0, is_slow);
        store.shutdown().await;
    }
}

/// Everything that etcd's alert rules and dashboards (`contrib/mixin`) read.
const MIXIN: [&str; 19] = [
    "etcd_disk_backend_commit_duration_seconds",
    "etcd_disk_wal_fsync_duration_seconds",
    "etcd_mvcc_db_total_size_in_bytes",
    "etcd_mvcc_db_total_size_in_use_in_bytes",
    "etcd_network_client_grpc_received_bytes_total",
    "etcd_network_client_grpc_sent_bytes_total",
    "etcd_network_peer_received_bytes_total",
    "etcd_network_peer_round_trip_time_seconds",
    "etcd_network_peer_sent_bytes_total",
    "etcd_network_peer_sent_failures_total",
    "etcd_server_has_leader",
    "etcd_server_leader_changes_seen_total",
    "etcd_server_proposals_applied_total",
    "etcd_server_proposals_committed_total",
    "etcd_server_proposals_failed_total",
    "etcd_server_proposals_pending",
    "etcd_server_quota_backend_bytes",
    "grpc_server_handled_total",
    "grpc_server_handling_seconds",
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_has_what_etcds_dashboards_read() {
    let mut cluster = TestCluster::start(3, Transport::Memory(Default::default()), true).await;
    let leader = cluster.leader().await;
    let store = Arc::clone(cluster.store(leader));
    store.put(PutRequest { key: "a".into(), ..PutRequest::default() }).await.expect("accepted");
    let me = format!("{:x}", store.published.identity.member_id);
    let families = eventually("heartbeats to both followers are answered", || {
        let families = scrape(&store);
        let trips = families.get("etcd_network_peer_round_trip_time_seconds")?;
        let members: BTreeSet<_> = trips.samples.keys().map(|(_, labels)| &labels["To"]).collect();
        assert!(!members.contains(&me), "{members:?}");
        let both = members.len() == 2;
        both.then_some(families)
    })
    .await;
    for name in MIXIN {
        assert!(families.contains_key(name), "{name}");
    }
    let sent = &families["etcd_network_peer_sent_bytes_total"].samples;
    assert!(sent.len() == 2 && sent.values().all(|bytes| *bytes > 0.0), "{sent:?}");
    cluster.stop_all().await;
}
