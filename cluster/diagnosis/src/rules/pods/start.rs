//! Pods whose containers do not start.

use std::time::Duration;

use serde_json::Value;

use super::case::Case;
use crate::fields::{condition, is_own_end, namespace, since, text};
use crate::finding::Finding;
use crate::rules::{GRACE, SLOW_START, STUCK_AFTER};
use crate::spec::{container, needs, statuses};
use crate::{Kind, roughly, words};

/// Time for the pull of a large image. It is a Deployment's default deadline.
const SLOW_PULL: Duration = Duration::from_secs(600);

impl Case<'_> {
    /// A Secret, ConfigMap, key or claim that is not there.
    pub fn lacking(&self) -> Option<Finding> {
        let has_run = |status: &Value| {
            status["state"]["waiting"].is_null()
                || status["state"]["waiting"]["reason"] == "CrashLoopBackOff"
        };
        if !self.is_settled()
            || self.pod["status"]["phase"] == "Running" && statuses(self.pod).all(has_run)
        {
            return None;
        }
        let state = self.context.state;
        needs(self.pod, namespace(self.pod)).into_iter().filter(|need| !need.is_optional).find_map(
            |need| {
                let object = need.object;
                if state.lacks(&object) {
                    return Some(self.missing("it needs", &object));
                }
                let keys = state.evidence.keys.get(&object)?;
                let key = need.keys.into_iter().find(|key| !keys.iter().any(|it| it == key))?;
                let message = format!(
                    "it needs the key {key}, which the {} {} lacks; its keys are: {}",
                    object.kind.name(),
                    object.name,
                    words::list(keys)
                );
                Some(
                    self.mistake("KeyNotFound", &message)
                        .keyed(format!("{object} {key}"))
                        .suspecting([object]),
                )
            },
        )
    }

    /// A container that its node cannot create.
    pub fn refused(&self) -> Option<Finding> {
        statuses(self.pod).find_map(|status| {
            let message = text(status, "/state/waiting/message");
            match text(status, "/state/waiting/reason") {
                "" | "ContainerCreating" | "PodInitializing" | "CrashLoopBackOff"
                | "PostStartHookError" => None,
                // The node spreads its pulls when many pods start at once.
                _ if message.contains("pull QPS exceeded") => None,
                reason @ ("ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull") => {
                    Some(self.image(container(self.pod, status), reason, message))
                }
                reason => {
                    let message = words::headed(
                        &format!("container {} cannot start", text(status, "/name")),
                        message,
                    );
                    self.is_settled()
                        .then(|| self.mistake(reason, &message).keyed(self.key("crash")))
                }
            }
        })
    }

    /// True for a waiting container that has a postStart hook and has been started, but has not ended since.
    fn runs_hook(&self, status: &Value) -> bool {
        let id = text(status, "/containerID");
        !id.is_empty()
            && id != text(status, "/lastState/terminated/containerID")
            && container(self.pod, status)["lifecycle"]["postStart"].is_object()
    }

    /// A pod that is not ready, while no container says why.
    pub fn late(&self) -> Option<Finding> {
        let has_sandbox = crate::spec::holds(self.pod, "PodReadyToStartContainers");
        // A run from before a reboot or a restore tells nothing: such a pod starts anew, and may lack its volume.
        let has_begun = |status: &Value| {
            let (waiting, end) = (&status["state"]["waiting"], &status["lastState"]["terminated"]);
            waiting.is_null()
                || waiting["reason"] == "CrashLoopBackOff"
                || end.is_object() && has_sandbox && is_own_end(self.pod, end)
        };
        if statuses(self.pod).any(has_begun) {
            return None;
        }
        let waited = self
            .context
            .since(self.pod, "/status/startTime")
            .max(self.context.lasted(condition(self.pod, "PodScheduled")));
        // After a reboot, an old pod starts anew. One that was not ready before then has only lost its sandbox.
        let age = |kind| since(condition(self.pod, kind), "/lastTransitionTime", self.context.now);
        let has_run =
            statuses(self.pod).any(|status| status["lastState"]["terminated"].is_object());
        // `down` has changed both conditions, and the time since then is no wait.
        let anew = [age("PodReadyToStartContainers"), self.context.state.infrastructure.uptime()];
        let anew = anew.into_iter().flatten().filter(|_| has_run);
        let waited = anew.chain(age("Ready")).fold(waited, Duration::min);
        let reasons = [
            "FailedMount",
            "FailedAttachVolume",
            "FailedMapVolume",
            "FailedCreatePodSandBox",
            "NetworkNotReady",
        ];
        // A sandbox is made after the volumes, so with one these warnings are past.
        let event = self.context.event(self.pod, &reasons).filter(|_| !has_sandbox);
        let Some(event) = event else {
            let awaited = match statuses(self.pod).find(|status| self.runs_hook(status)) {
                Some(status) => {
                    format!("the postStart hook of container {}", text(status, "/name"))
                }
                None => format!("an image or for the node {}", text(self.pod, "/spec/nodeName")),
            };
            let message = format!("not started after {}: it waits for {awaited}", roughly(waited));
            let limit = if has_sandbox { SLOW_PULL } else { STUCK_AFTER };
            return (waited > limit).then(|| self.failed("Pending", &message));
        };
        let reason = text(event, "/reason");
        let (what, grace) = match reason {
            "FailedCreatePodSandBox" | "NetworkNotReady" => {
                ("its sandbox cannot be created", GRACE)
            }
            "FailedAttachVolume" => ("a volume is not attached", SLOW_START),
            _ => ("a volume is missing", GRACE),
        };
        let finding = self.failed(reason, &words::headed(what, text(event, "/message")));
        (waited >= grace).then(|| finding.depending_on(self.used(Kind::PersistentVolumeClaim)))
    }
}
