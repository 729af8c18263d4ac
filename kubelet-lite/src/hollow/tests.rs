//! Tests of the hollow runtime and of behaviours, without a kubelet.

use std::net::Ipv4Addr;
use std::time::Duration;

use serde_json::{Value, json};

use super::annotations::{self, Fault};
use super::run::Run;
use super::{Behaviour, EXIT_CODE, Exit, Hollow, PodRule, RUN_SECONDS, Readiness};
use crate::pod::time::NANOS_PER_SECOND as SECOND;
use crate::pod::types::Pod;
use crate::runtime::{ContainerConfig, ContainerState, Runtime, SandboxConfig};

fn sandbox(uid: &str) -> SandboxConfig {
    SandboxConfig { name: uid.into(), uid: uid.into(), ..SandboxConfig::default() }
}

fn pod(value: Value) -> Pod {
    Pod::parse(&value.to_string()).unwrap()
}

fn running() -> Run {
    let mut run = Run::new("c", "i", 0, 0);
    run.start(0);
    run
}

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

#[tokio::test]
async fn addresses_are_unique_given_back_and_bounded() {
    let hollow = Hollow::new(Ipv4Addr::new(10, 9, 8, 77), 29);
    let mut ips = Vec::new();
    for uid in ["a", "b", "c", "d", "e"] {
        ips.extend(hollow.run_pod_sandbox(sandbox(uid)).await.unwrap().ips);
    }
    assert_eq!(ips, ["10.9.8.74", "10.9.8.75", "10.9.8.76", "10.9.8.77", "10.9.8.78"]);
    assert!(hollow.run_pod_sandbox(sandbox("f")).await.is_err());
    hollow.remove_pod_sandbox("c_0").await.unwrap();
    assert_eq!(hollow.run_pod_sandbox(sandbox("f")).await.unwrap().ips, ["10.9.8.76"]);
}

#[tokio::test]
async fn restored_pods_keep_their_addresses_unless_those_are_foreign_or_taken() {
    let hollow = Hollow::new(Ipv4Addr::new(10, 0, 0, 0), 24);
    let written =
        [("far", "192.0.2.9"), ("a", "10.0.0.5"), ("twin", "10.0.0.5"), ("b", "10.0.0.2")];
    hollow.restore(
        &written.map(|(uid, ip)| pod(json!({"metadata": {"uid": uid}, "status": {"podIP": ip}}))),
    );
    hollow.run_pod_sandbox(sandbox("new")).await.unwrap();
    for (uid, last) in [("b", 2), ("far", 3), ("twin", 4), ("a", 5), ("new", 6)] {
        assert_eq!(hollow.pod(uid).await.unwrap().0[0].ips, [format!("10.0.0.{last}")], "{uid}");
    }
}

#[tokio::test]
async fn a_container_runs_until_it_is_stopped_and_an_init_container_ends_at_once() {
    let hollow = Hollow::new(Ipv4Addr::new(10, 0, 0, 0), 24);
    let pod = hollow.run_pod_sandbox(sandbox("u")).await.unwrap().id;
    let states = async || {
        let all = hollow.list_containers(None).await.unwrap();
        Vec::from_iter(all.iter().map(|one| (one.state, one.exit_code)))
    };
    for (name, is_init) in [("setup", true), ("web-1", false)] {
        let config = ContainerConfig { name: name.into(), is_init, ..ContainerConfig::default() };
        let id = hollow.create_container(&pod, config).await.unwrap();
        hollow.start_container(&id).await.unwrap();
    }
    assert_eq!(states().await, [(ContainerState::Exited, 0), (ContainerState::Running, 0)]);
    hollow.stop_container("u_web-1_0", 30).await.unwrap();
    hollow.remove_container("u_setup_0").await.unwrap();
    assert_eq!(states().await, [(ContainerState::Exited, 143)]);
}

