//! Estimates of calls for which Kubernetes has its own, and of those of the list and set extensions.

use super::super::{CHARACTER, CHECK, LIST, PATTERN, Range, of_selector};
use super::calls::Estimate;
use super::{Estimator, Place};
use crate::syntax::tree::{Call, Expr, Id, Literal};
use crate::types::{Library, Type};

/// Length of the patterns of formats.
const FORMAT_PATTERN: f64 = 128.0;

/// Length of the name of a format.
const FORMAT_NAME: u64 = 64;

impl<'a> Estimator<'a> {
    /// A literal number among the arguments.
    fn number(&self, id: Id, otherwise: u64) -> u64 {
        match self.checked.tree.expr(id) {
            Expr::Literal(Literal::Int(number)) => u64::try_from(*number).unwrap_or(0),
            _ => otherwise,
        }
    }

    /// cel-go's libraries of lists and sets.
    pub(super) fn list_extension(&mut self, call: &Call, overload: &str) -> Option<Estimate> {
        let base = Range::exactly(1 + LIST);
        let made =
            |size: Range, factor: f64| Some(Estimate::sized(size.scaled(factor).plus(base), size));
        let args = &call.args;
        match overload {
            "list_slice" => {
                let size = self.size_or_unknown(call.target?);
                let (start, end) = (self.number(args[0], 0), self.number(args[1], size.max));
                made(Range::exactly(end.wrapping_sub(start)), 1.0)
            }
            "lists_range" => made(Range::exactly(self.number(args[0], u64::MAX)), 1.0),
            "list_reverse" => made(self.size_or_unknown(call.target?), 1.0),
            "list_flatten" => made(self.size_or_unknown(call.target?), 1.0),
            "list_flatten_int" => {
                let depth = self.number(args[0], u64::MAX);
                made(self.size_or_unknown(call.target?), depth as f64)
            }
            "list_distinct" => {
                let size = self.size_or_unknown(call.target?);
                made(size.times(size), 2.0)
            }
            overload
                if overload.ends_with("_sort") || overload.ends_with("_sortByAssociatedKeys") =>
            {
                let list = args.first().copied().or(call.target)?;
                let size = self.size_or_unknown(list);
                let texts =
                    overload.starts_with("list_string") || overload.starts_with("list_bytes");
                made(size.times(size), if texts { 2.0 + CHARACTER } else { 2.0 })
            }
            "list_sets_contains_list"
            | "list_sets_intersects_list"
            | "list_sets_equivalent_list" => {
                let pairs = self.size_or_unknown(args[0]).times(self.size_or_unknown(args[1]));
                let factor = if overload == "list_sets_equivalent_list" { 2.0 } else { 1.0 };
                Some(Estimate::new(pairs.scaled(factor).plus(Range::exactly(1))))
            }
            _ => None,
        }
    }

    /// The size and type of a list's items. Of a map, upstream takes the keys.
    fn items(&mut self, list: Id) -> Option<(Range, &'a Type)> {
        let kind = match self.kind(list) {
            Type::List(item) | Type::Optional(item) | Type::Type(item) => item.as_ref(),
            Type::Map(key, _) => key.as_ref(),
            _ => return None,
        };
        let size = match self.place(list) {
            Place::Computed(_) => None,
            place => place.items().size(),
        };
        Some((size.unwrap_or(Range::UNKNOWN), kind))
    }

