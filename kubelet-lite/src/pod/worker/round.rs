//! The task that reconciles one pod.
//!
//! There is one worker per pod uid; it alone changes that pod in the runtime, its files and its
//! status. Each round reads the runtime, plans, updates the status and acts, until there is nothing
//! left to do; then it sleeps until something changes or a delay has passed. Long operations
//! (stopping a container, writing a status) run in tasks of their own, so that a deletion never
//! waits for them.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use client::EventType::Warning;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::actual::Actual;
use super::backoff::BackOffs;
use super::disruption;
use super::handle::{Desired, Handle};
use super::plan::{self, Action, Plan, Stage};
use super::references::Subscriptions;
use super::rejection;
use super::report::WaitingReason;
use super::resize::{Resize, Resized};
use super::shared::Shared;
use super::termination;
use super::time::{NANOS_PER_SECOND, Time};
use super::types::Pod;
use crate::device::holdings;
use crate::eviction;
use crate::probe::run::Probers;
use crate::rest;
use crate::runtime::{ContainerState, SandboxState};
use crate::volume::issued::Issued;

/// Interval of rounds without an event, a safety net.
const RESYNC_INTERVAL: Duration = Duration::from_secs(60);
/// The same for hollow pods, which change only by events.
const HOLLOW_RESYNC_INTERVAL: Duration = Duration::from_secs(600);
/// Pause after a failed read of the runtime or a failed write.
pub(super) const RETRY: Duration = Duration::from_secs(1);
/// Rounds in a row without a pause, after which a worker sleeps for `RETRY`: more than the steps of
/// any pod, so that only a faulty runtime causes it.
const MAX_ROUNDS: u32 = 256;

pub struct Worker {
    pub(super) shared: Arc<Shared>,
    pub(super) handle: Arc<Handle>,
    start_time: Option<Time>,
    pub(super) crashes: BackOffs,
    pub(super) pulls: BackOffs,
    pub(super) sandbox_failures: u32,
    pub(super) waiting_reasons: BTreeMap<String, WaitingReason>,
    /// Time of the next attempt by container name; the empty name is the sandbox.
    pub(super) retry_at: BTreeMap<String, i64>,
    /// Termination messages by container id.
    pub(super) messages: BTreeMap<String, String>,
    /// Containers that were created and failed to start: the runtime's error by container id.
    pub(super) failed_starts: BTreeMap<String, String>,
    pub(super) crash_looping: Vec<String>,
    pub(super) failure_reported: bool,
    /// Grace seconds of the stops in progress.
    pub(super) stopping: HashMap<String, i64>,
    pub(super) tasks: JoinSet<Done>,
    /// postStart hooks that still run. Until then no other container is started, as upstream.
    pub(super) post_start_hooks: usize,
    pub(super) writing: bool,
    /// The resource version after our last write, and what was written.
    pub(super) last_write: Option<(u64, Arc<super::status::PodStatus>)>,
    write_failed: bool,
    release_failures: u32,
    pub(super) subscriptions: Subscriptions,
    pub(super) volumes_ready: bool,
    /// Time of the next update of the volumes.
    pub(super) volumes_due: Option<i64>,
    pub(super) issued: Issued,
    pub(super) resize: Resize,
    probers: Probers,
    /// Time of the last round by the wall clock.
    last_round: i64,
}

/// Result of a task that ran beside the loop.
pub(super) enum Done {
    Stopped { id: String, grace_seconds: i64 },
    Hook,
    Written { result: Result<u64, kube::Error>, status: Arc<super::status::PodStatus> },
}

enum Next {
    /// Something changed: start the next round now.
    Again,
    Sleep(Option<i64>),
    End,
}

impl Worker {
    pub fn new(shared: Arc<Shared>, handle: Arc<Handle>) -> Self {
        let probers = Probers::new(shared.clone(), handle.clone());
        Self {
            shared,
            handle,
            start_time: None,
            crashes: BackOffs::default(),
            pulls: BackOffs::default(),
            sandbox_failures: 0,
            waiting_reasons: BTreeMap::new(),
            retry_at: BTreeMap::new(),
            messages: BTreeMap::new(),
            failed_starts: BTreeMap::new(),
            crash_looping: Vec::new(),
            failure_reported: false,
            stopping: HashMap::new(),
            tasks: JoinSet::new(),
            post_start_hooks: 0,
            writing: false,
            last_write: None,
            write_failed: false,
            release_failures: 0,
            subscriptions: Subscriptions::default(),
            volumes_ready: false,
            volumes_due: Some(0),
            issued: Issued::default(),
            resize: Resize::default(),
            probers,
            last_round: 0,
        }
    }

