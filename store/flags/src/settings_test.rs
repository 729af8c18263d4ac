//! Table tests of settings from flags.

use std::time::Duration;

use store::maintenance::AutoCompaction;

use crate::log::{Format, Output};
use crate::security::Identity;
use crate::settings::{ProgramName, Settings};
use crate::sources::{Invocation, Raw, arguments};

fn settings(program: ProgramName, list: &[&str]) -> Result<Settings, String> {
    let list: Vec<String> = list.iter().map(|text| (*text).to_owned()).collect();
    match arguments(&list).map_err(|error| error.to_string())? {
        Invocation::Run(raw) => Settings::from(&raw, program).map_err(|error| error.to_string()),
        other => panic!("{other:?}"),
    }
}

fn taken(list: &[&str]) -> Settings {
    settings(ProgramName::Coracle, list).expect("valid settings")
}

fn refusal(list: &[&str]) -> String {
    settings(ProgramName::Coracle, list).expect_err("refused")
}

#[test]
fn without_flags_a_member_is_what_etcd_is() {
    let settings = settings(ProgramName::Etcd, &[]).expect("valid settings");
    assert_eq!(settings.store.name, "default");
    assert_eq!(settings.listen.clients[0].to_string(), "http://localhost:2379");
    assert_eq!(settings.listen.peers[0].to_string(), "http://localhost:2380");
    assert_eq!(settings.store.cluster.election_timeout, Duration::from_secs(1));
    assert!(settings.store.cluster.pre_vote && settings.store.cluster.strict_reconfig);
    assert!(settings.store.fsync);
    assert_eq!((settings.store.max_request_bytes, settings.store.max_txn_ops), (1_572_864, 128));
    assert_eq!(settings.connection_limits, store::server::ConnectionLimits::default());
    assert_eq!(settings.log.format, Format::Json);
    assert_eq!(settings.notes, Vec::<String>::new());
}

#[test]
fn only_the_name_etcd_brings_etcds_waits() {
    for (program, expected) in [(ProgramName::Etcd, (5, 10)), (ProgramName::Coracle, (0, 0))] {
        let store = settings(program, &[]).expect("valid settings").store;
        let (health, alarm) = (store.cluster.health_interval, store.maintenance.min_alarm_duration);
        assert_eq!((health.as_secs(), alarm.as_secs()), expected);
    }
}

#[test]
fn checks_for_damage_run_unless_they_are_turned_off() {
    let checks = |of: store::maintenance::Settings| {
        (of.corrupt_check_time, of.compact_hash_check, of.scrub_interval)
    };
    assert_eq!(
        checks(taken(&[]).store.maintenance),
        checks(store::maintenance::Settings::default())
    );
    for off in ["--feature-gates=CompactHashCheck=false", "--compact-hash-check-enabled=false"] {
        let settings = taken(&[off, "--corrupt-check-time=0", "--scrub-interval=0"]);
        assert_eq!(checks(settings.store.maintenance), (Duration::ZERO, None, Duration::ZERO));
    }
}

#[test]
fn settings_are_what_was_given() {
    let settings = taken(&[
        "--name=a",
        "--heartbeat-interval=200",
        "--election-timeout=2000",
        "--auto-compaction-retention=2",
        "--quota-backend-bytes=-1",
        "--memory-budget=9MiB",
        "--feature-gates=CompactHashCheck=true,InitialCorruptCheck=true",
        "--experimental-compact-hash-check-time=5s",
        "--grpc-keepalive-interval=0",
        "--log-outputs=stdout,/tmp/x.log",
        "--cert-file=c",
        "--key-file=k",
        "--listen-client-urls=https://127.0.0.1:1,unix:///tmp/s",
        "--experimental-watch-progress-notify-interval=1m30s",
    ]);
    assert_eq!(settings.store.cluster.heartbeat_interval, Duration::from_millis(200));
    assert_eq!(
        settings.store.maintenance.auto_compaction,
        AutoCompaction::Periodic(Duration::from_secs(2 * 3600))
    );
    assert_eq!(settings.store.maintenance.quota_bytes, -1);
    assert_eq!(settings.store.memory_budget.bytes(), 9 << 20);
    assert_eq!(settings.store.maintenance.compact_hash_check, Some(Duration::from_secs(5)));
    assert!(settings.store.maintenance.initial_corrupt_check);
    assert_eq!(settings.connection_limits.keepalive, None);
    assert_eq!(settings.log.outputs, [Output::Stdout, Output::File("/tmp/x.log".into())]);
    assert!(matches!(settings.security.clients.identity, Identity::Files(_)));
    assert_eq!(settings.store.watch_progress_notify_interval, Duration::from_secs(90));
}

