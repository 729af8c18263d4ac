//! The autoscaler's periodic round, and the conditions that explain it.

use std::cmp::Ordering;
use std::sync::Arc;
use std::time::Duration;

use client::ObjectKey;
use client::light::Pod;
use objects::selector::LabelSelector;
use serde_json::json;

use super::behavior::{Cause, History};
use super::failure::Failure;
use super::object::{Autoscaler, Spec, Status};
use super::replicas::Workload;
use super::target::Target;
use crate::clock::stamp;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Memory, Reconciler, Requeue, Session};
use crate::objects::{Light, Scale};

const ABLE: &str = "AbleToScale";
const ACTIVE: &str = "ScalingActive";
const LIMITED: &str = "ScalingLimited";
const ZERO: &str = "ScaledToZero";

const GOT_SCALE: Cause =
    ("SucceededGetScale", "the HPA controller was able to get the target's current scale");
const DISABLED: Cause =
    ("ScalingDisabled", "scaling is disabled since the replica count of the target is zero");
const READY: Cause = ("ReadyForNewScale", "recommended size matches current size");
const HELD_UP: Cause = (
    "ScaleDownStabilized",
    "recent recommendations were higher than current one, applying the highest recent \
     recommendation",
);
const HELD_DOWN: Cause = (
    "ScaleUpStabilized",
    "recent recommendations were lower than current one, applying the lowest recent recommendation",
);
const IN_RANGE: Cause = ("DesiredWithinRange", "the desired count is within the acceptable range");
const AT_ZERO: Cause = ("ScaledToZero", "the HPA controller scaled the workload to zero");
const ABOVE_ZERO: Cause =
    ("NotScaledToZero", "the HPA controller did not scale the workload to zero");

/// Runs until cancelled.
pub async fn run(context: Context) {
    Controller::new(&context, Autoscalers::default()).reads::<Pod>().run().await;
}

#[derive(Clone, Default)]
struct Known {
    /// The spec of the last round, and the monotonic time of the next.
    spec: Spec,
    due: Duration,
    target: Option<Target>,
    history: History,
    /// The last round's status, until it is written.
    unwritten: Option<Status>,
}

#[derive(Default)]
struct Autoscalers {
    known: Memory<Known>,
    selectors: Memory<Option<LabelSelector>>,
}

impl Reconciler for Autoscalers {
    type Object = Autoscaler;
    const ACCOUNT: &'static str = "horizontal-pod-autoscaler";

    async fn reconcile(&self, api: &Session, hpa: &Autoscaler) -> Result<Requeue> {
        let (mut known, now) = (self.known.get(hpa), api.context.monotonic());
        if known.spec != hpa.spec {
            known = Known { spec: hpa.spec.clone(), due: now, target: None, ..known };
        }
        if known.due <= now {
            known.due = now.saturating_add(api.context.timings.autoscaler_period);
            let status = known.unwritten.take().unwrap_or_else(|| hpa.status.clone());
            let mut round =
                Round { api, hpa, selectors: &self.selectors, known: &mut known, status, now };
            round.run().await;
            known.unwritten = Some(round.status);
            self.known.set(hpa, known.clone());
        }
        api.requeue(hpa, known.due - now);
        if let Some(status) = known.unwritten.take() {
            api.set_status(hpa, &hpa.status, &status).await?;
            self.known.set(hpa, known);
        }
        Ok(None)
    }

    fn forget(&self, key: &ObjectKey) {
        self.known.forget(key);
        self.selectors.forget(key);
    }
}

struct Round<'a> {
    api: &'a Session,
    hpa: &'a Autoscaler,
    selectors: &'a Memory<Option<LabelSelector>>,
    known: &'a mut Known,
    status: Status,
    now: Duration,
}