    /// Runs until the pod is gone from the API and the runtime, or until cancelled. Cancelling leaves
    /// containers running: the next kubelet adopts them, or the runtime's shutdown stops them.
    pub async fn run(mut self: Box<Self>, cancel: CancellationToken) {
        let _ = cancel.run_until_cancelled(self.serve()).await;
    }

    async fn serve(&mut self) {
        let mut rounds = 0;
        loop {
            match self.round().await {
                Next::End => return,
                Next::Again if rounds < MAX_ROUNDS => rounds += 1,
                Next::Again => {
                    rounds = 0;
                    tokio::time::sleep(RETRY).await;
                }
                Next::Sleep(until) => {
                    rounds = 0;
                    self.sleep(until).await;
                }
            }
        }
    }

    async fn sleep(&mut self, until: Option<i64>) {
        let now = self.shared.now();
        let pretends = self.shared.config.runtime.pretends();
        let resync = if pretends { HOLLOW_RESYNC_INTERVAL } else { RESYNC_INTERVAL };
        let pause = until.map_or(resync, |until| {
            Duration::from_nanos(u64::try_from(until.saturating_sub(now)).unwrap_or(0))
        });
        let handle = self.handle.clone();
        tokio::select! {
            () = handle.woken() => {}
            () = tokio::time::sleep(pause.min(resync)) => {}
            Some(done) = self.tasks.join_next() => self.finish(done),
        }
        while let Some(done) = self.tasks.try_join_next() {
            self.finish(done);
        }
    }

    fn finish(&mut self, done: Result<Done, tokio::task::JoinError>) {
        match done {
            Ok(Done::Stopped { id, grace_seconds }) => {
                // A later stop with less grace has its own task.
                if self.stopping.get(&id) == Some(&grace_seconds) {
                    self.stopping.remove(&id);
                }
            }
            Ok(Done::Hook) => self.post_start_hooks = self.post_start_hooks.saturating_sub(1),
            Ok(Done::Written { result, status }) => {
                self.writing = false;
                self.write_failed = false;
                match result {
                    Ok(version) => self.last_write = Some((version, status)),
                    // Deleted meanwhile; the watch reports it.
                    Err(error) if matches!(rest::code(&error), Some(404 | 409)) => {}
                    Err(error) => {
                        let pod = self.handle.pod();
                        tracing::warn!(pod = pod.key(), %error, "pod status not written");
                        self.write_failed = true;
                    }
                }
            }
            Err(error) => {
                tracing::error!(%error, "a task of a pod worker panicked");
                self.stopping.clear();
                self.post_start_hooks = 0;
                self.writing = false;
            }
        }
    }