#[test]
fn certificates_are_required_only_if_every_listener_does_so() {
    let all = [
        "--trusted-ca-file=ca",
        "--cert-file=c",
        "--key-file=k",
        "--listen-client-urls=https://127.0.0.1:1",
        "--peer-trusted-ca-file=ca",
        "--peer-cert-file=c",
        "--peer-key-file=k",
        "--listen-peer-urls=https://127.0.0.1:2",
    ];
    assert!(taken(&all).requires_certificates());
    for left_out in [0, 3, 4, 7] {
        let mut some = all.to_vec();
        some.remove(left_out);
        assert!(!taken(&some).requires_certificates(), "without {}", all[left_out]);
    }
}

#[test]
fn refusals_name_the_value_and_the_flag() {
    for (list, told) in [
        (&["--heartbeat-interval=x"][..], "invalid value \"x\" for --heartbeat-interval"),
        (&["--heartbeat-interval=0"], "--heartbeat-interval must be >0 (set to 0ms)"),
        (
            &["--heartbeat-interval=300"],
            "--election-timeout[1000ms] should be at least as 5 times as \
             --heartbeat-interval[300ms]",
        ),
        (&["--election-timeout=60000"], "is too long, and should be set less than 50000ms"),
        (&["--listen-client-urls=127.0.0.1:1"], "for --listen-client-urls: URL scheme must be"),
        (&["--listen-peer-urls=http://a:1"], "expected IP in URL for binding (http://a:1)"),
        (
            &["--listen-client-urls=https://127.0.0.1:1"],
            "TLS key/cert (--cert-file, --key-file) must be provided for client url \
             https://127.0.0.1:1 with HTTPS scheme",
        ),
        (&["--listen-metrics-urls=https://127.0.0.1:1"], "must be provided for metrics url"),
        (&["--cert-file=a"], "--key-file"),
        (&["--peer-client-cert-auth"], "--peer-client-cert-auth needs --peer-trusted-ca-file"),
        (&["--peer-cert-allowed-cn=a"], "--peer-cert-allowed-cn needs --peer-trusted-ca-file"),
        (
            &[
                "--trusted-ca-file=c",
                "--client-cert-allowed-cn=a",
                "--client-cert-allowed-hostname=b",
            ],
            "mutually exclusive",
        ),
        (&["--tls-min-version=TLS1.1"], "TLS1.2 or TLS1.3 is expected"),
        (
            &["--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"],
            "min version (TLS1.3) is greater than max version (TLS1.2)",
        ),
        (&["--cipher-suites=TLS_X"], "unexpected TLS cipher suite \"TLS_X\""),
        (&["--auto-compaction-mode=often"], "unknown auto-compaction-mode \"often\""),
        (&["--initial-cluster-state=old"], "unexpected clusterState \"old\""),
        (&["--corrupt-check-time=soon"], "a duration such as 5m"),
        (&["--discovery-srv=example.com"], "--discovery-srv=example.com is not supported"),
        (&["--discovery-token=a"], "--discovery-token=a is not supported"),
        (&["--enable-log-rotation"], "--enable-log-rotation=true is not supported"),
        (&["--logger=capnslog"], "zap is the only logger"),
        (&["--log-level=loud"], "debug, info, warn"),
        (&["--feature-gates=Wings=true"], "unrecognized feature gate"),
        (&["--bcrypt-cost=50"], "4 to 31"),
    ] {
        let error = refusal(list);
        assert!(error.contains(told), "{list:?}: {error}");
    }
    let error = settings(ProgramName::Etcd, &["--listen-client-urls=http://127.0.0.1:1"]);
    assert_eq!(
        error.err().as_deref(),
        Some("--advertise-client-urls is required when --listen-client-urls is set explicitly")
    );
}

