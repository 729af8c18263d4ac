//! Pods whose containers do not start.

use std::time::Duration;

use serde_json::Value;

use super::case::Case;
use crate::fields::{condition, elements, namespace, since, text};
use crate::finding::Finding;
use crate::rules::{GRACE, SLOW_START, STUCK_AFTER};
use crate::spec::{container, needs, statuses};
use crate::{Kind, Reference, roughly, words};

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
                    "it needs the key {key} of the {} {}, whose keys are: {}",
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
                    let message =
                        format!("container {} cannot start: {message}", text(status, "/name"));
                    self.is_settled()
                        .then(|| self.mistake(reason, &message).keyed(self.key("crash")))
                }
            }
        })
    }

    fn image(&self, container: &Value, reason: &str, message: &str) -> Finding {
        let image = text(container, "/image");
        let secrets = elements(&self.pod["spec"]["imagePullSecrets"]).iter();
        let secrets: Vec<_> = secrets
            .map(|it| Reference::new(Kind::Secret, namespace(self.pod), text(it, "/name")))
            .collect();
        // Each layer has put the image's name in front of the cause.
        let cause = message.rsplit(format!("image {image:?}: ").as_str()).next().unwrap_or(message);
        let cause =
            base::text::cut(cause.trim_start_matches("ErrImagePull: ").trim_end_matches('.'), 300);
        let start = format!("cannot pull the image {image}: {cause}.");
        if let Some(absent) =
            secrets.iter().find(|it| reason != "ErrImageNeverPull" && self.context.state.lacks(it))
        {
            let mut finding = self.missing(&format!("{start} Its imagePullSecrets name"), absent);
            reason.clone_into(&mut finding.problem.reason);
            return finding;
        }
        let is_denied = ["unauthorized", "denied", "forbidden", "authentication"]
            .iter()
            .any(|it| cause.to_lowercase().contains(it));
        let check = match (is_denied, secrets.first()) {
            (true, Some(secret)) => {
                format!("Check its name, and the credentials in the Secret {}", secret.name)
            }
            (true, None) => "Check its name; a private image needs imagePullSecrets".to_owned(),
            (false, _) => "Check its name and tag".to_owned(),
        };
        let advice = match text(container, "/imagePullPolicy") {
            "Always" => {
                "An image from this machine needs a tag other than `latest`, or imagePullPolicy: IfNotPresent, and an import"
            }
            _ => "If it was built on this machine, import it",
        };
        let commands = self.context.commands;
        // The pod's author must not choose a flag of the reader's command.
        let command = if image.starts_with(|it: char| it.is_ascii_alphanumeric()) {
            commands.import(image)
        } else {
            commands.on("describe", &self.reference())
        };
        self.mistake(reason, &format!("{start} {check}. {advice}"))
            .keyed(format!("image {image}"))
            .command(&command)
            .suspecting(secrets)
    }

    /// A pod that is not ready, while no container says why.
    pub fn late(&self) -> Option<Finding> {
        if statuses(self.pod)
            .any(|it| it["state"]["waiting"].is_null() || it["lastState"]["terminated"].is_object())
        {
            return None;
        }
        let waited = self
            .context
            .since(self.pod, "/status/startTime")
            .max(self.context.lasted(condition(self.pod, "PodScheduled")));
        // After a reboot, an old pod starts anew.
        let unready = since(condition(self.pod, "Ready"), "/lastTransitionTime", self.context.now);
        let waited = unready.map_or(waited, |unready| unready.min(waited));
        let reasons = [
            "FailedMount",
            "FailedAttachVolume",
            "FailedMapVolume",
            "FailedCreatePodSandBox",
            "NetworkNotReady",
        ];
        let has_sandbox = crate::spec::holds(self.pod, "PodReadyToStartContainers");
        // A sandbox is made after the volumes, so with one these warnings are past.
        let event = self.context.event(self.pod, &reasons).filter(|_| !has_sandbox);
        let Some(event) = event else {
            let message = format!(
                "not started after {}: it waits for an image or for the node {}",
                roughly(waited),
                text(self.pod, "/spec/nodeName")
            );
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
        let finding = self.failed(reason, &format!("{what}: {}", text(event, "/message")));
        (waited >= grace).then(|| finding.depending_on(self.used(Kind::PersistentVolumeClaim)))
    }
}
