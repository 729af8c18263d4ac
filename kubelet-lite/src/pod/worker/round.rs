//! The loop of a worker: observe, plan, report, act.

use std::sync::Arc;
use std::time::{Duration, Instant};

use client::EventType::Warning;
use client::backoff::{Backoff, Bounds};
use futures::FutureExt;
use tracing::Instrument;

use super::causes::Causes;
use super::disrupted::{Disrupted, recall_runs};
use super::resize::{Resize, Resized};
use super::sandbox_starts::SandboxStarts;
use super::scope::Scope;
use super::starts::Starts;
use super::status_writer::StatusWriter;
use super::stops::Stops;
use crate::device::holdings;
use crate::metrics::PodProgress;
use crate::pod::actual::Actual;
use crate::pod::disruption::Disruption;
use crate::pod::handle::Desired;
use crate::pod::plan::{self, Action, Plan, Stage};
use crate::pod::status::PodStatus;
use crate::pod::time::{Time, nanos_after, sleep_until_nanos};
use crate::pod::types::{Pod, PullPolicy};
use crate::pod::{disruption, rejection, report};
use crate::probe::results::ProbeResults;
use crate::probe::run::Probers;
use crate::provider::PodProvider;
use crate::runtime::{self, ContainerState, SandboxState};
use crate::{eviction, rest};

/// Pause after a failed read of the runtime or a failed deletion.
const RETRY_SECONDS: i64 = 1;
/// Pause after the runtime has failed to stop or remove something.
const REMOVAL_RETRY_SECONDS: i64 = 10;
/// Rounds in a row without a pause, after which a worker takes one: more than the steps of any pod, so
/// that only a faulty runtime causes it.
const MAX_ROUNDS: u32 = 256;
/// Pauses after a panic, which the same pod may well cause again.
const RESTART: Bounds = Bounds { base: Duration::from_millis(200), max: Duration::from_secs(60) };

struct Worker {
    scope: Scope,
    provider: Box<dyn PodProvider>,
    sandbox: SandboxStarts,
    starts: Starts,
    causes: Causes,
    stops: Stops,
    resize: Resize,
    disrupted: Disrupted,
    probers: Probers,
    status: StatusWriter,
    progress: PodProgress,
    start_time: Option<Time>,
    /// The time at which a new pod is refused if the node is still under pressure.
    refuse_at: Option<i64>,
    release_failures: u32,
    /// Time of the last round by the wall clock.
    last_round: i64,
}

enum Next {
    /// Something changed: start the next round now.
    Again,
    Sleep(Option<i64>),
    End,
}

/// The reason why a worker stops working.
#[derive(PartialEq, Eq)]
enum Stop {
    /// Only a wake-up of the handle can give it more to do.
    Quiet,
    Ended,
}

/// Runs until the pod is gone from the API and the runtime. A worker that panics is replaced: all its
/// state can be read again.
///
/// Dropping this leaves containers running: the next kubelet adopts them, or the runtime's shutdown
/// stops them.
pub async fn run(scope: Scope) {
    let mut backoff = Backoff::new(RESTART);
    loop {
        // Futures are boxed wherever a quiet pod would otherwise keep their size.
        let mut worker = Box::new(Worker::new(scope.clone()));
        let Err(panic) = base::task::catch_panic(Box::pin(worker.serve())).await else { return };
        drop(worker);
        tracing::error!(parent: &scope.span(), %panic, "the pod's worker failed and is replaced");
        Box::pin(tokio::time::sleep(backoff.next(rand::random()))).await;
    }
}

fn is_running(actual: &Actual, name: &str) -> bool {
    actual.newest(name).is_some_and(|container| container.state == ContainerState::Running)
}

