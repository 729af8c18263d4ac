//! Tests of `plan`, applied to a model of the cluster.

use std::sync::Arc;

use client::light::Pod;
use serde_json::{Value, json};

use super::Job;
use super::indexes::Indexes;
use super::plan::plan;
use super::tally::Streak;
use crate::clock::stamp;
use crate::fixtures::{at, object};
use crate::objects::Light;

#[derive(Default)]
struct World {
    job: Job,
    /// A Pod's uid is its position.
    pods: Vec<Pod>,
    streak: Streak,
    now: i64,
}

impl World {
    fn new(spec: Value) -> Self {
        let defaults = json!({"parallelism": 1, "completions": 1, "backoffLimit": 6});
        let mut world =
            Self { job: object("job", objects::patch::merge(&defaults, &spec)), ..Self::default() };
        world.pass(0);
        world
    }

    fn indexed(count: usize, spec: Value) -> Self {
        let mode = json!({"parallelism": count, "completions": count, "completionMode": "Indexed"});
        Self::new(objects::patch::merge(&mode, &spec))
    }

    /// Every other round stops after the status, as a crash would.
    fn pass(&mut self, seconds: i64) {
        self.now += seconds;
        for round in 0..10 {
            let pods: Vec<_> = self.pods.iter().cloned().map(Arc::new).collect();
            let plan = plan(&self.job, &pods, self.streak, at(self.now));
            (self.job.status, self.streak) = (plan.status, plan.streak);
            if round % 2 == 0 {
                continue;
            }
            let position = |pod: &Pod| pod.uid().parse::<usize>().unwrap();
            plan.release.iter().for_each(|pod| self.pods[position(pod)].metadata.finalizers = None);
            plan.delete.iter().for_each(|pod| {
                self.pods[position(pod)].metadata.deletion_timestamp = Some(stamp(at(0)))
            });
            for mut pod in plan.create {
                pod["metadata"]["uid"] = self.pods.len().to_string().into();
                self.pods.push(serde_json::from_str(&pod.to_string()).unwrap());
            }
        }
    }

    fn exit(&mut self, pod: usize, code: i32) {
        let state = json!({"terminated": {"exitCode": code, "finishedAt": stamp(at(self.now))}});
        let phase = if code == 0 { "Succeeded" } else { "Failed" };
        let status = json!({"phase": phase, "containerStatuses": [{"state": state}]});
        self.pods[pod].status = serde_json::from_str(&status.to_string()).unwrap();
        self.pass(0);
    }

    /// Active, succeeded, failed, and the reason of the end.
    fn state(&self) -> (usize, usize, usize, &str) {
        let status = &self.job.status;
        (
            status.active,
            status.succeeded,
            status.failed,
            status.finished().map_or("", |end| &end.reason),
        )
    }
}

#[test]
fn each_pod_counts_once() {
    let mut world = World::new(json!({"parallelism": 2, "completions": 3}));
    for (pod, state) in
        [(0, (2, 1, 0, "")), (1, (1, 2, 0, "")), (2, (0, 3, 0, "CompletionsReached"))]
    {
        world.exit(pod, 0);
        assert_eq!(world.state(), state);
    }
}

#[test]
fn retries_back_off_up_to_the_limit() {
    let mut world = World::new(json!({"backoffLimit": 2}));
    for (pod, delay) in [(0, 10), (1, 20)] {
        world.exit(pod, 1);
        world.pass(delay - 1);
        assert_eq!(world.state(), (0, 0, pod + 1, ""));
        world.pass(1);
    }
    world.exit(2, 1);
    assert_eq!(world.state(), (0, 0, 3, "BackoffLimitExceeded"));
}

#[test]
fn suspension_is_no_failure_and_restarts_the_deadline() {
    let mut world = World::new(json!({"activeDeadlineSeconds": 5}));
    world.job.spec.suspend = true;
    world.pass(1);
    world.exit(0, 143);
    world.job.spec.suspend = false;
    world.pass(100);
    assert_eq!(world.state(), (1, 0, 0, ""));
    world.pass(5);
    assert_eq!(world.state(), (0, 0, 1, ""), "the Pod is still terminating");
    world.exit(1, 143);
    assert_eq!(world.state(), (0, 0, 1, "DeadlineExceeded"));
}

#[test]
fn the_longest_deadline_never_passes() {
    let mut world = World::new(json!({"activeDeadlineSeconds": i64::MAX}));
    world.pass(1 << 32);
    assert_eq!(world.state(), (1, 0, 0, ""));
}

#[test]
fn failure_rules() {
    for (action, code, state) in [
        ("FailJob", 42, (0, 0, 1, "PodFailurePolicy")),
        ("FailJob", 1, (1, 0, 1, "")),
        ("Ignore", 42, (1, 0, 0, "")),
        ("FailIndex", 42, (0, 0, 1, "FailedIndexes")),
    ] {
        let rule = json!({"action": action, "onExitCodes": {"operator": "In", "values": [42]}});
        let spec = json!({"backoffLimitPerIndex": 1, "podFailurePolicy": {"rules": [rule]}});
        let mut world = World::indexed(1, spec);
        world.exit(0, code);
        world.pass(10);
        assert_eq!(world.state(), state, "{action} {code}");
    }
}

#[test]
fn an_index_fails_alone() {
    let mut world = World::indexed(2, json!({"backoffLimitPerIndex": 1}));
    world.exit(1, 1);
    world.pass(10);
    assert_eq!(world.pods[2].spec.hostname.as_deref(), Some("job-1"));
    world.exit(2, 1);
    world.exit(0, 0);
    assert_eq!(world.state(), (0, 1, 2, "FailedIndexes"));
    assert_eq!(world.job.status.failed_indexes.as_deref(), Some("1"));
}

#[test]
fn pods_stopped_by_success_do_not_fail() {
    let mut world =
        World::indexed(2, json!({"successPolicy": {"rules": [{"succeededIndexes": "1"}]}}));
    world.exit(1, 0);
    world.exit(0, 143);
    assert_eq!(world.state(), (0, 1, 0, "SuccessPolicy"));
}

#[test]
fn index_sets() {
    let indexes = Indexes::parse("5,0,1,3,4,8-20,x", 9);
    assert_eq!(indexes.to_string(), "0,1,3-5,8");
    assert_eq!(indexes.missing(9).collect::<Vec<_>>(), [2, 6, 7]);
}
