//! Semantic versions: `semver('1.2.3').isLessThan(semver('1.10.0'))`.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use super::{Function, function};
use crate::failure::Failure;
use crate::value::{Outcome, Value};

pub(crate) const FUNCTIONS: &[Function] = &[
    function(
        "semver",
        &["string_to_semver (string) Semver", "string_bool_to_semver (string, bool) Semver"],
        semver,
    ),
    function(
        "isSemver",
        &["is_semver_string (string) bool", "is_semver_string_bool (string, bool) bool"],
        is_semver,
    ),
    function("isGreaterThan", &["semver_is_greater_than Semver.(Semver) bool"], |args| {
        Ok(Value::Bool(order(args)?.is_gt()))
    }),
    function("isLessThan", &["semver_is_less_than Semver.(Semver) bool"], |args| {
        Ok(Value::Bool(order(args)?.is_lt()))
    }),
    function("compareTo", &["semver_compare_to Semver.(Semver) int"], |args| {
        Ok(Value::Int(order(args)? as i64))
    }),
    function("major", &["semver_major Semver.() int"], |args| number_at(args, 0)),
    function("minor", &["semver_minor Semver.() int"], |args| number_at(args, 1)),
    function("patch", &["semver_patch Semver.() int"], |args| number_at(args, 2)),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Semver {
    numbers: [u64; 3],
    /// Parts of what stands behind `-`.
    pre: Vec<Part>,
    /// Build metadata, after `+`; no part of the order.
    build: String,
}

/// Numbers are before words.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Number(u64),
    Word(String),
}

impl Semver {
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        if text.is_empty() {
            return Err("Version string empty");
        }
        let mut parts = text.splitn(3, '.');
        let (Some(major), Some(minor), Some(rest)) = (parts.next(), parts.next(), parts.next())
        else {
            return Err("No Major.Minor.Patch elements found");
        };
        let (rest, build) = match rest.split_once('+') {
            Some((rest, build)) => (rest, Some(build)),
            None => (rest, None),
        };
        let (patch, pre) = match rest.split_once('-') {
            Some((patch, pre)) => (patch, Some(pre)),
            None => (rest, None),
        };
        let pre = pre.map_or(Ok(Vec::new()), |pre| pre.split('.').map(part).collect())?;
        let build_parts = build.into_iter().flat_map(|build| build.split('.'));
        for part in build_parts {
            if !is_word(part) {
                return Err("Invalid character(s) found in build meta data");
            }
        }
        let numbers = [number(major)?, number(minor)?, number(patch)?];
        Ok(Self { numbers, pre, build: build.unwrap_or_default().to_owned() })
    }

    /// The same without a leading `v`, without leading zeros, and with the numbers that are missing.
    fn parse_tolerant(text: &str) -> Result<Self, &'static str> {
        let text = text.strip_prefix('v').unwrap_or(text);
        let mut parts: Vec<String> = text.splitn(3, '.').map(without_zeros).collect();
        if parts.len() < 3 && parts.last().is_some_and(|last| last.contains(['+', '-'])) {
            return Err("short version cannot contain PreRelease/Build meta data");
        }
        parts.resize(3, "0".to_owned());
        Self::parse(&parts.join("."))
    }

    pub fn order(&self, other: &Self) -> Ordering {
        let pre = match (self.pre.is_empty(), other.pre.is_empty()) {
            (true, false) => Ordering::Greater,
            (false, true) => Ordering::Less,
            _ => self.pre.cmp(&other.pre),
        };
        self.numbers.cmp(&other.numbers).then(pre)
    }
}

fn without_zeros(part: &str) -> String {
    let rest = part.trim_start_matches('0');
    match rest.starts_with(|first: char| first.is_ascii_digit()) {
        true => rest.to_owned(),
        false if part.len() > 1 => format!("0{rest}"),
        false => part.to_owned(),
    }
}

fn number(text: &str) -> Result<u64, &'static str> {
    if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err("Invalid character(s) found in version number");
    }
    if text.len() > 1 && text.starts_with('0') {
        return Err("Version number must not contain leading zeroes");
    }
    text.parse().map_err(|_| "Version number is too large")
}

fn is_word(part: &str) -> bool {
    !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

fn part(text: &str) -> Result<Part, &'static str> {
    if !is_word(text) {
        return Err("Invalid character(s) found in prerelease");
    }
    match text.bytes().all(|byte| byte.is_ascii_digit()) {
        true => number(text).map(Part::Number),
        false => Ok(Part::Word(text.to_owned())),
    }
}

impl fmt::Display for Semver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.numbers;
        write!(f, "{major}.{minor}.{patch}")?;
        for (index, part) in self.pre.iter().enumerate() {
            f.write_str(if index == 0 { "-" } else { "." })?;
            match part {
                Part::Number(number) => write!(f, "{number}")?,
                Part::Word(word) => f.write_str(word)?,
            }
        }
        if self.build.is_empty() { Ok(()) } else { write!(f, "+{}", self.build) }
    }
}

fn parse(args: &[Value]) -> Result<Result<Semver, &'static str>, Failure> {
    match args {
        [Value::String(text)] | [Value::String(text), Value::Bool(false)] => {
            Ok(Semver::parse(text))
        }
        [Value::String(text), Value::Bool(true)] => Ok(Semver::parse_tolerant(text)),
        _ => Err(Failure::NoOverload),
    }
}

fn semver<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    parse(args)?.map(|version| Value::Semver(Arc::new(version))).map_err(Failure::new)
}

fn is_semver<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    Ok(Value::Bool(parse(args)?.is_ok()))
}

fn order(args: &[Value]) -> Result<Ordering, Failure> {
    match args {
        [Value::Semver(a), Value::Semver(b)] => Ok(a.order(b)),
        _ => Err(Failure::NoOverload),
    }
}

fn number_at<'a>(args: &[Value<'a>], index: usize) -> Outcome<'a> {
    match args {
        [Value::Semver(version)] => Ok(Value::Int(version.numbers[index] as i64)),
        _ => Err(Failure::NoOverload),
    }
}