    async fn round(&mut self) -> Next {
        let Desired { pod, gone, references_changed } = self.handle.take();
        let actual = match self.observe(&pod).await {
            Ok(actual) => actual,
            Err(error) => {
                tracing::warn!(pod = pod.key(), %error, "cannot read the pod's state from the runtime");
                return Next::Sleep(Some(self.after(RETRY)));
            }
        };
        self.follow_clock();
        if references_changed {
            // Containers may have waited for an object.
            self.retry_at.clear();
            self.volumes_due = Some(0);
        }
        let pod = match self.follow_resize(pod, &actual).await {
            Resized::To(pod) => pod,
            Resized::Stopping => return Next::Sleep(None),
            Resized::Restarted => return Next::Again,
        };
        let refresh = match actual.ready_sandbox() {
            Some(_) => self.refresh_volumes(&pod).await,
            None => None,
        };
        let now = self.shared.now();
        self.retry_at.retain(|_, again| *again > now);
        if self.start_time.is_none()
            && pod.status.start_time.is_none()
            && !gone
            && actual.is_empty()
            && let Some(refusal) = disruption::refusal(&pod, &self.shared.observed.borrow())
        {
            self.handle.disrupt(refusal);
        }
        let start_time = *self
            .start_time
            .get_or_insert_with(|| pod.status.start_time.unwrap_or(Time::from_nanos(now)));
        self.probers.sync(&pod, gone, &actual);
        let probe_results = self.probers.probe_results();
        let crashes = &self.crashes;
        let input = plan::Input {
            pod: &pod,
            gone,
            start_time,
            actual: &actual,
            crashes,
            probe_results: &probe_results,
            now,
        };
        let plan = self.plan(input);
        let has_ended = matches!(plan.stage, Stage::Stopped | Stage::Erased);
        // Before the status says so: then the devices go to other pods.
        if has_ended
            && let Err(message) = Box::pin(holdings::release(&self.shared, pod.uid())).await
        {
            return self.retry_release(&pod, "FailedUnprepareDynamicResources", message);
        }
        self.report_crash_loops(&pod, &plan);
        self.report_failure(&pod, &plan);
        let quick = self.shared.config.runtime.pretends() && !plan.actions.is_empty();
        let published =
            gone || (!quick && self.publish(&pod, &actual, &plan, &probe_results, start_time));
        let progressed = self.perform(&pod, &actual, &plan).await;
        if progressed {
            return Next::Again;
        }
        if has_ended && let Err(message) = Box::pin(self.release_volumes(&pod)).await {
            return self.retry_release(&pod, "FailedUnmount", message);
        }
        if plan.stage == Stage::Erased {
            self.clean_up(&pod).await;
            return Next::End;
        }
        if plan.stage == Stage::Stopped && pod.is_deleted() && published && !gone {
            return self.delete(&pod).await;
        }
        Next::Sleep(self.next_wake(&plan).into_iter().chain(refresh).min())
    }

    /// After a step back of the clock, delays would last that much longer, and tokens are not valid yet.
    fn follow_clock(&mut self) {
        let now = self.shared.now();
        if now < self.last_round {
            (self.crashes, self.pulls) = Default::default();
            self.retry_at.clear();
            self.issued.expire();
            self.volumes_due = Some(0);
        }
        self.last_round = now;
    }

    /// The plan, with what the node has decided about the pod.
    fn plan(&self, input: plan::Input<'_>) -> Plan {
        let plan::Input { pod, actual, gone, .. } = input;
        let mut plan = match self.handle.disruption().filter(|_| !gone) {
            Some(disruption) => disruption.plan(input),
            None => plan::plan(input),
        };
        if plan.stage == Stage::Run
            && actual.is_empty()
            && let Some(failure) = self.port_conflict(pod)
        {
            plan = Plan { failure: Some(failure), stage: Stage::Stopped, ..Plan::default() };
        }
        if plan.stage == Stage::Stopped && pod.status.reason.as_deref() == Some(eviction::REASON) {
            // Their files and logs may be what fills the disk.
            let ids = actual.containers.iter().map(|container| container.id.clone());
            plan.actions.extend(ids.map(|id| Action::RemoveContainer { id }));
        }
        plan
    }

    /// The pod stays until its drivers have taken back what it holds.
    fn retry_release(&mut self, pod: &Pod, reason: &str, message: String) -> Next {
        match self.handle.is_gone() {
            true => tracing::warn!(uid = pod.uid(), "{message}"),
            false => self.shared.event(pod, Warning, reason, message),
        }
        self.release_failures = self.release_failures.saturating_add(1);
        // At most the resync interval.
        Next::Sleep(Some(self.after(RETRY * 2_u32.saturating_pow(self.release_failures - 1))))
    }

    /// A pod that names its node has not passed the scheduler's check of host ports.
    fn port_conflict(&self, pod: &Pod) -> Option<plan::Failure> {
        if pod.is_static
            || pod.status.pod_ip.is_some()
            || rejection::host_ports(pod).next().is_none()
        {
            return None;
        }
        let others = self.shared.pods.all();
        others
            .iter()
            .filter(|other| !other.is_gone())
            .find_map(|other| rejection::port_conflict(pod, &other.pod()))
    }

    fn after(&self, pause: Duration) -> i64 {
        self.shared.now().saturating_add(i64::try_from(pause.as_nanos()).unwrap_or(i64::MAX))
    }

    fn next_wake(&self, plan: &Plan) -> Option<i64> {
        let retry = self.retry_at.values().min().copied();
        let write = self.write_failed.then(|| self.after(RETRY));
        [plan.wake, retry, write, self.next_pull_turn()].into_iter().flatten().min()
    }

