//! Estimates of calls: those of cel-go, where Kubernetes has none of its own.

use super::super::{CHARACTER, PATTERN, Range};
use super::{Entries, Estimator};
use crate::check::Reference;
use crate::syntax::tree::{Call, Id};

/// The cost of a call without its arguments, and the size of its result.
pub struct Estimate {
    cost: Range,
    size: Option<Range>,
    /// The arguments count already.
    whole: bool,
}

impl Estimate {
    pub fn new(cost: Range) -> Self {
        Self { cost, size: None, whole: false }
    }

    pub fn sized(cost: Range, size: Range) -> Self {
        Self { size: Some(size), ..Self::new(cost) }
    }
}

impl<'a> Estimator<'a> {
    pub(super) fn call(&mut self, id: Id, call: &'a Call) -> Range {
        let costs: Vec<Range> = call.args.iter().map(|arg| self.cost(*arg)).collect();
        if call.function == "dyn" {
            let arg = call.args[0];
            self.sizes[id as usize] = self.size(arg);
            self.entries[id as usize] = self.entries(arg);
            return costs[0].plus(Range::exactly(1));
        }
        let Reference::Call(overloads) = self.checked.reference(id) else {
            return Range::default();
        };
        let target = call.target.map(|target| self.cost(target)).unwrap_or_default();
        let sum = costs.iter().fold(Range::default(), |sum, cost| sum.plus(*cost));
        let mut total: Option<Range> = None;
        let mut size: Option<Range> = None;
        for overload in overloads {
            let estimate = self.overload(id, call, overload.id, &costs);
            let cost = if estimate.whole { estimate.cost } else { estimate.cost.plus(sum) };
            total = Some(total.map_or(cost, |total| total.or(cost)));
            if let Some(result) = estimate.size {
                size = Some(size.map_or(result, |size| size.or(result)));
            }
            if matches!(overload.id, "index_list" | "index_map") {
                size = self.entries(call.args[0]).map(|entries| entries.values);
                self.places[id as usize] = self.place(call.args[0]).items();
            }
            size = size.or_else(|| self.size(id));
        }
        self.sizes[id as usize] = size.or(self.sizes[id as usize]);
        target.plus(total.unwrap_or_default())
    }

    fn overload(&mut self, id: Id, call: &'a Call, overload: &str, costs: &[Range]) -> Estimate {
        let known = self.list_extension(call, overload);
        let known = known.or_else(|| self.kubernetes(call, overload));
        known.unwrap_or_else(|| self.standard(id, call, overload, costs))
    }

    /// cel-go's own estimates.
    fn standard(&mut self, id: Id, call: &Call, overload: &str, costs: &[Range]) -> Estimate {
        let args = &call.args;
        let mut size = |index: usize| self.size_or_unknown(args[index]);
        match overload {
            "string_format" => {
                let target = call.target.map_or(Range::UNKNOWN, |id| self.size_or_unknown(id));
                Estimate::new(target.scaled(CHARACTER))
            }
            "string_to_bytes" => {
                let text = size(0);
                let result = Range { min: text.min, max: text.max.wrapping_mul(4) };
                Estimate::sized(text.scaled(CHARACTER), result)
            }
            "bytes_to_string" => {
                let bytes = size(0);
                let result = Range { min: bytes.min / 4, max: bytes.max };
                Estimate::sized(bytes.scaled(CHARACTER), result)
            }
            "strings_quote" => {
                let text = size(0);
                let max = text.max.wrapping_mul(2).wrapping_add(2);
                let result = Range { min: text.min.wrapping_add(2), max };
                Estimate::sized(text.scaled(CHARACTER), result)
            }
            "starts_with_string" | "ends_with_string" => Estimate::new(size(0).scaled(CHARACTER)),
            "in_list" => Estimate::new(size(1).scaled(1.0)),
            "matches_string" => {
                let pattern = size(0).scaled(PATTERN);
                let target = call.target.map_or(Range::UNKNOWN, |id| self.size_or_unknown(id));
                let text = target.plus(Range::exactly(1)).scaled(CHARACTER);
                Estimate::new(text.times(pattern))
            }
            "contains_string" => {
                let part = size(0).scaled(CHARACTER);
                let target = call.target.map_or(Range::UNKNOWN, |id| self.size_or_unknown(id));
                Estimate::new(target.scaled(CHARACTER).times(part))
            }
            "logical_or" | "logical_and" => {
                // One term may decide.
                let all = costs.iter().fold(Range::default(), |sum, cost| sum.plus(*cost));
                let cost = Range { min: costs[0].min, max: all.max };
                Estimate { whole: true, ..Estimate::new(cost) }
            }
            "conditional" => {
                let result = size(1).or(size(2));
                let entries = both(self.entries(args[1]), self.entries(args[2]));
                self.entries[id as usize] = entries.or(self.entries[id as usize]);
                let cost = costs[0].plus(costs[1].or(costs[2]));
                Estimate { whole: true, ..Estimate::sized(cost, result) }
            }
            "add_string" | "add_bytes" | "add_list" => {
                let result = size(0).plus(size(1));
                let entries = both(self.entries(args[0]), self.entries(args[1]));
                self.entries[id as usize] = entries.or(self.entries[id as usize]);
                let cost = match overload {
                    "add_list" => Range::exactly(1),
                    _ => result.scaled(CHARACTER),
                };
                Estimate::sized(cost, result)
            }
            "compare_string" | "compare_bytes" | "equals" | "not_equals" => {
                let max = size(0).max.min(size(1).max);
                Estimate::new(Range { min: u64::from(max > 0), max }.scaled(CHARACTER))
            }
            _ => Estimate::new(Range::exactly(1)),
        }
    }
}

fn both(a: Option<Entries>, b: Option<Entries>) -> Option<Entries> {
    let (a, b) = (a?, b?);
    Some(Entries { is_list: a.is_list, keys: a.keys.or(b.keys), values: a.values.or(b.values) })
}
