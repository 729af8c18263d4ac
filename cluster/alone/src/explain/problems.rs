//! The part of the cluster's diagnosis that bears on a pod or a URL.

use diagnosis::fields::{elements, text};
use diagnosis::read::{METADATA_LIST, Source};
use diagnosis::{Kind, Problem, Rank, Reference, State, Unchecked, diagnose, read};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::Access;

const MAX_PROBLEMS: usize = 20;
/// A pod, its Job and that one's CronJob are the longest chain of built-in owners.
const MAX_CHAIN: usize = 3;

pub struct Relevant {
    problems: Vec<Problem>,
    pub unchecked: Vec<Unchecked>,
    /// True if the user may not read all namespaces.
    pub is_confined: bool,
}

impl Relevant {
    /// The problems of the objects and their owners, and those of the cluster below them. `home` is the namespace for
    /// a user who may not read all.
    pub fn read(
        access: &Access,
        home: &str,
        objects: impl FnOnce(&State) -> Vec<Reference>,
    ) -> Self {
        let now = Timestamp::now();
        let outcome = access.api().and_then(|api| Ok(read::state(&api, scope(&api, home)?, now)?));
        let state = match outcome {
            Ok(state) => state,
            Err(error) => {
                let unchecked =
                    vec![Unchecked::new("the cluster's problems", &format!("{error:#}"))];
                return Self { problems: Vec::new(), unchecked, is_confined: false };
            }
        };
        let mut concerned = Vec::new();
        for object in objects(&state) {
            concerned.extend(
                std::iter::successors(Some(object), |object| owner(&state, object)).take(MAX_CHAIN),
            );
        }
        let mut found = diagnose(&state, &access.commands, now);
        found.problems.retain(|problem| {
            problem.rank == Rank::Cluster || concerned.iter().any(|object| problem.concerns(object))
        });
        Self {
            problems: found.problems,
            unchecked: found.unchecked,
            is_confined: state.namespace.is_some(),
        }
    }

    pub fn added_to(&self, mut answer: Value) -> Value {
        answer["problems"] = json!(self.problems);
        answer["unchecked"] = json!(self.unchecked);
        answer
    }

    pub fn print(&self) {
        if !self.problems.is_empty() {
            println!("\nProblems:");
        }
        self.problems
            .iter()
            .take(MAX_PROBLEMS)
            .flat_map(Problem::lines)
            .for_each(|line| println!("{line}"));
        if self.problems.len() > MAX_PROBLEMS {
            println!("… and {} more; see -o json", self.problems.len() - MAX_PROBLEMS);
        }
        self.unchecked.iter().for_each(|one| eprintln!("note: not checked: {one}"));
    }
}

/// The only namespace to read, if the user may not list all pods.
fn scope<'a>(source: &dyn Source, home: &'a str) -> Result<Option<&'a str>, read::Error> {
    match source.fetch("/api/v1/pods?limit=1", METADATA_LIST) {
        Ok(_) => Ok(None),
        Err(error) if error.code() == Some(403) => Ok(Some(home)),
        Err(error) => Err(error),
    }
}

fn owner(state: &State, object: &Reference) -> Option<Reference> {
    let owner = elements(&state.find(object)?["metadata"]["ownerReferences"]).first()?;
    Some(Reference::new(
        Kind::from_name(text(owner, "/kind"))?,
        &object.namespace,
        text(owner, "/name"),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Answers(u16);

    impl Source for Answers {
        fn fetch(&self, _: &str, _: &str) -> Result<String, read::Error> {
            match self.0 {
                200 => Ok(String::new()),
                code => Err(read::Error::Refused { code, message: String::new() }),
            }
        }
    }

    #[test]
    fn only_a_lack_of_rights_narrows_the_scope() {
        for (code, expected) in [(200, Some(None)), (403, Some(Some("shop"))), (401, None)] {
            assert_eq!(scope(&Answers(code), "shop").ok(), expected, "{code}");
        }
    }
}
