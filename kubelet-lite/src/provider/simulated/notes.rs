//! Events that tell what a hollow pod does not do, and the way out.

use client::EventType::{self, Normal, Warning};

use super::node::hollow;
use crate::hollow::RUN_SECONDS;
use crate::hollow::annotations::Fault;
use crate::pod::status::Phase;
use crate::pod::types::Pod;
use crate::pod::worker::Scope;

#[derive(Debug, PartialEq, Eq)]
pub enum Note {
    /// The pod is meant to end, and nothing ends it.
    Endless,
    HelmHook,
    /// It waits for an object, which a real pod may have been meant to create.
    Missing,
    /// With the name of the container.
    Unready(String),
    Annotation(Fault),
}

/// The notes that a pod has had.
#[derive(Default)]
pub struct Notes {
    told: Vec<Note>,
    has_had_round: bool,
    /// True in the first round of a pod that ran before: an earlier kubelet has told what is due by now.
    is_adopting: bool,
}

impl Notes {
    pub fn begin_round(&mut self, pod: &Pod) {
        self.is_adopting = !self.has_had_round && pod.status.phase == Some(Phase::Running);
        self.has_had_round = true;
    }

    /// Sends the event, unless the pod has had it or is past caring.
    pub fn tell(&mut self, scope: &Scope, pod: &Pod, note: Note) {
        if self.told.contains(&note) || scope.handle.is_ending() || pod.status.is_terminal() {
            return;
        }
        if !self.is_adopting {
            let (kind, reason, message) = event(scope, pod, &note);
            scope.shared.event(pod, kind, reason, message);
        }
        self.told.push(note);
    }
}

fn event(scope: &Scope, pod: &Pod, note: &Note) -> (EventType, &'static str, String) {
    let has_rules = hollow(&scope.shared).rules().is_some();
    let rule = |effect: &str| {
        // The names of a Job's or Deployment's pods end in random letters.
        let prefix = pod.metadata.generate_name.as_ref();
        let name = prefix.map_or_else(|| pod.name().to_owned(), |prefix| format!("{prefix}*"));
        format!("the pod rule {{name: \"{name}\", {effect}}} (coracle test rules set)")
    };
    let simulated = |message: String| (Normal, "Simulated", message);
    match note {
        Note::Endless => {
            let way = match has_rules {
                true => rule("exit: {code: 0}"),
                false => format!("the annotation {RUN_SECONDS}: \"0\""),
            };
            simulated(format!("No process runs, so this pod never ends by itself; {way} ends it"))
        }
        Note::HelmHook => simulated(
            "No process runs: this Helm hook succeeds at once, and creates nothing".to_owned(),
        ),
        Note::Missing => {
            let way = match has_rules {
                true => {
                    format!(", or let {} start the pod without it", rule("ignoreMissing: true"))
                }
                false => String::new(),
            };
            simulated(format!(
                "No process runs in this cluster: if a hook or an operator in a pod is to create the \
                 missing object, create it yourself{way}"
            ))
        }
        Note::Unready(name) => {
            let message =
                format!("Readiness probe failed: a pod rule keeps container {name} unready");
            (Warning, "Unhealthy", message)
        }
        Note::Annotation(fault) => (Warning, "InvalidAnnotation", fault.to_string()),
    }
}
