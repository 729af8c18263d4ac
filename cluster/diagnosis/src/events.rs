//! The messages of events, without the values of Secrets.

use serde_json::Value;

use crate::fields::{namespace, text, uid};
use crate::read::{literal_secrets, without_secrets};
use crate::spec::{containers, needs};
use crate::{Kind, State, excerpt};

/// The reasons of the events that can quote a command's output.
const QUOTING: [&str; 4] =
    ["Unhealthy", "ProbeWarning", "FailedPostStartHook", "FailedPreStopHook"];
const COMMANDS: [&str; 5] = [
    "/livenessProbe/exec",
    "/readinessProbe/exec",
    "/startupProbe/exec",
    "/lifecycle/postStart/exec",
    "/lifecycle/preStop/exec",
];

/// Leaves out the output of a probe or a hook, unless its pod is known to run no such command with a Secret.
pub fn event_message(state: &State, event: &Value) -> String {
    let message = text(event, "/message");
    let quoting = message.split_once(": ").filter(|_| QUOTING.contains(&text(event, "/reason")));
    let Some((start, _)) = quoting else { return excerpt(message) };
    let pod = state.get(Kind::Pod, namespace(event), text(event, "/involvedObject/name"));
    match pod.filter(|pod| uid(pod) == text(event, "/involvedObject/uid")) {
        Some(pod) if !may_print_secret(pod) => {
            excerpt(&without_secrets(message.to_owned(), &literal_secrets(pod)))
        }
        _ => excerpt(&format!("{start}; `kubectl events` shows its output")),
    }
}

fn may_print_secret(pod: &Value) -> bool {
    containers(pod).any(|it| COMMANDS.iter().any(|command| it.pointer(command).is_some()))
        && needs(pod, namespace(pod)).iter().any(|need| need.object.kind == Kind::Secret)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_output_of_a_command_with_a_secret_is_left_out() {
        let object = json!({"name": "a", "uid": "1"});
        let event = json!({"reason": "Unhealthy", "message": "Readiness probe failed: hunter2", "involvedObject": object});
        for (uid, probe, source, is_shown) in [
            ("1", "exec", "secretRef", false),
            ("1", "exec", "configMapRef", true),
            ("1", "httpGet", "secretRef", true),
            ("2", "exec", "configMapRef", false),
        ] {
            let container =
                json!({"readinessProbe": {probe: {}}, "envFrom": [{source: {"name": "s"}}]});
            let mut state = State::default();
            state.insert(
                Kind::Pod,
                json!({"metadata": {"name": "a", "uid": uid}, "spec": {"containers": [container]}}),
            );
            assert_eq!(
                event_message(&state, &event).contains("hunter2"),
                is_shown,
                "{uid} {probe} {source}"
            );
        }
    }
}