    /// Functions for which Kubernetes has estimates of its own.
    pub(super) fn kubernetes(&mut self, call: &Call, overload: &str) -> Option<Estimate> {
        let one = Estimate::new(Range::exactly(1));
        let args = &call.args;
        match call.function.as_ref() {
            "check" => Some(Estimate::new(Range::exactly(CHECK))),
            "fieldSelector" | "labelSelector" => {
                Some(Estimate::new(of_selector(self.size_or_unknown(args[0]))))
            }
            "isSorted" | "sum" | "max" | "min" | "indexOf" | "lastIndexOf" | "includes" => {
                let target = call.target?;
                let size = self.size_or_unknown(target);
                Some(Estimate::new(match self.items(target) {
                    Some((item, Type::String | Type::Bytes)) => {
                        size.times(Range::exactly(1).plus(item.scaled(CHARACTER)))
                    }
                    Some(_) => size,
                    None if call.function == "includes" => size,
                    None => size.scaled(CHARACTER),
                }))
            }
            "url" | "jsonpatch.escapeKey" => {
                let size = self.size_or_unknown(args[0]);
                Some(Estimate::sized(size.scaled(CHARACTER), size))
            }
            "lowerAscii" | "upperAscii" | "substring" | "trim" => {
                let size = self.size_or_unknown(call.target?);
                Some(Estimate::sized(size.scaled(CHARACTER), size))
            }
            "replace" => {
                let size = self.size_or_unknown(call.target?);
                let (old, new) = (self.size_or_unknown(args[0]), self.size_or_unknown(args[1]));
                Some(Estimate::sized(size.scaled(2.0 * CHARACTER), replaced(size, old, new)))
            }
            "split" => {
                let size = self.size_or_unknown(call.target?);
                let most = match args.get(1).map(|limit| self.checked.tree.expr(*limit)) {
                    Some(Expr::Literal(Literal::Int(limit))) => *limit as u64,
                    _ => size.max,
                };
                Some(Estimate::sized(size.scaled(2.0 * CHARACTER), Range::up_to(most)))
            }
            "join" => {
                let list = self.size_or_unknown(call.target?);
                let items = self.items(call.target?).map(|(size, _)| list.times(size));
                let mut size = items.unwrap_or_default();
                if let Some(separator) = args.first() {
                    let gaps =
                        Range { min: list.min.saturating_sub(1), max: list.max.saturating_sub(1) };
                    size = size.plus(self.size_or_unknown(*separator).times(gaps));
                }
                Some(Estimate::sized(size.scaled(CHARACTER), size))
            }
            "find" | "findAll" => {
                let size = self.size_or_unknown(call.target?);
                let pattern = self.size_or_unknown(args[0]).scaled(PATTERN);
                let text = size.plus(Range::exactly(1)).scaled(CHARACTER);
                Some(Estimate::sized(text.times(pattern), Range::up_to(size.max)))
            }
            "ip" if overload == "cidr_ip" => Some(one),
            "cidr" | "isIP" | "isCIDR" | "ip" | "quantity" | "isQuantity" | "semver"
            | "isSemver" => Some(Estimate::new(self.size_or_unknown(args[0]).scaled(CHARACTER))),
            "ip.isCanonical" => {
                Some(Estimate::new(self.size_or_unknown(args[0]).scaled(2.0 * CHARACTER)))
            }
            "containsIP" | "containsCIDR" => {
                let bytes = Range { min: 4, max: 16 };
                let mut cost = bytes.plus(bytes).scaled(CHARACTER);
                if call.function == "containsCIDR" {
                    cost = cost.plus(bytes.scaled(CHARACTER)).plus(Range::exactly(1));
                }
                if overload.ends_with("_string") {
                    cost = cost.plus(self.size_or_unknown(args[0]).scaled(CHARACTER));
                }
                Some(Estimate::new(cost))
            }
            "validate" => {
                let text = self.size_or_unknown(args[0]).scaled(CHARACTER);
                Some(Estimate::new(text.scaled(FORMAT_PATTERN * PATTERN)))
            }
            "masked"
            | "prefixLength"
            | "family"
            | "isUnspecified"
            | "isLoopback"
            | "isLinkLocalMulticast"
            | "isLinkLocalUnicast"
            | "isGlobalUnicast"
            | "format.named"
            | "sign"
            | "asInteger"
            | "isInteger"
            | "asApproximateFloat"
            | "isGreaterThan"
            | "isLessThan"
            | "compareTo"
            | "add"
            | "sub"
            | "major"
            | "minor"
            | "patch"
            | "getScheme"
            | "getHostname"
            | "getHost"
            | "getPort"
            | "getEscapedPath"
            | "getQuery" => Some(one),
            "_==_" if self.kind(args[0]) == self.kind(args[1]) => match self.kind(args[0]) {
                Type::Library(Library::Format) => {
                    Some(Estimate::new(Range { min: 1, max: FORMAT_NAME }.scaled(CHARACTER)))
                }
                Type::Library(Library::Url) => {
                    let max = self.size(args[1]).map_or(1, |size| size.max);
                    Some(Estimate::new(Range { min: 1, max }.scaled(CHARACTER)))
                }
                Type::Library(_) => Some(one),
                _ => None,
            },
            _ => None,
        }
    }
}

/// The size of a text in which one part takes the place of another.
fn replaced(size: Range, old: Range, new: Range) -> Range {
    let (mut count, mut kept) = (Range::default(), Range::default());
    let times = |size: u64, part: u64| (size as f64 / part as f64).ceil() as u64;
    if old.min == 0 {
        // An empty part is between all characters.
        count.max = size.max.saturating_add(1);
        kept.max = size.max;
    } else if new.max <= old.min {
        kept.max = size.max;
    } else {
        count.max = times(size.max, old.min);
    }
    if old.max == 0 {
        count.min = size.min.saturating_add(1);
        kept.min = size.min;
    } else if old.max <= new.min {
        kept.min = size.min;
    } else {
        count.min = times(size.min, old.max);
    }
    count.times(new).plus(kept)
}
