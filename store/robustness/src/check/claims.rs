//! Assignment of revisions to operations where that is certain, and detection of contradictory
//! answers.

use super::evidence::{Evidence, Seen};
use super::facts::Facts;
use super::model::contains;
use super::verdict::{Kind, Violation};
use crate::history::*;

impl Evidence<'_> {
    /// Finds the operation of each revision: the writer of a value seen at it, otherwise the one
    /// that was answered with it.
    pub(super) fn assign(&mut self, facts: &Facts<'_>) -> Vec<Violation> {
        let mut violations = Vec::new();
        for revision in 2..self.revisions.len() {
            let claims = std::mem::take(&mut self.revisions[revision].claims);
            let (here, elsewhere): (Vec<usize>, Vec<usize>) =
                claims.into_iter().partition(|claim| {
                    self.shown[*claim].is_none_or(|(shown, _)| shown == revision as i64)
                });
            violations
                .extend(elsewhere.iter().map(|claim| self.wrong_revision(facts, *claim, revision)));
            let seen = &self.revisions[revision];
            let writer = seen.puts.iter().find_map(|shown| shown.writer);
            let fits = |claim: &&usize| may_explain(facts.operations[**claim].request, seen);
            let maker = writer.or_else(|| here.iter().find(fits).copied());
            let rivals = here.into_iter().filter(|claim| Some(*claim) != maker);
            violations.extend(rivals.map(|claim| self.conflict(facts, claim, maker, revision)));
            self.fixed[revision] = maker;
        }
        violations
    }

    fn wrong_revision(&self, facts: &Facts<'_>, claim: usize, revision: usize) -> Violation {
        let operation = &facts.operations[claim];
        let (shown, line) = self.shown[claim].expect("shown elsewhere");
        let text = format!(
            "operation {} was answered with revision {revision}, but what it put shows at {shown}",
            operation.number
        );
        Violation::new(Kind::WrongRevision, operation.lines().chain([line]), text)
    }

    /// The violation of `claim`, whose revision belongs to another operation.
    fn conflict(
        &self,
        facts: &Facts<'_>,
        claim: usize,
        maker: Option<usize>,
        revision: usize,
    ) -> Violation {
        let operation = &facts.operations[claim];
        let other = match maker {
            Some(maker) => format!("operation {}", facts.operations[maker].number),
            None => "another".to_owned(),
        };
        let seen = &self.revisions[revision];
        let put = seen.puts.iter().map(|shown| shown.line);
        let shown = put.chain(seen.deletes.iter().map(|(_, line)| *line)).min();
        if shown.is_some() && !self.is_seen_elsewhere(claim) {
            let text = format!(
                "operation {} was acknowledged at revision {revision}, which {other} made, and \
                 shows nowhere",
                operation.number
            );
            return Violation::new(Kind::LostWrite, operation.lines().chain(shown), text);
        }
        let lines = maker.into_iter().flat_map(|maker| facts.operations[maker].lines());
        let text = format!(
            "operation {} and {other} were both acknowledged at revision {revision}",
            operation.number
        );
        Violation::new(Kind::RevisionClaimedTwice, operation.lines().chain(lines), text)
    }
}

/// True if `request` can explain the observed deletions.
fn may_explain(request: &Request, seen: &Seen<'_>) -> bool {
    seen.deletes.iter().all(|(key, _)| match request {
        Request::Delete(delete) => deletes(delete, key),
        other => other.ops().any(|op| matches!(op, Op::Delete(delete) if deletes(delete, key))),
    })
}

fn deletes(delete: &Delete, key: &str) -> bool {
    contains(&delete.key, delete.end.as_deref(), key)
}
