//! The recent change that has most likely led to a problem.

use std::cmp::Reverse;

use apiserver::history::api::{Action, Change};

use crate::finding::Finding;
use crate::{Commands, Guess, Problem, Reference, excerpt, words};

/// The reasons to which the number of replicas can lead.
const OF_SCALE: [&str; 4] = ["ScaledToZero", "Unschedulable", "FailedCreate", "BlocksDrain"];

pub fn is_about(change: &Change, object: &Reference) -> bool {
    change.object.name == object.name
        && change.object.namespace == object.namespace
        && change.object.kind == object.kind.name()
}

/// The changes of one command.
pub fn parts(command: &Change) -> impl Iterator<Item = &Change> {
    std::iter::once(command).chain(&command.parts)
}

/// Takes the newest command that has touched a suspect in a way that can matter. A creation gives way to an earlier
/// change that has put an obstacle before the new object.
pub fn guess(finding: &Finding, history: &[Change], commands: &Commands) -> Option<Guess> {
    let subject = finding.problem.object.as_ref()?;
    let reason = finding.problem.reason.as_str();
    let suspicion = |change: &Change| {
        let named =
            std::iter::once(subject).chain(&finding.suspects).position(|it| is_about(change, it));
        let is_near =
            change.object.namespace.is_empty() || change.object.namespace == subject.namespace;
        let is_of_kind = is_near && finding.suspect_kinds.contains(&change.object.kind.as_str());
        let place = named.or(is_of_kind.then_some(usize::MAX))?;
        let matters = match change.action {
            // No Service can reach such a program.
            _ if reason == "ListensOnLoopback" && is_about(change, subject) => false,
            // The creation of a Node or a namespace is nothing to take back.
            Action::Created => !matches!(change.object.kind.as_str(), "Node" | "Namespace"),
            Action::Updated => change.fields.is_empty() || !paths(change, reason).is_empty(),
            // A deleted pod of a StatefulSet comes back under its name.
            Action::Deleted | Action::Removed => {
                change.object.kind != "Pod"
                    && (change.object.kind != "Namespace" || named.is_some())
            }
        };
        (matters && !change.by_controller && change.subresource != "status")
            .then_some((change.action != Action::Created, Reverse(place)))
    };
    let (mut command, mut change) =
        history.iter().filter(|_| reason != "Terminating").find_map(|command| {
            let suspected = parts(command).filter_map(|change| Some((suspicion(change)?, change)));
            let (_, change) = suspected.max_by_key(|(suspicion, _)| *suspicion)?;
            Some((command, change))
        })?;
    if change.action == Action::Created {
        let obstacle = history.iter().find_map(|command| {
            let mut suspected = parts(command).filter(|&it| suspicion(it).is_some());
            Some((command, suspected.find(|&it| is_obstacle(it, &finding.problem))?))
        });
        (command, change) = obstacle.unwrap_or((command, change));
    }
    Some(Guess {
        change: change.id,
        time: change.time.clone(),
        summary: summary(change, reason),
        undo: undo(command, change, commands),
    })
}

/// True if the problem tells of the very thing that a suspect's change has brought about.
fn is_obstacle(change: &Change, problem: &Problem) -> bool {
    let tells = |words: &str| problem.message.contains(words);
    let sets = |path: &str| change.fields.iter().any(|field| field.path.starts_with(path));
    let is_deletion = matches!(change.action, Action::Deleted | Action::Removed);
    match change.object.kind.as_str() {
        kind if is_deletion && problem.reason.strip_suffix("NotFound") == Some(kind) => true,
        "Node" => {
            sets("spec.taints") && tells("taint")
                || sets("spec.unschedulable") && tells("unschedulable")
        }
        "Role" | "ClusterRole" => {
            tells(&format!("the rule in {} needs", change.object).to_lowercase())
        }
        "LimitRange" => !is_deletion && tells("LimitRange"),
        "PersistentVolumeClaim" => is_deletion && tells("deleted claim"),
        _ => false,
    }
}

/// The changed fields that can lead to a problem with this reason.
fn paths<'a>(change: &'a Change, reason: &str) -> Vec<&'a str> {
    let kind = change.object.kind.as_str();
    let matters = |path: &&str| match *path {
        "spec.replicas" => OF_SCALE.contains(&reason),
        path if path.starts_with("metadata.annotations") => {
            matches!(kind, "Ingress" | "IngressClass" | "StorageClass")
        }
        path if path.starts_with("metadata.labels") => matches!(kind, "Pod" | "Node" | "Namespace"),
        // `kubectl rollout restart` only brings an earlier mistake to light.
        path => !path.starts_with("spec.template.metadata.annotations"),
    };
    change
        .fields
        .iter()
        .filter(|field| !field.is_last_applied())
        .map(|field| field.path.as_str())
        .filter(matters)
        .collect()
}

/// Names fields without their values, which may be secret.
fn summary(change: &Change, reason: &str) -> String {
    let verb = match change.action {
        Action::Created => "created",
        Action::Updated => "changed",
        Action::Deleted | Action::Removed => "deleted",
    };
    let paths = paths(change, reason);
    let fields =
        if paths.is_empty() { String::new() } else { format!(" ({})", words::list(paths)) };
    excerpt(&format!("{} {verb} {}{fields}", change.user, change.object))
}

fn undo(command: &Change, change: &Change, commands: &Commands) -> String {
    let mut undo = format!("coracle undo {}", change.id);
    // The undo of a whole installation would delete all that works, too.
    if change.action == Action::Created && !command.parts.is_empty() {
        undo += " --only";
    }
    let namespace = &change.object.namespace;
    if !namespace.is_empty() && parts(command).all(|part| part.object.namespace == *namespace) {
        undo += &format!(" -n {}", local::quote(namespace));
    }
    crate::problem::whole_command(&format!("{undo} {}", commands.choice))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::Kind;

    fn change(id: i64, action: &str, kind: &str, path: &str) -> Change {
        let change = json!({"id": id, "action": action, "kind": kind, "namespace": "a", "name": "b", "fields": [{"path": path}]});
        serde_json::from_value(change).unwrap()
    }

    #[test]
    fn only_a_creation_gives_way_to_an_earlier_obstacle() {
        let commands = Commands { kubectl: String::new(), choice: String::new() };
        for (action, kind, path, message, expected) in [
            ("updated", "Node", "spec.taints", "untolerated taint(s)", 1),
            ("updated", "Node", "spec.taints", "Insufficient cpu", 2),
            ("updated", "Role", "rules", "the rule in role a/b needs", 1),
            ("updated", "Role", "rules", "the rule in role a/bc needs", 2),
            ("deleted", "PersistentVolumeClaim", "", "the claimRef of a deleted claim", 1),
            ("deleted", "PersistentVolumeClaim", "", "no such class", 2),
        ] {
            let problem =
                Problem::about(Reference::new(Kind::Pod, "a", "b"), "Failed", message, "");
            let finding =
                Finding::from(problem).suspecting_kinds(&["Node", "Role", "PersistentVolumeClaim"]);
            let after = |newest: &str| {
                let history = [change(2, newest, "Pod", "spec"), change(1, action, kind, path)];
                guess(&finding, &history, &commands).unwrap().change
            };
            assert_eq!(after("created"), expected, "{message}");
            assert_eq!(after("updated"), 2, "{message}");
        }
    }
}
