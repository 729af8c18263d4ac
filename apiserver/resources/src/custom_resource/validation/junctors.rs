//! Alternatives and combinations: `anyOf`, `oneOf`, `allOf`, `not`.

use serde_json::Value;

use super::old::Old;
use super::result::Outcome;
use super::value::Validator;
use crate::custom_resource::schema::{Limits, Schema};

impl Validator<'_> {
    pub(super) fn check_junctors(
        &mut self,
        limits: &Limits,
        value: &Value,
        old: Old<'_>,
    ) -> Outcome {
        let mut outcome = Outcome { matches: 1, ..Outcome::default() };
        let name = format!("\"{}\"", self.path.as_str());
        if !limits.any_of.is_empty() {
            let mut failed = Vec::new();
            for schema in &limits.any_of {
                let alternative = self.check_part(schema, value, old);
                if alternative.is_valid() {
                    failed.clear();
                    break;
                }
                failed.push(alternative);
            }
            if !failed.is_empty() {
                let text = format!("{name} must validate at least one schema (anyOf)");
                outcome.add(self.unplaced(text));
                outcome.merge(closest(failed));
            }
        }
        if !limits.one_of.is_empty() {
            let alternatives = self.check_each(&limits.one_of, value, old);
            let valid = alternatives.iter().filter(|alternative| alternative.is_valid()).count();
            if valid != 1 {
                let found = match valid {
                    0 => "Found none valid".to_owned(),
                    valid => format!("Found {valid} valid alternatives"),
                };
                let text = format!("{name} must validate one and only one schema (oneOf). {found}");
                outcome.add(self.unplaced(text));
            }
            if valid == 0 {
                outcome.merge(closest(alternatives));
            }
        }
        if !limits.all_of.is_empty() {
            let parts = self.check_each(&limits.all_of, value, old);
            let valid = parts.iter().filter(|part| part.is_valid()).count();
            let is_valid = valid == parts.len();
            parts.into_iter().for_each(|part| outcome.merge(part));
            if !is_valid {
                let none = if valid == 0 { ". None validated" } else { "" };
                let text = format!("{name} must validate all the schemas (allOf){none}");
                outcome.add(self.unplaced(text));
            }
        }
        if let Some(not) = &limits.not
            && self.check_part(not, value, old).is_valid()
        {
            outcome.add(self.unplaced(format!("{name} must not validate the schema (not)")));
        }
        outcome
    }

    fn check_each(&mut self, schemas: &[Schema], value: &Value, old: Old<'_>) -> Vec<Outcome> {
        schemas.iter().map(|schema| self.check_part(schema, value, old)).collect()
    }
}

/// The failed alternative with the most checks that held; of equal ones the first.
fn closest(alternatives: Vec<Outcome>) -> Outcome {
    let better =
        |best: Outcome, next: Outcome| if next.matches > best.matches { next } else { best };
    alternatives.into_iter().reduce(better).unwrap_or_default()
}