impl Worker {
    fn new(scope: Scope) -> Self {
        Self {
            provider: scope.shared.provider.for_pod(),
            sandbox: SandboxStarts::default(),
            starts: Starts::default(),
            causes: Causes::default(),
            stops: Stops::default(),
            resize: Resize::default(),
            disrupted: Disrupted::default(),
            probers: Probers::new(scope.shared.clone(), scope.handle.clone()),
            status: StatusWriter::default(),
            progress: PodProgress::new(&scope.handle.unpack()),
            start_time: None,
            refuse_at: None,
            release_failures: 0,
            last_round: 0,
            scope,
        }
    }

    async fn serve(&mut self) {
        loop {
            let span = self.scope.span();
            if Box::pin(self.work().instrument(span)).await == Stop::Ended {
                return;
            }
            self.scope.handle.pack(&self.scope.shared.pod_model);
            self.scope.handle.woken().await;
        }
    }

    async fn work(&mut self) -> Stop {
        let mut rounds = 0;
        loop {
            let (version, begun) = (self.scope.handle.pod().resource_version(), Instant::now());
            let next = self.round().await;
            self.progress.round_ended(&self.scope.shared.metrics, version, begun.elapsed());
            match next {
                Next::End => return Stop::Ended,
                Next::Sleep(None) if self.can_rest() => return Stop::Quiet,
                Next::Again if rounds < MAX_ROUNDS => rounds += 1,
                Next::Again => {
                    rounds = 0;
                    tokio::time::sleep(base::time::seconds(RETRY_SECONDS)).await;
                }
                Next::Sleep(until) => {
                    rounds = 0;
                    self.sleep(until).await;
                }
            }
        }
    }

    /// True if no task and no resync would end a sleep.
    fn can_rest(&self) -> bool {
        self.scope.shared.provider.profile().resync_interval.is_none()
            && !self.starts.runs_hook()
            && self.stops.is_idle()
            && !self.status.is_writing()
    }

