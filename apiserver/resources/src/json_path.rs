//! JSONPath as kubectl has it, for printer columns and selectable fields:
//! `.status.conditions[?(@.type=="Ready")].status`.

use std::cmp::Ordering;

use serde_json::Value;

/// Maximum length of a path; it also limits how deep filters nest. A table omits the printer column of a longer one,
/// and all columns after it.
const MAX_LENGTH: usize = 4096;

/// Maximum number of values after each step: `..` several times would multiply them.
const MAX_FOUND: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JsonPathError {
    #[error("unexpected {found:?} at position {at} of the path")]
    Unexpected { found: String, at: usize },
    #[error("a bracket is never closed")]
    Unclosed,
    #[error("the path has more than {MAX_LENGTH} bytes")]
    TooLong,
}

/// A parsed path.
#[derive(Clone, Debug, PartialEq)]
pub struct JsonPath(Vec<Step>);

#[derive(Clone, Debug, PartialEq)]
enum Step {
    Field(String),
    /// `.*` or `[*]`.
    All,
    /// `..name`: at any depth.
    Anywhere,
    /// `[1]`, `[-1]`, `[0:2]`, `[0,2]`: each with start, end and stride.
    Elements(Vec<Range>),
    Filter(Operand, Option<(Comparison, Operand)>),
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Range {
    One(i64),
    Many { start: Option<i64>, end: Option<i64>, stride: i64 },
}

#[derive(Clone, Debug, PartialEq)]
enum Operand {
    Path(JsonPath),
    Literal(Value),
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

impl JsonPath {
    pub fn parse(text: &str) -> Result<Self, JsonPathError> {
        if text.len() > MAX_LENGTH {
            return Err(JsonPathError::TooLong);
        }
        let mut parser = Parser { text, at: 0 };
        let mut steps = Vec::new();
        while parser.at < text.len() {
            parser.step(&mut steps)?;
        }
        Ok(Self(steps))
    }

    /// The first value that the path leads to.
    pub fn first<'v>(&self, value: &'v Value) -> Option<&'v Value> {
        self.find(value).into_iter().next()
    }

    pub fn find<'v>(&self, value: &'v Value) -> Vec<&'v Value> {
        let mut found = vec![value];
        for step in &self.0 {
            found = found.into_iter().flat_map(|value| step.from(value)).take(MAX_FOUND).collect();
        }
        found
    }
}

impl Step {
    fn from<'v>(&self, value: &'v Value) -> Vec<&'v Value> {
        match self {
            Step::Field(name) => value.get(name).into_iter().collect(),
            Step::All => children(value),
            Step::Anywhere => {
                let mut all = vec![value];
                let mut next = 0;
                while next < all.len().min(MAX_FOUND) {
                    all.extend(children(all[next]));
                    next += 1;
                }
                all
            }
            Step::Elements(ranges) => {
                let elements = value.as_array().map_or(&[][..], Vec::as_slice);
                ranges.iter().flat_map(|range| range.of(elements)).collect()
            }
            Step::Filter(left, right) => {
                let elements = value.as_array().map_or(&[][..], Vec::as_slice);
                elements.iter().filter(|element| holds(element, left, right.as_ref())).collect()
            }
        }
    }
}

fn children(value: &Value) -> Vec<&Value> {
    match value {
        Value::Array(elements) => elements.iter().collect(),
        Value::Object(members) => members.values().collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    }
}

impl Range {
    fn of(self, elements: &[Value]) -> Vec<&Value> {
        let length = elements.len() as i64;
        let from_end = |index: i64| if index < 0 { index + length } else { index };
        let at = |index: i64| usize::try_from(index).ok().and_then(|index| elements.get(index));
        match self {
            Range::One(index) => at(from_end(index)).into_iter().collect(),
            Range::Many { start, end, stride } => {
                let start = from_end(start.unwrap_or(0)).max(0);
                let end = from_end(end.unwrap_or(length)).min(length);
                let step = usize::try_from(stride).unwrap_or(1).max(1);
                (start..end).step_by(step).filter_map(at).collect()
            }
        }
    }
}

