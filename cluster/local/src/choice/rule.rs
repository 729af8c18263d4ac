//! The rule for a command that names no cluster (`docs/design/settings.md`).

use std::fmt;

use anyhow::bail;

use super::local::LocalCluster;

/// Start of the line that tells the choice.
pub const ANNOUNCEMENT: &str = "using ";
const IS_CURRENT: &str = "is kubectl's current context";

/// The kind of a command, as far as the choice depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// It reads; a doubt is a warning.
    Use,
    /// It adds or changes something. A terminal is asked which of two running clusters is meant, and a script is warned.
    Change,
    /// It saves, restores or upgrades the cluster. As `Change`, but a script does not follow the context away from the cluster of
    /// `coracle up`: a scheduled backup would save another cluster from then on, with success.
    Save,
    /// It stops a running cluster, or removes something through its API; a doubt between running
    /// clusters is a refusal.
    Disrupt,
    /// It replaces or removes files, whether the cluster runs or not; a doubt is a refusal.
    Destroy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// A flag or an argument.
    CommandLine,
    /// The variable of that name.
    Variable(&'static str),
    /// The answer to a question.
    Answer,
    UpRuns,
    Context,
    Service,
    Default,
}

impl Reason {
    /// True if the user has named the cluster.
    pub fn is_explicit(self) -> bool {
        matches!(self, Self::CommandLine | Self::Variable(_))
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CommandLine => f.write_str("named on the command line"),
            Self::Variable(name) => write!(f, "named by ${name}"),
            Self::Answer => f.write_str("your answer"),
            Self::UpRuns => f.write_str("the running cluster of `coracle up`"),
            Self::Context => f.write_str("kubectl's current context"),
            Self::Service => f.write_str("this host's service"),
            Self::Default => f.write_str("the default"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chosen {
    pub cluster: LocalCluster,
    pub reason: Reason,
    pub warning: Option<String>,
}

/// The line that tells the choice, and one for the warning.
impl fmt::Display for Chosen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{ANNOUNCEMENT}{} ({})", self.cluster, self.reason)?;
        self.warning.iter().try_for_each(|warning| write!(f, "\nwarning: {warning}"))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Absent,
    Stopped,
    Running,
}

pub(super) struct Facts {
    pub up: LocalCluster,
    pub state_of_up: State,
    /// The cluster of kubectl's current context.
    pub context: Option<LocalCluster>,
    pub is_context_running: bool,
    /// A running cluster other than that of `up`.
    pub running: Option<LocalCluster>,
    /// True if a person at a terminal can answer a question.
    pub can_ask: bool,
}

pub(super) enum Decision {
    Settled(Chosen),
    /// The user has to confirm the choice, or take the other cluster.
    Open {
        likely: Chosen,
        other: LocalCluster,
    },
}

pub(super) fn decide(facts: Facts, intent: Intent) -> anyhow::Result<Decision> {
    let Facts { up, state_of_up, context, is_context_running, running, can_ask } = facts;
    let (cluster, reason, rival) = match (state_of_up, context) {
        (State::Running, Some(context)) if context != up && is_context_running => {
            (context, Reason::Context, Some((up, "runs too")))
        }
        (State::Running, context) => {
            let rival = context.filter(|context| *context != up);
            (up, Reason::UpRuns, rival.map(|rival| (rival, IS_CURRENT)))
        }
        // Scripts stop the cluster of `up` and then restore or clean it, without naming it.
        (State::Stopped, Some(context)) if context != up && intent == Intent::Destroy => {
            (context, Reason::Context, Some((up, "is the default")))
        }
        (State::Stopped | State::Absent, Some(context)) => (context, Reason::Context, None),
        (State::Stopped | State::Absent, None) => {
            (up, Reason::Default, running.map(|rival| (rival, "runs")))
        }
    };
    let Some((rival, claim)) = rival else {
        return Ok(Decision::Settled(Chosen { cluster, reason, warning: None }));
    };
    if can_ask && state_of_up == State::Running && matches!(intent, Intent::Change | Intent::Save) {
        let likely = Chosen { cluster, reason, warning: None };
        return Ok(Decision::Open { likely, other: rival });
    }
    let is_at_risk = match intent {
        Intent::Use | Intent::Change => false,
        Intent::Save => reason == Reason::Context,
        Intent::Disrupt => state_of_up == State::Running,
        Intent::Destroy => state_of_up != State::Absent,
    };
    if is_at_risk {
        let (first, second) = (cluster.flag(), rival.flag());
        bail!(
            "it is not clear which cluster is meant: {cluster} is {reason}, and {rival} {claim}; \
             choose with {first} or {second}"
        );
    }
    Ok(Decision::Settled(Chosen { cluster, reason, warning: Some(warning(&rival, claim)) }))
}

/// The rule for a command that never follows the context.
pub(super) fn default(facts: Facts) -> Chosen {
    let rival = facts.context.filter(|context| *context != facts.up);
    let warning = rival.map(|rival| warning(&rival, IS_CURRENT));
    Chosen { cluster: facts.up, reason: Reason::Default, warning }
}

fn warning(rival: &LocalCluster, claim: &str) -> String {
    format!("{rival} {claim}; choose it with {}", rival.flag())
}

#[cfg(test)]
mod tests {
    use super::State::{Absent, Running, Stopped};
    use super::*;
    use crate::choice::local::unnamed;

    fn cluster(name: &str) -> LocalCluster {
        LocalCluster { name: Some(name.to_owned()), ..unnamed(format!("/{name}").into()) }
    }

    /// The outcomes of all intents. A context that ends with `!` is stopped.
    fn outcomes(
        state_of_up: State,
        context: Option<&str>,
        running: Option<&str>,
        can_ask: bool,
    ) -> String {
        let intents = [Intent::Use, Intent::Change, Intent::Save, Intent::Disrupt, Intent::Destroy];
        let outcomes = intents.map(|intent| {
            let facts = Facts {
                up: cluster("up"),
                state_of_up,
                context: context.map(|name| cluster(name.trim_end_matches('!'))),
                is_context_running: context.is_some_and(|name| !name.ends_with('!')),
                running: running.map(cluster),
                can_ask,
            };
            match decide(facts, intent) {
                Ok(Decision::Settled(Chosen { cluster, warning, .. })) => {
                    cluster.name.unwrap_or_default() + warning.map_or("", |_| "+warning")
                }
                Ok(Decision::Open { likely, .. }) => likely.cluster.name.unwrap_or_default() + "?",
                Err(error) => {
                    let error = error.to_string();
                    assert!(error.contains("--cluster up") && error.contains("--cluster dev"));
                    "refused".to_owned()
                }
            }
        });
        outcomes.join(" ")
    }

    #[test]
    fn a_doubt_is_a_warning_for_a_use_and_a_refusal_for_a_destruction() {
        let warned = ["up+warning"; 4].join(" ");
        // The state of `up`, the context, another running cluster; the outcomes in a script.
        for (state_of_up, context, running, expected) in [
            (Running, None, None, "up up up up up"),
            (Running, None, Some("dev"), "up up up up up"),
            (Running, Some("up"), Some("dev"), "up up up up up"),
            (Running, Some("dev"), Some("dev"), "dev+warning dev+warning refused refused refused"),
            (Running, Some("dev!"), None, "up+warning up+warning up+warning refused refused"),
            (Stopped, Some("dev"), Some("dev"), "dev dev dev dev refused"),
            (Stopped, Some("up!"), Some("dev"), "up up up up up"),
            (Stopped, None, Some("dev"), &format!("{warned} refused")),
            (Stopped, None, None, "up up up up up"),
            (Absent, Some("dev!"), Some("other"), "dev dev dev dev dev"),
            (Absent, None, Some("dev"), &format!("{warned} up+warning")),
            (Absent, None, None, "up up up up up"),
        ] {
            let found = outcomes(state_of_up, context, running, false);
            assert_eq!(found, expected, "{state_of_up:?} {context:?} {running:?}");
        }
    }

    #[test]
    fn a_terminal_is_asked_before_a_change_or_a_save() {
        for (context, expected) in [
            ("dev", "dev+warning dev? dev? refused refused"),
            ("dev!", "up+warning up? up? refused refused"),
            ("up", "up up up up up"),
        ] {
            assert_eq!(outcomes(Running, Some(context), Some("dev"), true), expected, "{context}");
        }
    }
}