impl Round<'_> {
    async fn run(&mut self) {
        self.status.observed_generation = self.hpa.metadata.generation;
        let (target, scale) = match self.read_scale().await {
            Ok(found) => found,
            Err(error) => {
                let failure = "the HPA controller was unable to get the target's current scale";
                return self.fail(ABLE, "FailedGetScale", failure, &error.message());
            }
        };
        self.set(ABLE, "True", GOT_SCALE);
        let current = i64::from(scale.spec.replicas);
        self.status.current_replicas = current;
        let Some((desired, reason)) = self.decide(current, &scale.status.selector).await else {
            return;
        };
        self.status.desired_replicas = desired;
        if desired == current {
            return;
        }
        if let Err(error) = target.resize(scale, desired).await {
            let failure = "the HPA controller was unable to update the target scale";
            return self.fail(ABLE, "FailedUpdateScale", failure, &error.message());
        }
        self.known.history.record_change(desired - current, self.now);
        self.status.last_scale_time = Some(stamp(self.api.now()));
        let success =
            format!("the HPA controller was able to update the target scale to {desired}");
        self.set(ABLE, "True", ("SucceededRescale", &success));
        if desired == 0 {
            self.set(ZERO, "True", AT_ZERO)
        } else {
            self.set(ZERO, "False", ABOVE_ZERO)
        }
        self.api.normal(
            self.hpa,
            "SuccessfulRescale",
            &format!("New size: {desired}; reason: {reason}"),
        );
    }

    async fn read_scale(&mut self) -> Result<(Target, Scale)> {
        let target = match self.known.target.take() {
            Some(target) => target,
            None => Target::of(&self.api.client, self.hpa).await?,
        };
        let scale = target.scale().await?;
        self.known.target = Some(target.clone());
        Ok((target, scale))
    }

    /// The new size and its reason.
    async fn decide(&mut self, current: i64, selector: &str) -> Option<(i64, String)> {
        let spec = &self.hpa.spec;
        // A target that a user has scaled to zero is paused.
        if current == 0 && self.status.conditions.holding(ZERO).is_none() {
            self.set(ACTIVE, "False", DISABLED);
            return Some((0, String::new()));
        } else if current > spec.max_replicas {
            return Some((
                spec.max_replicas,
                "Current number of replicas above Spec.MaxReplicas".to_owned(),
            ));
        } else if current < spec.min_replicas {
            return Some((
                spec.min_replicas,
                "Current number of replicas below Spec.MinReplicas".to_owned(),
            ));
        }
        let (proposal, metric) = self.propose(current, selector).await?;
        let found =
            format!("the HPA was able to successfully calculate a replica count from {metric}");
        self.set(ACTIVE, "True", ("ValidMetricFound", &found));
        let stable =
            self.known.history.stabilize(spec.behavior.as_ref(), current, proposal, self.now);
        let cause = match stable.cmp(&proposal) {
            Ordering::Greater => HELD_UP,
            Ordering::Less => HELD_DOWN,
            Ordering::Equal => READY,
        };
        self.set(ABLE, "True", cause);
        let (desired, limit) = self.known.history.limit(spec, current, stable, self.now);
        self.set(
            LIMITED,
            if limit.is_some() { "True" } else { "False" },
            limit.unwrap_or(IN_RANGE),
        );
        let reason = if desired > current {
            format!("{metric} above target")
        } else {
            "All metrics below target".to_owned()
        };
        Some((desired, reason))
    }

    /// The largest proposal and its metric. While any metric fails, nothing is scaled down.
    async fn propose(&mut self, replicas: i64, selector: &str) -> Option<(i64, String)> {
        let (api, hpa) = (self.api, self.hpa);
        let pods = self.pods(selector).inspect_err(|failure| {
            let is_ambiguous = matches!(failure, Failure::AmbiguousSelector { .. });
            self.give_up(
                if is_ambiguous { "AmbiguousSelector" } else { "InvalidSelector" },
                &failure.to_string(),
            );
        });
        let pods = pods.ok()?;
        let workload = Workload {
            replicas,
            pods: &pods,
            behavior: hpa.spec.behavior.as_ref(),
            now: api.now(),
        };
        let (mut largest, mut failures, mut statuses) = (None, Vec::new(), Vec::new());
        for metric in &hpa.spec.metrics {
            let reading = metric.read(&api.client, hpa.namespace(), selector).await;
            match reading.and_then(|reading| workload.propose(metric, &reading)) {
                Ok((proposal, current)) => {
                    largest = largest.max(Some((proposal, metric.description())));
                    let (field, source) = metric.source();
                    let mut status = json!({"type": metric.type_, field: source});
                    status[field]["current"] = current;
                    statuses.push(status);
                }
                Err(cause) => {
                    failures.push((
                        format!("FailedGet{}Metric", metric.type_),
                        format!("failed to get {}: {cause}", metric.description()),
                    ));
                    statuses.push(json!({"type": ""}));
                }
            }
        }
        self.status.current_metrics = Some(statuses);
        let usable = largest.filter(|(proposal, _)| failures.is_empty() || *proposal >= replicas);
        for (position, (reason, cause)) in failures.iter().enumerate() {
            if position == 0 && usable.is_none() {
                self.give_up(reason, cause)
            } else {
                api.warning(hpa, reason, cause)
            }
        }
        usable
    }

    /// The target's Pods, unless another autoscaler selects some of them.
    fn pods(&self, text: &str) -> Result<Vec<Arc<Pod>>, Failure> {
        let selector = LabelSelector::parse(text).ok().filter(|selector| !selector.is_everything());
        self.selectors.set(self.hpa, selector.clone());
        let selector = selector.ok_or(Failure::InvalidSelector)?;
        let pods = self.api.cache::<Pod>().selected(self.hpa.namespace(), &selector);
        let overlaps =
            |selector: LabelSelector| pods.iter().any(|pod| selector.matches(|key| pod.label(key)));
        let mut rivals = self.api.cache::<Autoscaler>().list_namespace(self.hpa.namespace());
        rivals.retain(|other| self.selectors.get(&**other).is_some_and(overlaps));
        if rivals.len() > 1 {
            let autoscalers = rivals.iter().map(|hpa| ObjectKey::of(&**hpa).to_string()).collect();
            return Err(Failure::AmbiguousSelector { selector: text.to_owned(), autoscalers });
        }
        Ok(pods)
    }

    fn give_up(&mut self, reason: &str, cause: &str) {
        self.fail(ACTIVE, reason, "the HPA was unable to compute the replica count", cause);
        self.api.warning(self.hpa, "FailedComputeMetricsReplicas", cause);
    }

    fn fail(&mut self, kind: &str, reason: &str, failure: &str, cause: &str) {
        self.api.warning(self.hpa, reason, cause);
        self.set(kind, "False", (reason, &format!("{failure}: {cause}")));
    }

    fn set(&mut self, kind: &str, status: &str, (reason, message): (&str, &str)) {
        self.status.conditions.set(kind, status, reason, message, self.api.now());
    }
}