fn holds(element: &Value, left: &Operand, right: Option<&(Comparison, Operand)>) -> bool {
    let value = |operand: &Operand| match operand {
        Operand::Path(path) => path.first(element).cloned(),
        Operand::Literal(value) => Some(value.clone()),
    };
    let (Some(left), right) = (value(left), right) else { return false };
    let Some((comparison, right)) = right else { return true };
    let Some(right) = value(right) else { return false };
    let order = match (&left, &right) {
        (Value::String(left), Value::String(right)) => Some(left.cmp(right)),
        (Value::Number(left), Value::Number(right)) => {
            left.as_f64().zip(right.as_f64()).and_then(|(left, right)| left.partial_cmp(&right))
        }
        (left, right) => (left == right).then_some(Ordering::Equal),
    };
    match comparison {
        Comparison::Equal => order == Some(Ordering::Equal),
        Comparison::NotEqual => order != Some(Ordering::Equal),
        Comparison::Less => order == Some(Ordering::Less),
        Comparison::LessOrEqual => order.is_some_and(Ordering::is_le),
        Comparison::Greater => order == Some(Ordering::Greater),
        Comparison::GreaterOrEqual => order.is_some_and(Ordering::is_ge),
    }
}

struct Parser<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Parser<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn unexpected(&self) -> JsonPathError {
        JsonPathError::Unexpected { found: self.rest().chars().take(1).collect(), at: self.at }
    }

    fn step(&mut self, steps: &mut Vec<Step>) -> Result<(), JsonPathError> {
        if self.rest().starts_with("..") {
            self.at += 1;
            steps.push(Step::Anywhere);
        }
        if self.rest().starts_with('.') {
            self.at += 1;
            let name = self.name();
            match name.as_str() {
                "*" => steps.push(Step::All),
                // `.` alone is the value itself, and `.[0]` the same as `[0]`.
                "" => {}
                _ => steps.push(Step::Field(name)),
            }
            return Ok(());
        }
        if !self.rest().starts_with('[') {
            return Err(self.unexpected());
        }
        let begin = self.at;
        let inner = self.bracket()?;
        let unknown = || JsonPathError::Unexpected { found: inner.to_owned(), at: begin + 1 };
        steps.push(subscript(inner)?.ok_or_else(unknown)?);
        Ok(())
    }

    /// A name up to the next dot or bracket; a backslash makes the next letter part of it.
    fn name(&mut self) -> String {
        let mut name = String::new();
        let mut letters = self.rest().char_indices();
        while let Some((at, letter)) = letters.next() {
            match letter {
                '.' | '[' => {
                    self.at += at;
                    return name;
                }
                '\\' => name.extend(letters.next().map(|(_, letter)| letter)),
                letter => name.push(letter),
            }
        }
        self.at = self.text.len();
        name
    }

    /// The text in the brackets at the current position; quotes may have a bracket in them.
    fn bracket(&mut self) -> Result<&'a str, JsonPathError> {
        let begin = self.at + 1;
        let (mut depth, mut quote) = (0, None);
        for (at, letter) in self.rest().char_indices() {
            match (letter, quote) {
                (letter, Some(open)) if letter == open => quote = None,
                (_, Some(_)) => {}
                ('"' | '\'', None) => quote = Some(letter),
                ('[', None) => depth += 1,
                (']', None) => depth -= 1,
                _ => {}
            }
            if depth == 0 {
                let end = self.at + at;
                self.at = end + 1;
                return Ok(&self.text[begin..end]);
            }
        }
        Err(JsonPathError::Unclosed)
    }
}

/// The selector in brackets; `None` for a text that means nothing.
fn subscript(inner: &str) -> Result<Option<Step>, JsonPathError> {
    if inner == "*" {
        return Ok(Some(Step::All));
    }
    if let Some(condition) = inner.strip_prefix("?(").and_then(|inner| inner.strip_suffix(')')) {
        return filter(condition).map(Some);
    }
    if let Some(Value::String(name)) = literal(inner) {
        return Ok(Some(Step::Field(name)));
    }
    let ranges: Option<Vec<Range>> = inner.split(',').map(range).collect();
    Ok(ranges.map(Step::Elements))
}

fn range(text: &str) -> Option<Range> {
    let parts: Vec<&str> = text.split(':').map(str::trim).collect();
    let number = |part: Option<&&str>| match part {
        None | Some(&"") => Some(None),
        Some(digits) => digits.parse::<i64>().ok().map(Some),
    };
    match parts.len() {
        1 => number(parts.first())?.map(Range::One),
        2 | 3 => Some(Range::Many {
            start: number(parts.first())?,
            end: number(parts.get(1))?,
            stride: number(parts.get(2))?.unwrap_or(1),
        }),
        _ => None,
    }
}