#[test]
fn an_exit_counts_from_its_rule_and_can_be_called_off() {
    let exit = Exit { after: seconds(5), code: 3, message: "m".into(), ..Exit::default() };
    let exits = Behaviour { exit: Some(exit), ..Behaviour::default() };
    let mut run = running();
    run.play(exits.clone(), 0);
    run.play(Behaviour::default(), SECOND);
    assert_eq!(run.exit_at(), None);
    run.play(exits.clone(), 10 * SECOND);
    run.play(Behaviour { milli_cpu: Some(1), ..exits }, 12 * SECOND);
    run.catch_up(14 * SECOND);
    assert!(run.is_running());
    run.catch_up(99 * SECOND);
    let ended = run.describe();
    assert_eq!((ended.finished_at, ended.exit_code, &*ended.message), (15 * SECOND, 3, "m"));
}

#[test]
fn a_slow_stop_ends_by_itself_or_with_the_grace_period() {
    for (grace, end, code) in [(30, 10, 143), (4, 4, 137)] {
        let mut run = running();
        run.play(Behaviour { stop_after: Some(seconds(10)), ..Behaviour::default() }, 0);
        assert_eq!(run.stop(0, seconds(grace), SECOND), Some(end * SECOND));
        assert_eq!(run.stop(0, seconds(grace), end * SECOND), None);
        assert_eq!(run.describe().exit_code, code);
    }
}

#[test]
fn processor_time_and_log_lines_add_up_over_rules() {
    let rule = |milli_cpu, line: &str| Behaviour {
        milli_cpu: Some(milli_cpu),
        logs: Some([line.to_owned()].into()),
        ..Behaviour::default()
    };
    let mut run = running();
    run.play(rule(500, "one"), 0);
    run.play(rule(2000, "one"), 2 * SECOND);
    run.play(rule(2000, "two"), 3 * SECOND);
    let usage = run.usage(4 * SECOND);
    assert_eq!((usage.cpu_nanos, usage.nano_cores), (5_000_000_000, Some(2_000_000_000)));
    let log = "1970-01-01T00:00:00Z stdout F one\n1970-01-01T00:00:03Z stdout F two\n";
    assert_eq!(run.log(), log);
}

#[test]
fn the_first_rule_with_a_field_wins_then_limits_and_then_annotations() {
    let limits = json!({"limits": {"cpu": "1", "memory": "1Mi"}});
    let pod = pod(json!({
        "metadata": {"annotations": {RUN_SECONDS: "7"}},
        "spec": {"containers": [{"name": "c", "resources": limits}]},
    }));
    let of = |rules: Value| {
        let rules: Vec<PodRule> = serde_json::from_value(rules).unwrap();
        Behaviour::of(&rules, &pod, &pod.spec.containers[0])
    };
    let expected = Behaviour {
        readiness: Some(Readiness::Never),
        milli_cpu: Some(1000),
        exit: Some(Exit { after: seconds(7), ..Exit::default() }),
        ..Behaviour::default()
    };
    assert_eq!(of(json!([{"ready": false}, {"ready": true, "cpu": 3}])), expected);
    assert_eq!(of(json!([{"memory": "2Mi"}])).exit, Some(Exit::out_of_memory()));
    assert_eq!(of(json!([{"exit": {}}])).exit, Some(Exit::default()));
}

#[test]
fn each_bad_annotation_is_a_fault() {
    let cases = [
        (json!({RUN_SECONDS: "1s"}), Fault::Seconds("1s".into())),
        (json!({RUN_SECONDS: "1", EXIT_CODE: "one"}), Fault::Code("one".into())),
        (json!({EXIT_CODE: "1"}), Fault::CodeAlone),
        (json!({"coracle.io/hollow-run": "1"}), Fault::Unknown("coracle.io/hollow-run".into())),
    ];
    for (all, fault) in cases {
        assert_eq!(annotations::read(&pod(json!({"metadata": {"annotations": all}}))).1, [fault]);
    }
}