    async fn sleep(&mut self, until: Option<i64>) {
        let Scope { shared, handle } = &self.scope;
        let resync = shared.provider.profile().resync_interval.unwrap_or(base::time::FOREVER);
        let due = async {
            match until {
                Some(until) => sleep_until_nanos(&shared.config.clock, until).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = handle.woken() => {}
            _ = tokio::time::timeout(resync, due) => {}
            () = self.starts.hook_finished() => {}
            () = self.causes.image_arrived(&self.scope) => {}
            () = self.stops.finished() => {}
            () = self.status.finished() => {}
        }
        // One round serves a wake-up and all tasks that have ended.
        handle.woken().now_or_never();
        self.starts.hook_finished().now_or_never();
        while self.stops.finished().now_or_never().is_some() {}
        self.status.finished().now_or_never();
    }

    async fn round(&mut self) -> Next {
        let Desired { pod, gone, references_changed, objects_changed } = self.scope.handle.take();
        self.causes.set_waiting(std::iter::empty());
        let mut actual = match self.observe(&pod).await {
            Ok(actual) => actual,
            Err(error) => {
                tracing::warn!(%error, "cannot read the pod's state from the runtime");
                return self.pause(RETRY_SECONDS);
            }
        };
        if let Err(error) = self.disrupted.follow(&self.scope, &pod).await {
            tracing::warn!(%error, "cannot tell whether the pod was evicted or shut down");
            return self.pause(RETRY_SECONDS);
        }
        if let Err(error) = recall_runs(&self.scope, &pod, &mut actual).await {
            tracing::warn!(%error, "cannot tell whether the pod has run before");
            return self.pause(RETRY_SECONDS);
        }
        self.starts.follow_hook(&self.scope, &pod, &mut actual).await;
        if actual.ready_sandbox().is_some() {
            self.stops.leave_record(&self.scope, &pod).await;
        }
        self.follow_clock();
        if references_changed {
            self.retry_now(); // Containers may have waited for an object.
        }
        if objects_changed {
            self.starts.objects_changed(&self.scope, &actual);
        }
        let pod = match self.follow_resize(pod, &actual).await {
            Ok(pod) => pod,
            Err(next) => return next,
        };
        self.end_mended_waits(&pod, &actual).await;
        let refresh = match actual.ready_sandbox() {
            Some(_) if !self.scope.handle.is_gone() => {
                self.provider.refresh(&self.scope, &pod).await
            }
            Some(_) | None => None,
        };
        let now = self.scope.shared.now();
        self.sandbox.end_wait(now);
        self.starts.end_waits(now);
        let Some(start_time) = self.admit(&pod, gone, &actual, now) else {
            return Next::Sleep(self.refuse_at);
        };
        self.probers.sync(&pod, gone, &actual);
        let mut probe_results = self.probers.probe_results();
        self.provider.complete_probes(&pod, &actual, now, &mut probe_results);
        let probe_results = &probe_results;
        let crashes = self.starts.crashes();
        let input = plan::Input {
            pod: &pod,
            gone,
            start_time,
            actual: &actual,
            crashes,
            probe_results,
            unsafe_sysctls: &self.scope.shared.config.policy.unsafe_sysctls,
            now,
        };
        let plan = self.plan(input);
        if plan.stage == Stage::Stopping && self.scope.handle.disruption().is_some() {
            // A task that this plan interrupts is recorded before it gets its signal. Only a recall could fail.
            let _ = self.disrupted.follow(&self.scope, &pod).await;
        }
        self.stops.follow(&plan);
        let has_ended = matches!(plan.stage, Stage::Stopped | Stage::Erased);
        // Before the status says so: then the devices go to other pods.
        if has_ended
            && let Err(message) = Box::pin(holdings::release(&self.scope.shared, pod.uid())).await
        {
            return self.retry_release(&pod, "FailedUnprepareDynamicResources", message);
        }
        self.status.send_events(&self.scope, &pod, &plan);
        let reports = self.scope.shared.provider.profile().reports_steps || self.waits(&plan);
        let reports = reports && !self.replaces_at_once(&pod, &actual, &plan).await;
        // The pod may have gone during this round, and a successor with its uid must not get its status.
        let published = self.scope.handle.is_gone()
            || reports && {
                let mut want = self.report(&pod, &actual, &plan, probe_results, start_time);
                if plan.failure.as_ref().is_some_and(|failure| failure.reason == eviction::REASON) {
                    want = self.disrupted.status(want);
                }
                self.progress.reported(&self.scope.shared.metrics, &want);
                self.status.publish(&self.scope, &pod, want)
            };
        let retry = match self.perform(&pod, &actual, &plan).await {
            Next::Sleep(retry) => retry,
            next @ (Next::Again | Next::End) => return next,
        };
        if has_ended && let Err(message) = self.provider.release(&self.scope, &pod).await {
            return self.retry_release(&pod, "FailedUnmount", message);
        }
        if plan.stage == Stage::Erased {
            self.provider.remove_volumes(&self.scope, &pod).await;
            self.provider.remove_logs(&self.scope, &pod).await;
            return Next::End;
        }
        if plan.stage == Stage::Stopped && pod.is_deleted() && published && !gone {
            return self.delete(&pod).await;
        }
        let waiting = self.starts.waiting().chain(plan.crash_loops.iter().cloned());
        self.causes.set_waiting(waiting.filter(|name| !is_running(&actual, name)));
        let write = self.status.has_failed().then(|| self.scope.after(RETRY_SECONDS));
        let waits = [self.sandbox.retry_at(), self.starts.next_wake(now), self.resize.retry_at()];
        Next::Sleep([plan.wake, refresh, retry, write].into_iter().chain(waits).flatten().min())
    }

    /// True if the pod stays as it is for a while: nothing is to do, or something is held up.
    fn waits(&self, plan: &Plan) -> bool {
        let is_held_up = |action: &Action| match action {
            Action::CreateSandbox { .. } => self.sandbox.retry_at().is_some(),
            Action::StartContainer { name, .. } => self.starts.is_held_up(name),
            Action::StopContainer { id, .. } => self.stops.is_in_progress(id),
            Action::StopSandbox { .. }
            | Action::RemoveContainer { .. }
            | Action::RemoveSandbox { .. } => false,
        };
        plan.actions.is_empty() || plan.actions.iter().any(is_held_up)
    }

    /// True if a ready container has ended for another image that the node has, and no hook or probe stands
    /// between its start and its readiness. As upstream, no status shows that gap.
    async fn replaces_at_once(&mut self, pod: &Pod, actual: &Actual, plan: &Plan) -> bool {
        let replacements = plan::replacements(pod, actual, plan);
        for spec in &replacements {
            // A pull may take minutes, in which the pod must get no traffic.
            if spec.pull_policy() == PullPolicy::Always
                || self.starts.is_held_up(&spec.name)
                || !matches!(self.scope.runtime().image_status(&spec.image).await, Ok(Some(_)))
            {
                return false;
            }
        }
        !replacements.is_empty()
    }

    fn pause(&self, seconds: i64) -> Next {
        Next::Sleep(Some(self.scope.after(seconds)))
    }

    async fn end_mended_waits(&mut self, pod: &Pod, actual: &Actual) {
        let is_down = |name: &str| !is_running(actual, name);
        for name in self.causes.take_mended(&self.scope, pod, is_down).await {
            self.starts.forgive(&name);
            self.provider.forget_pulls(&name);
        }
    }

    fn retry_now(&mut self) {
        self.sandbox.end_wait(i64::MAX);
        self.starts.end_waits(i64::MAX);
        self.provider.refresh_soon();
    }

    /// After a step back of the clock, delays would last that much longer, and tokens are not valid yet.
    fn follow_clock(&mut self) {
        let now = self.scope.shared.now();
        if now < self.last_round {
            self.starts.forget_crashes();
            self.provider.forget_times();
            self.retry_now();
        }
        self.last_round = now;
    }

    /// The pod with the resources that are in force, unless the resize ends this round.
    async fn follow_resize(&mut self, pod: Arc<Pod>, actual: &Actual) -> Result<Arc<Pod>, Next> {
        let Self { scope, provider, starts, causes, stops, resize, .. } = self;
        match resize.follow(scope, stops, &mut **provider, pod, actual).await {
            Resized::To(pod) => Ok(pod),
            Resized::Stopping => Err(Next::Sleep(None)),
            Resized::Restart(pod, names) => {
                for name in &names {
                    let attempt = actual.next_attempt(name, &pod.status);
                    starts
                        .start(scope, (&mut **provider, causes), &pod, actual, name, attempt)
                        .await;
                }
                Err(Next::Again)
            }
        }
    }

    /// Returns the pod's start time. A pod that is new to the node is refused if that cannot take it.
    ///
    /// Under pressure it first waits for one measurement, with `None`. The Node may not have its taint yet, and a
    /// controller would replace each refused pod at once.
    fn admit(&mut self, pod: &Pod, gone: bool, actual: &Actual, now: i64) -> Option<Time> {
        let known = self.start_time.or(pod.status.start_time);
        if known.is_none()
            && !gone
            && actual.is_empty()
            && let Some(refusal) = disruption::refusal(pod, &self.scope.shared.observed.borrow())
        {
            let due = nanos_after(now, self.scope.shared.config.eviction.interval);
            if refusal.is_eviction()
                && !self.scope.handle.is_ending()
                && now < *self.refuse_at.get_or_insert(due)
            {
                return None;
            }
            self.scope.handle.disrupt(refusal);
        }
        Some(*self.start_time.insert(known.unwrap_or(Time::from_nanos(now))))
    }

    /// The status that the API should have.
    fn report(
        &self,
        pod: &Pod,
        actual: &Actual,
        plan: &Plan,
        probe_results: &ProbeResults,
        start_time: Time,
    ) -> PodStatus {
        let Scope { shared, handle } = &self.scope;
        let now = Time::from_nanos(shared.now());
        let mut want = report::report(report::Input {
            pod,
            actual,
            plan,
            probe_results,
            waiting_reasons: self.starts.waiting_reasons(),
            messages: self.provider.termination_messages(),
            start_time,
            node_ip: &shared.node_ips(),
            id_prefix: &shared.id_prefix,
            back_off_seconds: &|name| self.starts.crashes().delay_seconds(name),
            now,
        });
        self.provider.complete_status(&self.scope, pod, &mut want);
        want.conditions.extend(self.resize.condition().cloned());
        if let Some(disruption) = handle.disruption().filter(|_| plan.failure.is_some()) {
            want.conditions.extend(disruption.condition(pod, now));
        }
        want
    }

    /// The plan, with what the node has decided about the pod.
    fn plan(&self, input: plan::Input<'_>) -> Plan {
        let plan::Input { pod, actual, gone, .. } = input;
        let mut plan = match self.scope.handle.disruption().filter(|_| !gone) {
            Some(disruption) => disruption.plan(input),
            None => plan::plan(input),
        };
        if let Some(seconds) = self.scope.handle.halt_grace_seconds() {
            if disruption::interrupts_task(&plan, input) {
                self.scope.handle.disrupt(Disruption::by_shutdown(seconds.into()));
            }
            plan = disruption::halted(plan, input, seconds.into());
        }
        if plan.stage == Stage::Run
            && actual.is_empty()
            && let Some(failure) = self.port_conflict(pod).or_else(|| self.lack_of_room(pod))
        {
            plan = Plan { failure: Some(failure), stage: Stage::Stopped, ..Plan::default() };
        }
        if plan.stage == Stage::Stopping
            && self.stops.is_overdue()
            && actual.running().next().is_some()
        {
            plan.actions = plan::stop_all(actual);
        }
        let discards = self.scope.handle.discards_containers()
            || pod.status.reason.as_deref() == Some(eviction::REASON);
        if plan.stage == Stage::Stopped && discards {
            // Their files and logs may be what fills the disk, and keeps the store from taking the status.
            let ids = actual.containers.iter().map(|container| container.id.clone());
            plan.actions.extend(ids.map(|id| Action::RemoveContainer { id }));
        }
        plan
    }

    /// The pod stays until its drivers have taken back what it holds.
    fn retry_release(&mut self, pod: &Pod, reason: &str, message: String) -> Next {
        match self.scope.handle.is_gone() {
            true => tracing::warn!(uid = pod.uid(), "{message}"),
            false => self.scope.shared.event(pod, Warning, reason, message),
        }
        self.release_failures = self.release_failures.saturating_add(1);
        // At most the resync interval.
        self.pause(2_i64.saturating_pow(self.release_failures - 1))
    }

    /// A pod that names its node has not passed the scheduler's check of host ports.
    fn port_conflict(&self, pod: &Pod) -> Option<plan::Failure> {
        if pod.is_static
            || pod.status.pod_ip.is_some()
            || rejection::host_ports(pod).next().is_none()
        {
            return None;
        }
        let others = self.scope.shared.pods.all();
        others
            .iter()
            .filter(|other| !other.is_gone())
            .find_map(|other| rejection::port_conflict(pod, &other.pod()))
    }

    /// Nor has it passed the check of requests. Upstream makes room for critical pods; here they are let in.
    fn lack_of_room(&self, pod: &Pod) -> Option<plan::Failure> {
        if pod.status.start_time.is_some() || pod.is_critical() {
            return None;
        }
        let shared = &self.scope.shared;
        let others = || {
            let handles = shared.pods.all().into_iter().filter(|other| !other.is_gone());
            handles.map(|other| other.held()).collect()
        };
        rejection::lack_of_room(pod, others, &shared.allocatable)
    }

    /// Reads the pod's state in the runtime.
    async fn observe(&mut self, pod: &Pod) -> Result<Actual, runtime::Error> {
        self.provider.prepare(&self.scope, pod);
        let metrics = &self.scope.shared.metrics;
        let read = self.scope.runtime().pod(pod.uid());
        let (sandboxes, mut containers) = metrics.call("podsandbox_status", read).await?;
        crate::pod::start_error::conceal_all(pod, &mut containers);
        self.starts.mark_failed(&mut containers);
        self.progress.observed(metrics, pod, &containers);
        self.provider.observe(&self.scope, pod, &containers).await;
        Ok(Actual::new(sandboxes, containers).with_rules_of(pod))
    }

    /// Deletes the pod in the API. The watch then reports that it is gone.
    async fn delete(&mut self, pod: &Pod) -> Next {
        let path = format!("/api/v1/namespaces/{}/pods/{}", pod.namespace(), pod.name());
        self.provider.remove_volumes(&self.scope, pod).await;
        // The uid alone would also match a pod that an undo has brought back. After a conflict, the watch brings
        // the newer version or the deletion.
        let version = self.scope.handle.pod().resource_version().to_string();
        let options = serde_json::json!({
            "apiVersion": "v1", "kind": "DeleteOptions",
            "gracePeriodSeconds": 0, "preconditions": {"uid": pod.uid(), "resourceVersion": version},
        });
        match rest::delete(&self.scope.shared.client, &path, &options).await {
            Ok(()) => {}
            Err(error) if matches!(rest::code(&error), Some(404 | 409)) => {}
            Err(error) => {
                tracing::warn!(%error, "pod not deleted");
                return self.pause(RETRY_SECONDS);
            }
        }
        Next::Sleep(None)
    }

    /// Carries out the plan. `Again` if anything was done, so that the runtime has to be read again.
    async fn perform(&mut self, pod: &Arc<Pod>, actual: &Actual, plan: &Plan) -> Next {
        let (mut progressed, mut retry) = (false, None);
        for action in &plan.actions {
            match self.act(pod, actual, action).await {
                Ok(done) => progressed |= done,
                Err(error) => {
                    tracing::warn!(?action, %error, "pod not stopped or removed");
                    let message = format!("error killing pod: {error}");
                    self.scope.shared.event(pod, Warning, "FailedKillPod", message);
                    retry = Some(self.scope.after(REMOVAL_RETRY_SECONDS));
                }
            }
            if self.scope.handle.is_ending() && plan.stage == Stage::Run {
                return Next::Again; // The rest of the plan is obsolete.
            }
        }
        if progressed { Next::Again } else { Next::Sleep(retry) }
    }

    /// True if it changed something. Starts and stops of containers deal with their own failures.
    async fn act(
        &mut self,
        pod: &Arc<Pod>,
        actual: &Actual,
        action: &Action,
    ) -> Result<bool, runtime::Error> {
        let (scope, provider) = (&self.scope, &mut *self.provider);
        Ok(match action {
            Action::CreateSandbox { attempt } => {
                self.sandbox.start(scope, provider, pod, *attempt).await
            }
            Action::StartContainer { name, attempt } => {
                self.starts
                    .start(scope, (provider, &mut self.causes), pod, actual, name, *attempt)
                    .await
            }
            Action::StopContainer { id, name, grace_seconds, cause } => {
                self.stops.stop(scope, pod, id, name, *grace_seconds, *cause);
                false
            }
            Action::StopSandbox { id } => {
                scope
                    .shared
                    .metrics
                    .call("stop_podsandbox", scope.runtime().stop_pod_sandbox(id))
                    .await?;
                actual.sandboxes.iter().any(|one| one.id == *id && one.state == SandboxState::Ready)
            }
            Action::RemoveContainer { id } => {
                scope
                    .shared
                    .metrics
                    .call("remove_container", scope.runtime().remove_container(id))
                    .await?;
                if let Some(old) = actual.containers.iter().find(|one| one.id == *id) {
                    provider.remove_files_of(scope, pod, old).await;
                }
                true
            }
            Action::RemoveSandbox { id } => {
                scope
                    .shared
                    .metrics
                    .call("remove_podsandbox", scope.runtime().remove_pod_sandbox(id))
                    .await?;
                true
            }
        })
    }
}
