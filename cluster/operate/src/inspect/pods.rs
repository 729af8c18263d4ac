//! The reason why a pod does not run, in words.

use std::time::Duration;

use jiff::Timestamp;
use local::kubernetes::{elements, text};
use local::quote;
use serde_json::Value;

use super::objects::{condition, full_name, since};
use super::problem::{Commands, Problem, roughly};

/// Time in which a failing probe is part of a normal start.
const PROBE_GRACE: Duration = Duration::from_secs(20);
/// Time after which a start or an end without any message is a problem.
const STUCK_AFTER: Duration = Duration::from_secs(120);
/// A container that has restarted twice counts as crashing until it has run for this long.
const STABLE_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub enum Verdict {
    Ready,
    Starting,
    Finished,
    Broken(Problem),
}

pub struct Case<'a> {
    pub pod: &'a Value,
    /// Its latest warning that tells a cause, or null.
    pub event: &'a Value,
    /// Its events that tell of a stop for a failed probe.
    pub probe_stops: &'a [Value],
    /// The problem of its node, if that is not ready.
    pub node: Option<&'a Problem>,
    pub now: Timestamp,
    pub commands: &'a Commands,
}

/// False for the warnings that only repeat the state of a container.
pub fn tells_cause(event: &Value) -> bool {
    !matches!(text(event, "/reason"), "BackOff" | "Failed")
}

/// True for an event `Killing` that a liveness or startup probe has caused.
pub fn is_probe_stop(event: &Value) -> bool {
    text(event, "/message").ends_with(" probe, will be restarted")
}

