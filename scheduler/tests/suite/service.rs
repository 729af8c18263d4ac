//! Tests of the running scheduler on a paused clock, so that waiting takes no time.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt;
use futures::future::BoxFuture;
use scheduler::cluster::{NodeInfo, PodInfo};
use scheduler::framework::{
    BindError, CycleState, Filter, Plugin, PreBind, PreEnqueue, Rejection, Reserve,
};
use scheduler::{Config, run};
use serde_json::{Value, json};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::fake::Fake;
use crate::world::*;

fn start(fake: &Fake) -> DropGuard {
    let cancel = CancellationToken::new();
    tokio::spawn(run(Config::new(fake.connector()), cancel.clone()));
    cancel.drop_guard()
}

fn pending(name: &str, cpu: &str) -> Value {
    let mut pod = requesting(name, json!({"cpu": cpu}));
    pod["status"] = json!({"phase": "Pending"});
    pod
}

#[tokio::test(start_paused = true)]
async fn a_pod_is_bound_and_reported() {
    let fake = Fake::default();
    fake.put("nodes", node("n"));
    fake.put("pods", pending("web", "1"));
    let _running = start(&fake);
    assert_eq!(fake.until(|fake| fake.node_of("web")).await, "n");
    let events = fake.until(|fake| Some(fake.events_of("web")).filter(|all| !all.is_empty())).await;
    assert_eq!(events, ["Normal Scheduled Successfully assigned default/web to n"]);
    fake.put("pods", pending("later", "1"));
    assert_eq!(fake.until(|fake| fake.node_of("later")).await, "n");
}

#[tokio::test(start_paused = true)]
async fn an_unschedulable_pod_is_reported_and_retried() {
    let fake = Fake::default();
    let _running = start(&fake);
    fake.put("pods", pending("big", "3"));
    let none = ("Unschedulable".to_owned(), "no nodes available to schedule pods".to_owned());
    assert_eq!(fake.until(|fake| fake.refusal_of("big")).await, none);
    let mut taken = pending("taken", "2");
    taken["spec"]["nodeName"] = "n".into();
    fake.put("pods", taken);
    fake.put("nodes", node("n"));
    let message = "0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are \
                   available: 1 No preemption victims found for incoming pod.";
    fake.until(|fake| (fake.refusal_of("big")?.1 == message).then_some(())).await;
    let warning = format!("Warning FailedScheduling {message}");
    fake.until(|fake| fake.events_of("big").contains(&warning).then_some(())).await;
    fake.delete("pods", "taken");
    assert_eq!(fake.until(|fake| fake.node_of("big")).await, "n");
}

#[tokio::test(start_paused = true)]
async fn a_refused_binding_is_tried_again() {
    let fake = Fake::default();
    fake.put("nodes", node("n"));
    fake.put("pods", pending("web", "4"));
    fake.refuse_bindings(&[500, 409]);
    let _running = start(&fake);
    let (reason, message) = fake.until(|fake| fake.refusal_of("web")).await;
    assert_eq!(reason, "SchedulerError");
    assert_eq!(message, "binding rejected: refused");
    // Its resources were released: otherwise it would not fit a second time.
    assert_eq!(fake.until(|fake| fake.node_of("web")).await, "n");
    assert_eq!(fake.bindings(), [("web".to_owned(), "n".to_owned())]);
}

