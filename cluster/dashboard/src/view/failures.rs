//! The failures of the timeline: the problems that this run has seen, and the cluster's warning events.

use std::cmp::Reverse;

use base::order::Order;
use diagnosis::fields::text;
use diagnosis::{Kind, Problem, State, excerpt};
use jiff::Timestamp;
use serde::Serialize;
use serde_json::Value;

/// Of problems and of events each.
const MAX_FAILURES: usize = 200;

#[derive(Clone, Serialize)]
pub struct Failure {
    time: String,
    subject: String,
    namespace: String,
    reason: String,
    message: String,
    count: u64,
    source: &'static str,
    ended: Option<String>,
}

/// The newest first.
#[derive(Default)]
pub struct Episodes(Vec<Failure>);

impl Episodes {
    pub fn observe(&mut self, problems: &[Problem], now: Timestamp) {
        let is_same = |episode: &Failure, problem: &Problem| {
            episode.subject == problem.subject && episode.reason == problem.reason
        };
        for episode in self.0.iter_mut().filter(|episode| episode.ended.is_none()) {
            if !problems.iter().any(|problem| is_same(episode, problem)) {
                episode.ended = Some(format!("{now:.3}"));
            }
        }
        for problem in problems.iter().take(MAX_FAILURES) {
            if !self.0.iter().any(|episode| episode.ended.is_none() && is_same(episode, problem)) {
                self.0.insert(0, Failure::from_problem(problem, now));
            }
        }
        while self.0.len() > MAX_FAILURES {
            let oldest_ended = self.0.iter().rposition(|episode| episode.ended.is_some());
            self.0.remove(oldest_ended.unwrap_or(MAX_FAILURES));
        }
    }

    pub fn with_warnings(&self, state: &State) -> Vec<Failure> {
        let warnings = newest(
            state.all(Kind::Event).filter(|event| event["type"] == "Warning").collect(),
            MAX_FAILURES,
        );
        let mut all: Vec<_> = warnings
            .into_iter()
            .map(|event| Failure::from_event(state, event))
            .chain(self.0.iter().cloned())
            .collect();
        all.order_by_key(|failure| Reverse(failure.time.parse::<Timestamp>().ok()));
        all
    }
}

impl Failure {
    fn from_problem(problem: &Problem, now: Timestamp) -> Self {
        Self {
            time: format!("{now:.3}"),
            subject: problem.subject.clone(),
            namespace: problem
                .object
                .as_ref()
                .map(|object| object.namespace.clone())
                .unwrap_or_default(),
            reason: problem.reason.clone(),
            message: problem.message.clone(),
            count: 1,
            source: "problem",
            ended: None,
        }
    }

    fn from_event(state: &State, event: &Value) -> Self {
        let [kind, namespace, name] = involved(event);
        let slash = if namespace.is_empty() { "" } else { "/" };
        Self {
            time: last_seen(event).to_owned(),
            subject: excerpt(&format!("{} {namespace}{slash}{name}", kind.to_lowercase())),
            namespace: excerpt(namespace),
            reason: excerpt(text(event, "/reason")),
            message: diagnosis::event_message(state, event),
            count: occurrences(event),
            source: "event",
            ended: None,
        }
    }
}

/// The kind, the namespace and the name of an event's object.
pub fn involved(event: &Value) -> [&str; 3] {
    ["kind", "namespace", "name"]
        .map(|field| event["involvedObject"][field].as_str().unwrap_or_default())
}

pub fn last_seen(event: &Value) -> &str {
    let times = [
        &event["series"]["lastObservedTime"],
        &event["lastTimestamp"],
        &event["eventTime"],
        &event["metadata"]["creationTimestamp"],
    ];
    times.into_iter().find_map(Value::as_str).unwrap_or_default()
}

pub fn occurrences(event: &Value) -> u64 {
    event["series"]["count"].as_u64().or(event["count"].as_u64()).unwrap_or(1)
}

/// Events of one second stay in the order of their names, which end in a finer time.
pub fn newest(mut events: Vec<&Value>, limit: usize) -> Vec<&Value> {
    events
        .order_by_key(|event| last_seen(event).parse::<Timestamp>().ok().map(Timestamp::as_second));
    events.into_iter().rev().take(limit).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_that_returns_is_a_new_episode() {
        let problem = [Problem::new("node a", "NotReady", "", "")];
        let mut episodes = Episodes::default();
        for problems in [&problem[..], &problem[..], &problem[..0], &problem[..]] {
            episodes.observe(problems, Timestamp::UNIX_EPOCH);
        }
        let ended: Vec<_> = episodes.0.iter().map(|episode| episode.ended.is_some()).collect();
        assert_eq!(ended, [false, true]);
    }
}
