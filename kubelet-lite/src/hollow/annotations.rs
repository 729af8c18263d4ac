//! The annotations by which a pod's author ends its hollow containers. Pure.

use std::time::Duration;

use base::order::CollectOrdered;

use super::Exit;
use crate::pod::types::{Pod, RestartPolicy};

pub const RUN_SECONDS: &str = "coracle.io/hollow-run-seconds";
pub const EXIT_CODE: &str = "coracle.io/hollow-exit-code";
const PREFIX: &str = "coracle.io/hollow-";
const FORMER_PREFIX: &str = "coracle.dev/hollow-";
/// Helm waits for the end of a pod that has it. The pods of a Job get it from the controller `hollow`.
const HELM_HOOK: &str = "helm.sh/hook";

/// The text is the message of an event.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    #[error("{RUN_SECONDS} is ignored: {0:?} is not a whole number of seconds, such as \"5\"")]
    Seconds(String),
    #[error("{EXIT_CODE} is ignored: {0:?} is not a whole number, such as \"1\"")]
    Code(String),
    #[error("{EXIT_CODE} has no effect without {RUN_SECONDS}")]
    CodeAlone,
    #[error("{0} is ignored: simulated pods know only {RUN_SECONDS} and {EXIT_CODE}")]
    Unknown(String),
}

/// The exit of all containers of the pod, and the faults of its annotations.
pub fn read(pod: &Pod) -> (Option<Exit>, Vec<Fault>) {
    let (mut seconds, mut code, mut faults) = (None, 0, Vec::new());
    let all = pod.metadata.annotations.iter().flatten();
    // In the order of their names, the present spelling comes later and wins.
    let own = all.filter(|(name, _)| name.starts_with(PREFIX) || name.starts_with(FORMER_PREFIX));
    let own =
        own.map(|(name, text)| (name.replace(FORMER_PREFIX, PREFIX), text.clone())).collect_map();
    for (name, text) in &own {
        match name.as_str() {
            RUN_SECONDS => match text.parse() {
                Ok(parsed) => seconds = Some(Duration::from_secs(parsed)),
                Err(_) => faults.push(Fault::Seconds(text.clone())),
            },
            EXIT_CODE if !own.contains_key(RUN_SECONDS) => faults.push(Fault::CodeAlone),
            EXIT_CODE => match text.parse() {
                Ok(parsed) => code = parsed,
                Err(_) => faults.push(Fault::Code(text.clone())),
            },
            _ => faults.push(Fault::Unknown(name.clone())),
        }
    }
    (seconds.map(|after| Exit { after, code, ..Exit::default() }), faults)
}

pub fn is_helm_hook(pod: &Pod) -> bool {
    pod.spec.restart_policy != RestartPolicy::Always && pod.annotation(HELM_HOOK).is_some()
}