#[tokio::test(start_paused = true)]
async fn pods_with_lower_priority_are_evicted() {
    let fake = Fake::default();
    fake.put("nodes", node("n"));
    let mut low = pending("low", "3");
    low["spec"]["nodeName"] = "n".into();
    fake.put("pods", low);
    let mut high = pending("high", "2");
    high["spec"]["priority"] = 100.into();
    fake.put("pods", high);
    let _running = start(&fake);
    assert_eq!(fake.until(|fake| fake.node_of("high")).await, "n");
    let preempted = "Normal Preempted Preempted by pod high on node n";
    fake.until(|fake| fake.events_of("low").contains(&preempted.to_owned()).then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn a_burst_is_spread_and_bound_once_each() {
    let fake = Fake::default();
    for index in 0..10 {
        fake.put("nodes", node(&format!("n{index}")));
    }
    let _running = start(&fake);
    for index in 0..1000 {
        fake.put("pods", pending(&format!("p{index}"), "40m"));
    }
    fake.until(|fake| (fake.bindings().len() >= 1000).then_some(())).await;
    let mut counts = std::collections::BTreeMap::new();
    for (_, node) in fake.bindings() {
        *counts.entry(node).or_insert(0) += 1;
    }
    assert_eq!(counts.into_values().collect::<Vec<_>>(), [100; 10]);
}

#[tokio::test(start_paused = true)]
async fn it_stops_when_cancelled() {
    let fake = Fake::default();
    let cancel = CancellationToken::new();
    let mut running = Box::pin(run(Config::new(fake.connector()), cancel.clone()));
    assert!(futures::poll!(&mut running).is_pending());
    cancel.cancel();
    running.now_or_never().expect("ends at once");
}

/// A plug-in that panics the first time that it is called at its extension point.
struct Faulty(&'static str, AtomicBool);

impl Faulty {
    fn start(point: &'static str, fake: &Fake) -> tokio::task::JoinHandle<()> {
        let (mut config, faulty) =
            (Config::new(fake.connector()), Arc::new(Self(point, true.into())));
        config.profile.pre_enqueue.push(faulty.clone());
        config.profile.filter.push(faulty.clone());
        config.profile.reserve.push(faulty.clone());
        config.profile.pre_bind.push(faulty);
        tokio::spawn(run(config, CancellationToken::new()))
    }

    fn at<E>(&self, point: &str) -> Result<(), E> {
        assert!(self.0 != point || !self.1.swap(false, Ordering::Relaxed), "in {point}");
        Ok(())
    }
}

impl Plugin for Faulty {
    fn name(&self) -> &'static str {
        "Faulty"
    }
}

impl PreEnqueue for Faulty {
    fn pre_enqueue(&self, _: &PodInfo) -> Result<(), Rejection> {
        self.at("PreEnqueue")
    }
}

impl Filter for Faulty {
    fn filter(&self, _: &CycleState, _: &PodInfo, _: &NodeInfo) -> Result<(), Rejection> {
        self.at("Filter")
    }
}

impl Reserve for Faulty {
    fn reserve(&self, _: &PodInfo, _: &NodeInfo) -> Result<(), Rejection> {
        self.at("Reserve")
    }

    fn unreserve(&self, _: &PodInfo, _: &str) {}
}

impl PreBind for Faulty {
    fn pre_bind<'a>(&'a self, _: &'a PodInfo, _: &'a str) -> BoxFuture<'a, Result<(), BindError>> {
        async { self.at("PreBind") }.boxed()
    }
}

#[tokio::test(start_paused = true)]
async fn a_panic_costs_one_attempt_and_no_room_on_the_node() {
    for point in ["Filter", "Reserve", "PreBind"] {
        let fake = Fake::default();
        fake.put("nodes", node("n"));
        fake.put("pods", pending("all", "4"));
        let running = Faulty::start(point, &fake);
        let failure = format!("Warning FailedScheduling the scheduler panicked: in {point}");
        fake.until(|fake| fake.events_of("all").contains(&failure).then_some(())).await;
        assert_eq!(fake.until(|fake| fake.node_of("all")).await, "n");
        running.abort();
    }
}

#[tokio::test(start_paused = true)]
async fn a_panic_during_a_change_of_state_ends_the_run_and_the_next_goes_on() {
    let fake = Fake::default();
    fake.put("nodes", node("n"));
    fake.put("pods", pending("web", "1"));
    Faulty::start("PreEnqueue", &fake).await.expect("it ends without a panic of its own");
    let _running = start(&fake);
    assert_eq!(fake.until(|fake| fake.node_of("web")).await, "n");
}