impl Case<'_> {
    pub fn judge(&self) -> Verdict {
        let (pod, phase) = (self.pod, text(self.pod, "/status/phase"));
        if let Some(overdue) = since(pod, "/metadata/deletionTimestamp", self.now) {
            let message = format!(
                "it should have been gone {} ago: a finalizer holds it, or its node does not answer",
                roughly(overdue)
            );
            return match overdue > STUCK_AFTER {
                true => Verdict::Broken(self.described("Terminating", &message)),
                false => Verdict::Finished,
            };
        }
        if phase == "Succeeded" {
            return Verdict::Finished;
        }
        let statuses = ["initContainerStatuses", "containerStatuses"];
        let mut statuses = statuses.iter().flat_map(|list| elements(&pod["status"][*list]));
        let of_pod = self.refused().or_else(|| self.unscheduled()).or_else(|| self.stranded());
        match of_pod.or_else(|| statuses.find_map(|status| self.container(status))) {
            Some(problem) => Verdict::Broken(problem),
            None if phase == "Failed" => Verdict::Broken(self.described("Failed", "it has failed")),
            None if condition(pod, "Ready")["status"] == "True" => Verdict::Ready,
            None => self.late().map_or(Verdict::Starting, Verdict::Broken),
        }
    }

    /// Evicted, past its deadline, or not admitted by its node.
    fn refused(&self) -> Option<Problem> {
        let (reason, message) =
            (text(self.pod, "/status/reason"), text(self.pod, "/status/message"));
        (self.pod["status"]["phase"] == "Failed" && !reason.is_empty())
            .then(|| self.described(reason, &format!("its node has ended it: {message}")))
    }

    /// The state of its containers is that of the node's last report, so it tells nothing.
    fn stranded(&self) -> Option<Problem> {
        let node = self.node.filter(|_| self.pod["status"]["phase"] != "Failed")?;
        let message = format!("its {}: {}", node.subject, node.message);
        Some(self.problem(&format!("Node{}", node.reason), &message, &node.command))
    }

    fn unscheduled(&self) -> Option<Problem> {
        let scheduled = condition(self.pod, "PodScheduled");
        let message = text(scheduled, "/message");
        // The part on preemption doubles the length, and tells a newcomer nothing.
        let cause = message.split(" preemption: ").next().unwrap_or(message);
        let command = format!("coracle explain pod {} {}", self.words(), self.commands.choice);
        (scheduled["status"] == "False").then(|| {
            self.problem(
                text(scheduled, "/reason"),
                &format!("no node takes it: {cause}"),
                &command,
            )
        })
    }

    fn container(&self, status: &Value) -> Option<Problem> {
        let (name, state) = (text(status, "/name"), &status["state"]);
        let (reason, message) = (text(state, "/waiting/reason"), text(state, "/waiting/message"));
        let last = &status["lastState"]["terminated"];
        let is_shaky = status["restartCount"].as_u64() >= Some(2)
            && since(last, "/finishedAt", self.now).is_some_and(|ago| ago < STABLE_AFTER);
        match reason {
            "ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull" => {
                Some(self.image(status, reason, message))
            }
            "CrashLoopBackOff" => Some(self.crash(status, last)),
            "" if state["terminated"]["exitCode"].as_i64().is_some_and(|code| code != 0) => {
                Some(self.crash(status, &state["terminated"]))
            }
            "" if is_shaky && self.is_own_failure(last) && state["running"].is_object() => {
                Some(self.crash(status, last))
            }
            "" | "ContainerCreating" | "PodInitializing" => None,
            _ => Some(self.described(reason, &format!("container {name} cannot start: {message}"))),
        }
    }

    /// False for a run that has ended with its node's process or its host, and so before the pod's present sandbox.
    fn is_own_failure(&self, end: &Value) -> bool {
        let sandbox = since(
            condition(self.pod, "PodReadyToStartContainers"),
            "/lastTransitionTime",
            self.now,
        );
        let is_earlier = sandbox.is_some() && since(end, "/finishedAt", self.now) > sandbox;
        let is_lost = matches!(text(end, "/reason"), "Unknown" | "ContainerStatusUnknown");
        end["exitCode"] != 0 && !is_earlier && !is_lost
    }

    fn image(&self, status: &Value, reason: &str, message: &str) -> Problem {
        let lists = ["initContainers", "containers"];
        let mut all = lists.iter().flat_map(|list| elements(&self.pod["spec"][*list]));
        let spec = all.find(|spec| spec["name"] == status["name"]).unwrap_or(&Value::Null);
        let image = text(spec, "/image");
        // Each layer has put the image's name in front of the cause.
        let cause = message.rsplit(format!("image {image:?}: ").as_str()).next().unwrap_or(message);
        let cause = cause.trim_start_matches("ErrImagePull: ").trim_end_matches('.');
        let advice = match text(spec, "/imagePullPolicy") {
            "Always" => {
                "An image from this machine needs a tag other than `latest`, or imagePullPolicy: IfNotPresent, \
                 and an import"
            }
            _ => "If it was built on this machine, import it",
        };
        let message = format!("cannot pull the image {image}: {cause}. {advice}");
        let command = format!("coracle image import {} {}", quote(image), self.commands.choice);
        self.problem(reason, &message, &command)
    }

    /// `end` is the state `terminated` of the run in question.
    fn crash(&self, status: &Value, end: &Value) -> Problem {
        let (name, code) = (text(status, "/name"), end["exitCode"].as_i64().unwrap_or_default());
        let killer = self.killer(name, end);
        let mut cause = match (text(end, "/reason"), code) {
            ("OOMKilled", _) => "it was killed for using more memory than its limit".to_owned(),
            ("StartError" | "ContainerCannotRun", _) => "its command cannot be run".to_owned(),
            _ if killer.is_some() => format!("its node has stopped it (exit code {code})"),
            (_, 0) => "it ends with exit code 0, but has to keep running".to_owned(),
            (_, 127) => "exit code 127, with which a shell reports an unknown command".to_owned(),
            _ => format!("exit code {code}"),
        };
        for detail in [text(end, "/message"), killer.unwrap_or_default()] {
            cause.extend((!detail.is_empty()).then(|| format!("; {}", detail.trim())));
        }
        let runs = status["state"]["running"].is_object();
        let (reason, message) = match status["restartCount"].as_u64().unwrap_or_default() {
            _ if self.pod["spec"]["restartPolicy"] == "Never" => {
                ("Failed", format!("container {name} has failed: {cause}"))
            }
            // The count also has the restarts with its node, so one crash may be all.
            restarts if runs => (
                "Restarted",
                format!(
                    "container {name} has crashed, and runs again (restarts: {restarts}): {cause}"
                ),
            ),
            restarts => (
                "CrashLoopBackOff",
                format!("container {name} keeps crashing (restarts: {restarts}): {cause}"),
            ),
        };
        let previous = if runs { " --previous" } else { "" };
        let kubectl = &self.commands.kubectl;
        self.problem(
            reason,
            &message,
            &format!("{kubectl} logs {} -c {name}{previous}", self.words()),
        )
    }

    /// The check for which the node has stopped the run that ended with `end`. A probe that fails stops nothing
    /// until it reaches its threshold.
    fn killer(&self, container: &str, end: &Value) -> Option<&str> {
        let warning = text(self.event, "/message");
        if warning.starts_with("PostStartHook") {
            return Some(warning);
        }
        let start = format!("Container {container} failed ");
        let stop = self.probe_stops.iter().find(|stop| {
            text(stop, "/message").starts_with(&start)
                && text(stop, "/lastTimestamp") >= text(end, "/startedAt")
        })?;
        let tells_more =
            ["Liveness probe", "Startup probe"].iter().any(|it| warning.starts_with(it));
        Some(if tells_more { warning } else { text(stop, "/message") })
    }

    /// For a pod that is not ready, while no container says why.
    fn late(&self) -> Option<Problem> {
        let age = since(self.pod, "/metadata/creationTimestamp", self.now).unwrap_or_default();
        let (reason, message) = (text(self.event, "/reason"), text(self.event, "/message"));
        let is_running = self.pod["status"]["phase"] == "Running";
        match reason {
            "Unhealthy" => (age > PROBE_GRACE)
                .then(|| self.described(reason, &format!("it runs, but is not ready: {message}"))),
            "FailedMount" | "FailedAttachVolume" | "FailedMapVolume" if !is_running => {
                Some(self.described(reason, &format!("a volume is missing: {message}")))
            }
            "FailedCreatePodSandBox" | "NetworkNotReady" if !is_running => {
                Some(self.described(reason, &format!("its sandbox cannot be created: {message}")))
            }
            _ if age < STUCK_AFTER => None,
            _ if is_running => Some(self.described("NotReady", "it runs, but is not ready")),
            _ => {
                let cause = match text(self.pod, "/spec/nodeName") {
                    "" => "no scheduler has looked at it".to_owned(),
                    node => format!("it waits for an image, an init container or the node {node}"),
                };
                Some(
                    self.described(
                        "Pending",
                        &format!("not started after {}: {cause}", roughly(age)),
                    ),
                )
            }
        }
    }

    /// The pod in a command line.
    fn words(&self) -> String {
        match (text(self.pod, "/metadata/name"), text(self.pod, "/metadata/namespace")) {
            (name, "default") => name.to_owned(),
            (name, namespace) => format!("{name} -n {namespace}"),
        }
    }

    fn described(&self, reason: &str, message: &str) -> Problem {
        let command = format!("{} describe pod {}", self.commands.kubectl, self.words());
        self.problem(reason, message, &command)
    }

    fn problem(&self, reason: &str, message: &str, command: &str) -> Problem {
        Problem::new(&format!("pod {}", full_name(self.pod)), reason, message, command)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const CREATED: &str = "2030-01-01T00:00:00Z";

    fn verdict(status: &Value, event: &Value, age: i64) -> String {
        verdict_with(status, event, age, &[], None)
    }

    fn verdict_with(
        status: &Value,
        event: &Value,
        age: i64,
        probe_stops: &[Value],
        node: Option<&Problem>,
    ) -> String {
        let pod = json!({
            "metadata": {"name": "web", "namespace": "shop", "creationTimestamp": CREATED},
            "spec": {"nodeName": "n", "containers": [{"name": "app", "image": "app:dev"}]},
            "status": status,
        });
        let now = base::time::add_seconds(CREATED.parse().unwrap(), age);
        let commands = Commands { kubectl: "kubectl".into(), choice: "--cluster dev".into() };
        let case = Case { pod: &pod, event, probe_stops, node, now, commands: &commands };
        match case.judge() {
            Verdict::Broken(one) => format!("{}: {} -> {}", one.reason, one.message, one.command),
            other => format!("{other:?}"),
        }
    }

    fn with(state: Value, last: Value) -> Value {
        let last = json!({"terminated": last});
        json!({"containerStatuses": [{"name": "app", "restartCount": 3, "state": state, "lastState": last}]})
    }

    fn waiting(reason: &str, message: &str) -> Value {
        with(json!({"waiting": {"reason": reason, "message": message}}), Value::Null)
    }

    #[test]
    fn a_probe_is_blamed_only_for_a_run_that_it_has_stopped() {
        let end = json!({"exitCode": 1, "startedAt": "2030-01-01T00:00:10Z"});
        let status = with(json!({"waiting": {"reason": "CrashLoopBackOff"}}), end);
        let failed = json!({"reason": "Unhealthy", "message": "Liveness probe failed: 500"});
        let stop = |container: &str, second: u8| {
            let message = format!("Container {container} failed liveness probe, will be restarted");
            vec![
                json!({"message": message, "lastTimestamp": format!("2030-01-01T00:00:{second:02}Z")}),
            ]
        };
        for (stops, expected) in [
            (vec![], "): exit code 1 ->"),
            (stop("app", 5), "): exit code 1 ->"),
            (stop("sidecar", 15), "): exit code 1 ->"),
            (stop("app", 15), "has stopped it (exit code 1); Liveness probe failed: 500 ->"),
        ] {
            assert!(stops.iter().all(is_probe_stop));
            let verdict = verdict_with(&status, &failed, 20, &stops, None);
            assert!(verdict.contains(expected), "{stops:?}: {verdict}");
        }
    }

    #[test]
    fn a_node_that_is_not_ready_is_the_reason_of_its_unfinished_pods() {
        let node = Problem::new("node n", "Stopped", "it has been stopped", "coracle node start n");
        let told = "NodeStopped: its node n: it has been stopped -> coracle node start n";
        for (phase, expected) in [("Running", told), ("Pending", told), ("Succeeded", "Finished")] {
            let status = json!({"phase": phase});
            assert_eq!(verdict_with(&status, &Value::Null, 500, &[], Some(&node)), expected);
        }
    }

    #[test]
    fn each_way_of_not_running_has_its_words() {
        let event = |reason: &str, message: &str| json!({"reason": reason, "message": message});
        let crashed = |end| with(json!({"waiting": {"reason": "CrashLoopBackOff"}}), end);
        let again = with(json!({"running": {}}), json!({"exitCode": 3, "finishedAt": CREATED}));
        let killed = json!({"exitCode": 255, "reason": "Unknown", "finishedAt": CREATED});
        let killed = with(json!({"running": {}}), killed);
        let mut rebooted = again.clone();
        rebooted["conditions"] = json!([{"type": "PodReadyToStartContainers", "lastTransitionTime": "2030-01-01T00:00:09Z"}]);
        let full = json!({"conditions": [{
            "type": "PodScheduled", "status": "False", "reason": "Unschedulable",
            "message": "1 Insufficient cpu. preemption: no victims",
        }]});
        let ready = json!({"conditions": [{"type": "Ready", "status": "True"}]});
        let evicted = json!({"phase": "Failed", "reason": "Evicted", "message": "low on memory"});
        let (creating, running) = (waiting("ContainerCreating", ""), json!({"phase": "Running"}));
        let (none, probe) = (Value::Null, event("Unhealthy", "Readiness probe failed: 500"));
        for (status, event, age, expected) in [
            (&ready, &probe, 500, "Ready"),
            (&json!({"phase": "Succeeded"}), &none, 500, "Finished"),
            (&creating, &none, 5, "Starting"),
            (&creating, &none, 300, "not started after 5m"),
            (&creating, &event("FailedMount", "secret \"db\" not found"), 1, "\"db\" not found"),
            (&full, &none, 1, "Insufficient cpu. -> coracle explain pod web -n shop --cluster dev"),
            (&waiting("ErrImagePull", "not found"), &none, 1, "image import app:dev --cluster dev"),
            (
                &waiting(
                    "ImagePullBackOff",
                    "Back-off pulling image \"app:dev\": ErrImagePull: denied",
                ),
                &none,
                1,
                "cannot pull the image app:dev: denied.",
            ),
            (&waiting("CreateContainerConfigError", "no key"), &none, 1, "cannot start: no key"),
            (
                &crashed(json!({"exitCode": 3})),
                &none,
                1,
                "code 3 -> kubectl logs web -n shop -c app",
            ),
            (&crashed(json!({"exitCode": 0})), &none, 1, "has to keep running"),
            (&crashed(json!({"exitCode": 137, "reason": "OOMKilled"})), &none, 1, "more memory"),
            (
                &crashed(json!({"exitCode": 0})),
                &event("FailedPostStartHook", "PostStartHook failed: 1"),
                1,
                "has stopped it (exit code 0); PostStartHook failed",
            ),
            (&again, &none, 10, "-c app --previous"),
            (&again, &none, 10, "Restarted: container app has crashed, and runs again"),
            (&again, &none, 70, "Starting"),
            (&killed, &none, 10, "Starting"),
            (&rebooted, &none, 10, "Starting"),
            (&running, &probe, 5, "Starting"),
            (&running, &probe, 30, "is not ready: Readiness probe failed: 500"),
            (&evicted, &none, 1, "Evicted: its node has ended it: low on memory"),
        ] {
            let verdict = verdict(status, event, age);
            assert!(verdict.contains(expected), "{status}: {verdict}");
        }
    }
}