    /// Reads the pod's state in the runtime. Containers that failed to start are shown as exited.
    async fn observe(&mut self, pod: &Pod) -> Result<Actual, crate::runtime::Error> {
        let (sandboxes, mut containers) = self.shared.config.runtime.pod(pod.uid()).await?;
        for container in &mut containers {
            let failed = self.failed_starts.get(&container.id);
            if let Some(message) = failed.filter(|_| container.state == ContainerState::Created) {
                container.state = ContainerState::Exited;
                container.exit_code = termination::START_ERROR_CODE;
                "StartError".clone_into(&mut container.reason);
                container.message.clone_from(message);
                container.finished_at = container.created_at;
            }
        }
        let known = |id: &String| containers.iter().any(|container| container.id == *id);
        self.messages.retain(|id, _| known(id));
        self.failed_starts.retain(|id, _| known(id));
        if !self.shared.config.runtime.pretends() {
            for container in &containers {
                let ended = container.state == ContainerState::Exited;
                if ended && !self.messages.contains_key(&container.id) {
                    let message = termination::message(&self.shared.layout, pod, container).await;
                    self.messages.insert(container.id.clone(), message);
                }
            }
        }
        Ok(Actual::new(sandboxes, containers).with_rules_of(pod))
    }

    /// Deletes the pod in the API. The watch then reports that it is gone.
    async fn delete(&mut self, pod: &Pod) -> Next {
        let path = format!("/api/v1/namespaces/{}/pods/{}", pod.namespace(), pod.name());
        let options = serde_json::json!({
            "apiVersion": "v1", "kind": "DeleteOptions",
            "gracePeriodSeconds": 0, "preconditions": {"uid": pod.uid()},
        });
        self.unmount(pod).await;
        match rest::delete(&self.shared.client, &path, &options).await {
            Ok(()) => {}
            Err(error) if matches!(rest::code(&error), Some(404 | 409)) => {}
            Err(error) => {
                tracing::warn!(pod = pod.key(), %error, "pod not deleted");
                return Next::Sleep(Some(self.after(RETRY)));
            }
        }
        Next::Sleep(None)
    }

    /// Carries out the plan. True if anything was done, so that the runtime has to be read again.
    async fn perform(&mut self, pod: &Arc<Pod>, actual: &Actual, plan: &Plan) -> bool {
        let mut progressed = false;
        for action in &plan.actions {
            let done = match action {
                Action::CreateSandbox { attempt } => self.create_sandbox(pod, *attempt).await,
                Action::StartContainer { name, attempt } => {
                    self.start_container(pod, actual, name, *attempt).await
                }
                Action::StopContainer { id, name, grace_seconds, cause } => {
                    self.stop_container(pod, id, name, *grace_seconds, *cause);
                    false
                }
                Action::StopSandbox { id } => {
                    let result = self.shared.config.runtime.stop_pod_sandbox(id).await;
                    let was_ready = actual
                        .sandboxes
                        .iter()
                        .any(|sandbox| sandbox.id == *id && sandbox.state == SandboxState::Ready);
                    self.succeeded(pod, "sandbox not stopped", result) && was_ready
                }
                Action::RemoveContainer { id } => {
                    let result = self.shared.config.runtime.remove_container(id).await;
                    let removed = self.succeeded(pod, "container not removed", result);
                    if removed {
                        self.remove_files_of(pod, actual, id).await;
                    }
                    removed
                }
                Action::RemoveSandbox { id } => {
                    let result = self.shared.config.runtime.remove_pod_sandbox(id).await;
                    self.succeeded(pod, "sandbox not removed", result)
                }
            };
            progressed |= done;
            if self.handle.is_ending() && plan.stage == Stage::Run {
                return true; // The rest of the plan is obsolete.
            }
        }
        progressed
    }

    /// Logs a failure, sends an event and schedules a retry.
    fn succeeded(
        &mut self,
        pod: &Pod,
        what: &'static str,
        result: Result<(), crate::runtime::Error>,
    ) -> bool {
        let Err(error) = result else {
            self.retry_at.remove(what);
            return true;
        };
        tracing::warn!(pod = pod.key(), %error, "{what}");
        self.shared.event(pod, Warning, "FailedKillPod", format!("error killing pod: {error}"));
        let again =
            self.shared.now().saturating_add(10 * RETRY.as_secs() as i64 * NANOS_PER_SECOND);
        self.retry_at.insert(what.to_owned(), again);
        false
    }
}