fn filter(condition: &str) -> Result<Step, JsonPathError> {
    const OPERATORS: [(&str, Comparison); 6] = [
        ("==", Comparison::Equal),
        ("!=", Comparison::NotEqual),
        ("<=", Comparison::LessOrEqual),
        (">=", Comparison::GreaterOrEqual),
        ("<", Comparison::Less),
        (">", Comparison::Greater),
    ];
    let mut quote = None;
    for (at, letter) in condition.char_indices() {
        match (letter, quote) {
            (letter, Some(open)) if letter == open => quote = None,
            (_, Some(_)) => {}
            ('"' | '\'', None) => quote = Some(letter),
            _ => {
                let rest = &condition[at..];
                let found = OPERATORS.iter().find(|(operator, _)| rest.starts_with(operator));
                let Some((operator, comparison)) = found else { continue };
                let right = operand(&rest[operator.len()..])?;
                return Ok(Step::Filter(operand(&condition[..at])?, Some((*comparison, right))));
            }
        }
    }
    Ok(Step::Filter(operand(condition)?, None))
}

fn operand(text: &str) -> Result<Operand, JsonPathError> {
    let text = text.trim();
    match (text.strip_prefix('@'), literal(text)) {
        (Some(path), _) => JsonPath::parse(path).map(Operand::Path),
        (None, Some(value)) => Ok(Operand::Literal(value)),
        (None, None) => Err(JsonPathError::Unexpected { found: text.to_owned(), at: 0 }),
    }
}

/// A text in either quotes, a number, `true` or `false`.
fn literal(text: &str) -> Option<Value> {
    let quoted = ['"', '\''].into_iter().find_map(|quote| {
        let inner = text.strip_prefix(quote)?.strip_suffix(quote)?;
        Some(Value::from(inner))
    });
    let plain = || serde_json::from_str(text).ok();
    quoted.or_else(|| plain().filter(|value: &Value| value.is_number() || value.is_boolean()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn paths_lead_to_values() {
        let object = json!({
            "spec": {"a": "1", "l": ["p", "q", "r"], "o": {"k": "v"}},
            "metadata": {"annotations": {"example.com/x": "y"}},
            "status": {"conditions": [
                {"type": "Other", "status": "False", "n": 1}, {"type": "Ready", "status": "True", "n": 2},
            ]},
        });
        for (path, wanted) in [
            (".spec.a", json!(["1"])),
            (".spec.zz", json!([])),
            (".spec.l[0]", json!(["p"])),
            (".spec.l[-1]", json!(["r"])),
            (".spec.l[9]", json!([])),
            (".spec.l[*]", json!(["p", "q", "r"])),
            (".spec.l[0:2]", json!(["p", "q"])),
            (".spec.l[::2]", json!(["p", "r"])),
            (".spec.l[0,2]", json!(["p", "r"])),
            (".spec.o", json!([{"k": "v"}])),
            (".spec['a']", json!(["1"])),
            (r".metadata.annotations.example\.com/x", json!(["y"])),
            (".metadata.annotations['example.com/x']", json!(["y"])),
            (r#".status.conditions[?(@.type=="Ready")].status"#, json!(["True"])),
            (r#".status.conditions[?(@.type == 'Ready')].status"#, json!(["True"])),
            (".status.conditions[?(@.n<2)].type", json!(["Other"])),
            (".status.conditions[?(@.gone)].type", json!([])),
            ("..k", json!(["v"])),
            (".spec.a.deeper", json!([])),
        ] {
            let found = JsonPath::parse(path).unwrap_or_else(|error| panic!("{path}: {error}"));
            assert_eq!(json!(found.find(&object)), wanted, "{path}");
        }
    }

    #[test]
    fn what_is_no_path() {
        for (path, message) in [
            ("spec", r#"unexpected "s" at position 0 of the path"#),
            (".spec[a", "a bracket is never closed"),
            (".spec[a]", r#"unexpected "a" at position 6 of the path"#),
        ] {
            let error = JsonPath::parse(path).expect_err(path).to_string();
            assert_eq!(error, message);
        }
        let long = ".a".repeat(MAX_LENGTH / 2 + 1);
        assert_eq!(JsonPath::parse(&long), Err(JsonPathError::TooLong));
    }
}
