//! The pure function from a state to its problems.

use std::collections::HashMap;

use jiff::Timestamp;
use serde::Serialize;

use crate::fields::uid;
use crate::finding::Finding;
use crate::fold::{Folded, fold};
use crate::guess::Search;
use crate::rules::{self, Context, network};
use crate::spec::holds;
use crate::{Commands, Kind, Problem, Rank, Reference, State, Unchecked};

const MAX_PROBLEMS: usize = 1000;
const MAX_UNDECIDED: usize = 10;
/// Problems for which the history is searched.
const MAX_GUESSES: usize = 100;

/// Among findings about one object, the first explains it. The rules for pods run before these.
const RULES: [fn(&Context, &mut Vec<Finding>); 16] = [
    rules::claims::check,
    rules::shared_directories::check,
    rules::workloads::check,
    network::services::check,
    rules::extensions::check,
    network::ingresses::check,
    network::routes::check,
    network::gateways::check,
    network::attachments::check,
    rules::deletions::check,
    rules::scaling::check,
    rules::rights::check,
    network::requests::check,
    rules::custom::check,
    rules::releases::check,
    network::shared_ports::check,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Health {
    Ready,
    Starting,
    Finished,
    Broken,
}

#[derive(Clone, Debug, Default)]
pub struct Diagnosis {
    /// One for each cause, the most fundamental first.
    pub problems: Vec<Problem>,
    pub unchecked: Vec<Unchecked>,
    /// By UID.
    pub pods: HashMap<String, Health>,
}

/// The result also changes with `now` alone, because a fault is a problem only after a time of grace.
pub fn diagnose(state: &State, commands: &Commands, now: Timestamp) -> Diagnosis {
    let context = Context::new(state, commands, now);
    let (folded, mut pods) = folded(&context);
    for object in folded.waiting.iter().filter_map(|it| state.find(it)) {
        if let Some(health) = pods.get_mut(uid(object)).filter(|it| **it == Health::Broken) {
            *health = Health::Starting;
        }
    }
    let mut causes = folded.causes;
    let search = Search::new(&context);
    for cause in causes.iter_mut().take(MAX_GUESSES).filter(|it| it.problem.rank != Rank::Cluster) {
        search.explain(cause);
    }
    for cause in &mut causes {
        crate::reasons::prefer_upstream(&mut cause.problem, state);
        cause.problem.message = commands.with_cluster_named(&cause.problem.message);
        let subject = cause.problem.object.as_ref();
        let workload = subject
            .map(|object| context.workload_or_self(object))
            .filter(|workload| Some(workload) != subject);
        cause.problem.complete(workload.as_ref().map(Reference::to_string));
    }
    let mut unchecked = state.all_unchecked();
    unchecked.extend(undecided(&folded.undecided));
    if causes.len() > MAX_PROBLEMS {
        unchecked.push(Unchecked::new(
            "further problems",
            &format!("only {MAX_PROBLEMS} of {} are shown", causes.len()),
        ));
    }
    let problems = causes.into_iter().take(MAX_PROBLEMS).map(|cause| cause.problem).collect();
    Diagnosis { problems, unchecked, pods }
}

/// Runs all rules. Returns their findings, and the health of the pods.
pub(crate) fn folded(context: &Context) -> (Folded, HashMap<String, Health>) {
    let state = context.state;
    let of_cluster = crate::infrastructure::problems(state, context.commands, context.now);
    let mut findings: Vec<Finding> = of_cluster.into_iter().map(from_cluster).collect();
    // A node that is not ready, and has no problem, is starting.
    let unready = state.all(Kind::Node).filter(|node| !holds(node, "Ready"));
    findings.extend(unready.map(|node| context.link(&Reference::to(Kind::Node, node), Vec::new())));
    let pods = rules::pods::check(context, &mut findings);
    for rule in RULES {
        rule(context, &mut findings);
    }
    (fold(findings), pods)
}

fn undecided(all: &[Problem]) -> Vec<Unchecked> {
    let entry = |it: &Problem| {
        Unchecked::new(&format!("whether {} is as intended", it.subject), &it.message)
    };
    let mut entries: Vec<Unchecked> = all.iter().take(MAX_UNDECIDED).map(entry).collect();
    if all.len() > MAX_UNDECIDED {
        let why = format!("only {MAX_UNDECIDED} of {} are shown", all.len());
        entries.push(Unchecked::new("whether further objects are as intended", &why));
    }
    entries
}

fn from_cluster(mut problem: Problem) -> Finding {
    let node =
        problem.subject.strip_prefix("node ").map(|name| Reference::new(Kind::Node, "", name));
    problem.object = problem.object.or(node);
    let explains = std::mem::take(&mut problem.affects);
    Finding { explains, ..Finding::from(problem) }
}
