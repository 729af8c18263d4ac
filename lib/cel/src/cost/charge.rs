//! Run-time costs of calls.

use super::{CHARACTER, CHECK, LIST, PATTERN, Range, of_selector};
use crate::value::Value;

/// The cost of a function, in terms of its arguments and result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Charge {
    Free,
    One,
    /// A check of access.
    Check,
    /// A selector, the second argument.
    Selector,
    /// A walk through all that the first argument holds.
    Walk,
    /// Characters of the first argument, read so many times.
    Read(u8),
    /// Characters of the result, read twice.
    Join,
    /// Characters of the first argument if it is of the other type than the result.
    Convert,
    Add,
    Compare,
    In,
    Contains,
    Regex,
    ContainsAddress,
    ContainsBlock,
    Validate,
    /// Items of the result.
    Copy,
    Flatten,
    /// Each item with each other one of the argument at this position.
    Sort(usize),
    /// Each item of one list with each of the other, so many times.
    Sets(u64),
}

impl Charge {
    pub fn of(function: &str) -> Self {
        match function {
            "check" => Charge::Check,
            "fieldSelector" | "labelSelector" => Charge::Selector,
            "isSorted" | "sum" | "max" | "min" | "indexOf" | "lastIndexOf" | "includes" => {
                Charge::Walk
            }
            "url"
            | "lowerAscii"
            | "upperAscii"
            | "substring"
            | "trim"
            | "jsonpatch.escapeKey"
            | "cidr"
            | "isIP"
            | "isCIDR"
            | "quantity"
            | "isQuantity"
            | "semver"
            | "isSemver"
            | "startsWith"
            | "endsWith"
            | "strings.quote"
            | "format" => Charge::Read(1),
            "replace" | "split" | "ip.isCanonical" => Charge::Read(2),
            "join" => Charge::Join,
            "string" | "bytes" | "ip" => Charge::Convert,
            "_+_" => Charge::Add,
            "_<_" | "_<=_" | "_>_" | "_>=_" => Charge::Compare,
            "@in" => Charge::In,
            "contains" => Charge::Contains,
            "matches" | "find" | "findAll" => Charge::Regex,
            "containsIP" => Charge::ContainsAddress,
            "containsCIDR" => Charge::ContainsBlock,
            "validate" => Charge::Validate,
            "slice" | "reverse" | "lists.range" => Charge::Copy,
            "flatten" => Charge::Flatten,
            "sort" | "distinct" => Charge::Sort(0),
            "@sortByAssociatedKeys" => Charge::Sort(1),
            "sets.contains" | "sets.intersects" => Charge::Sets(1),
            "sets.equivalent" => Charge::Sets(2),
            _ => Charge::One,
        }
    }

    pub fn cost(self, args: &[Value], result: &Value) -> u64 {
        let size = |index: usize| args.get(index).map_or(0, Value::size);
        match self {
            Charge::Free => 0,
            Charge::One => 1,
            Charge::Check => CHECK,
            Charge::Selector => of_selector(Range::exactly(size(1))).max,
            Charge::Walk => args.first().map_or(0, walk),
            Charge::Read(times) => read(size(0), f64::from(times)),
            Charge::Join => read(result.size(), 2.0),
            Charge::Convert => match (&args[0], result) {
                (Value::String(_), Value::String(_)) | (Value::Bytes(_), Value::Bytes(_)) => 1,
                (Value::String(_) | Value::Bytes(_), _) => read(size(0), 1.0),
                _ => 1,
            },
            Charge::Add => match &args[0] {
                Value::String(_) | Value::Bytes(_) => read(size(0) + size(1), 1.0),
                _ => 1,
            },
            Charge::Compare => match &args[0] {
                Value::String(_) | Value::Bytes(_) => read(size(0).min(size(1)), 1.0),
                _ => 1,
            },
            Charge::In => match &args[1] {
                Value::List(list) => list.len() as u64,
                _ => 1,
            },
            Charge::Contains => read(size(0), 1.0).saturating_mul(read(size(1), 1.0)),
            Charge::Regex => of_regex(args),
            Charge::ContainsAddress => read(2 * size(0), 1.0) + text(&args[1]),
            Charge::ContainsBlock => {
                read(2 * size(0), 1.0) + read(size(0), 1.0) + 1 + text(&args[1])
            }
            Charge::Validate => match &args[0] {
                Value::Format(format) => with_pattern(size(1), format.pattern),
                _ => 1,
            },
            Charge::Copy => result.size() + 1 + LIST,
            Charge::Flatten => {
                let depth = match args.get(1) {
                    Some(Value::Int(depth)) => u64::try_from(*depth).unwrap_or(0),
                    _ => 1,
                };
                size(0).saturating_mul(depth).saturating_add(1 + LIST)
            }
            Charge::Sort(index) => {
                let texts = match args.get(index) {
                    Some(Value::List(list)) => {
                        matches!(list.get(0), Some(Ok(Value::String(_) | Value::Bytes(_))))
                    }
                    _ => false,
                };
                let factor = if texts { 2.0 + CHARACTER } else { 2.0 };
                let pairs = size(index).saturating_mul(size(index)) as f64;
                ((pairs * factor) as u64).saturating_add(1 + LIST)
            }
            Charge::Sets(times) => {
                size(0).saturating_mul(size(1)).saturating_mul(times).saturating_add(1)
            }
        }
    }
}

fn read(size: u64, times: f64) -> u64 {
    (size as f64 * times * CHARACTER).ceil() as u64
}

/// Reading an address or block that is given as text.
fn text(value: &Value) -> u64 {
    match value {
        Value::String(_) => read(value.size(), 1.0),
        _ => 0,
    }
}

fn with_pattern(size: u64, pattern: u64) -> u64 {
    read(size + 1, 1.0).saturating_mul((pattern as f64 * PATTERN).ceil() as u64)
}

/// The cost of applying the pattern that is the second argument to the text that is the first.
pub fn of_regex(args: &[Value]) -> u64 {
    with_pattern(args[0].size(), args[1].size())
}

pub fn of_equality(left: &Value, right: &Value) -> u64 {
    match left {
        Value::Ip(_) | Value::Cidr(_) => 1,
        _ => read(left.size().min(right.size()), 1.0),
    }
}

fn walk(value: &Value) -> u64 {
    match value {
        Value::String(text) => (text.len() as f64 * CHARACTER) as u64,
        Value::Bytes(bytes) => (bytes.len() as f64 * CHARACTER) as u64,
        Value::List(list) => list.iter().map(|item| item.map_or(1, |item| walk(&item))).sum(),
        Value::Map(map) => map
            .keys()
            .into_iter()
            .map(|key| {
                let value = map.get(&key).and_then(Result::ok).map_or(1, |value| walk(&value));
                walk(&key.into_value()) + value
            })
            .sum(),
        _ => 1,
    }
}