/// Every key of etcd's sample file, with its values.
const SAMPLE: &str = "
name: 'default'
data-dir:
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
listen-peer-urls: http://localhost:2380
listen-client-urls: http://localhost:2379
max-snapshots: 5
max-wals: 5
cors:
initial-advertise-peer-urls: http://localhost:2380
advertise-client-urls: http://localhost:2379
discovery:
discovery-fallback: 'proxy'
discovery-proxy:
discovery-srv:
initial-cluster:
initial-cluster-token: 'etcd-cluster'
initial-cluster-state: 'new'
strict-reconfig-check: false
enable-pprof: true
proxy: 'off'
proxy-failure-wait: 5000
proxy-refresh-interval: 30000
proxy-dial-timeout: 1000
proxy-write-timeout: 5000
proxy-read-timeout: 0
client-transport-security: {cert-file: , key-file: , client-cert-auth: false, trusted-ca-file: , auto-tls: false}
peer-transport-security: {cert-file: , key-file: , client-cert-auth: false, trusted-ca-file: , auto-tls: false}
self-signed-cert-validity: 1
log-level: debug
logger: zap
log-outputs: [stderr]
force-new-cluster: false
auto-compaction-mode: periodic
auto-compaction-retention: \"1\"
cipher-suites: [TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384]
tls-min-version: 'TLS1.2'
tls-max-version: 'TLS1.3'
";

#[test]
fn etcds_sample_file_is_accepted_and_what_has_no_effect_is_named() {
    let raw = Raw::default().replaced_by_file("etcd.yml", SAMPLE, &[]).expect("every key is known");
    for program in [ProgramName::Etcd, ProgramName::Coracle] {
        let settings = Settings::from(&raw, program).expect("every value is accepted");
        assert_eq!(settings.log.level, "debug");
        assert_eq!(settings.store.maintenance.snapshot_count, 10_000);
        assert!(!settings.store.cluster.strict_reconfig);
        for key in ["enable-pprof", "discovery-fallback", "proxy-failure-wait"] {
            let named = settings.notes.iter().any(|note| note.contains(key));
            assert!(named, "{key}: {:?}", settings.notes);
        }
    }
}

#[test]
fn what_is_known_and_harmless_is_told() {
    let notes =
        taken(&["--max-wals=3", "--backend-batch-limit=10", "--discovery-fallback=exit"]).notes;
    assert_eq!(notes.len(), 1, "{notes:?}");
    assert!(notes[0].contains("no effect") && notes[0].matches("--").count() >= 2, "{notes:?}");
    let open = taken(&["--listen-client-urls=http://0.0.0.0:1"]).notes;
    assert!(open.iter().any(|note| note.contains("not encrypted")), "{open:?}");
    assert!(taken(&["--max-wals=5", "--enable-pprof=false"]).notes.is_empty());
}

#[test]
fn initial_members_are_checked_as_etcd_checks_them() {
    let urls = |list: &[&str]| list.iter().map(|url| (*url).to_owned()).collect::<Vec<_>>();
    let own = urls(&["http://10.0.0.1:2380"]);
    let initial = |list: &[&str]| {
        let members = taken(list).initial_members(&own);
        members.map_err(|error| error.to_string())
    };
    let alone = initial(&["--name=a"]).expect("alone");
    assert_eq!((alone.len(), &alone[0].peer_urls), (1, &own));
    let three = "b=http://10.0.0.2:2380,a=http://10.0.0.1:2380,c=http://10.0.0.3:2380";
    assert_eq!(initial(&["--name=a", "--initial-cluster", three]).expect("three").len(), 3);
    for (name, cluster, told) in [
        ("d", three, "couldn't find local name \"d\" in the initial cluster configuration"),
        (
            "b",
            three,
            "--initial-cluster has b=http://10.0.0.2:2380 but missing from \
                      --initial-advertise-peer-urls=http://10.0.0.1:2380",
        ),
        ("a", "a=http://10.0.0.1:2380,b=http://10.0.0.1:2380", "has duplicate url"),
        ("a", "a=10.0.0.1", "URL scheme must be"),
    ] {
        let error = initial(&["--name", name, "--initial-cluster", cluster]).expect_err("refused");
        assert!(error.contains(told), "{error}");
    }
}
