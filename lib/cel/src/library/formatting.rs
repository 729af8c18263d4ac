//! `'%s has %d'.format(['x', 5])`
//!
//! Clauses are `%s %d %f %e %b %x %X %o`, with a precision for `%f` and `%e`. The texts are those of
//! the version that Kubernetes uses, which groups the digits of `%f` and writes powers with raised
//! digits.

use base::order::Order;

use crate::failure::Failure;
use crate::value::{Map, Outcome, Room, Value, shown_double};

const PRECISION: usize = 6;

/// Greatest precision, so that a text cannot grow without cost.
const MAX_PRECISION: usize = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clause {
    String,
    Decimal,
    Fixed(usize),
    Scientific(usize),
    Binary,
    Hex { upper: bool },
    Octal,
}

pub(crate) enum Part<'a> {
    Text(&'a str),
    Clause(Clause),
}

/// The parts of a format, up to an error.
pub(crate) fn clauses(format: &str) -> impl Iterator<Item = Result<Part<'_>, String>> {
    let mut rest = format;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let start = rest.find('%').unwrap_or(rest.len());
        if start > 0 {
            let (text, after) = rest.split_at(start);
            rest = after;
            return Some(Ok(Part::Text(text)));
        }
        if let Some(after) = rest.strip_prefix("%%") {
            rest = after;
            return Some(Ok(Part::Text("%")));
        }
        let clause = clause(&rest[1..]);
        rest = match &clause {
            Ok((_, after)) => after,
            Err(_) => "",
        };
        Some(clause.map(|(clause, _)| Part::Clause(clause)))
    })
}

fn clause(text: &str) -> Result<(Clause, &str), String> {
    let refuse = |what: String| format!("could not parse formatting clause: {what}");
    let in_precision = |what: &str| refuse(format!("error while parsing precision: {what}"));
    if text.is_empty() {
        return Err("unexpected end of string".to_owned());
    }
    let (precision, rest) = match text.strip_prefix('.') {
        None => (PRECISION, text),
        Some(rest) => {
            let end = rest.find(|c: char| !c.is_ascii_digit());
            let end =
                end.ok_or_else(|| in_precision("could not find end of precision specifier"))?;
            let digits = &rest[..end];
            let number = digits.parse().ok().filter(|number| *number <= MAX_PRECISION);
            let number = number.ok_or_else(|| {
                in_precision(&format!(
                    "error while converting precision to integer: strconv.Atoi: parsing \
                     \"{digits}\": invalid syntax"
                ))
            })?;
            (number, &rest[end..])
        }
    };
    let letter = rest.chars().next().unwrap_or_default();
    let clause = match letter {
        's' => Clause::String,
        'd' => Clause::Decimal,
        'f' => Clause::Fixed(precision),
        'e' => Clause::Scientific(precision),
        'b' => Clause::Binary,
        'x' | 'X' => Clause::Hex { upper: letter == 'X' },
        'o' => Clause::Octal,
        other => return Err(refuse(format!("unrecognized formatting clause \"{other}\""))),
    };
    Ok((clause, &rest[1..]))
}

impl Clause {
    /// The error for a value of a type that the clause does not take.
    pub fn refuse(self, kind: &str) -> String {
        let what = match self {
            Clause::String => {
                "string clause can only be used on strings, bools, bytes, ints, doubles, maps, lists, \
                 types, durations, and timestamps"
            }
            Clause::Decimal => "decimal clause can only be used on integers",
            Clause::Fixed(_) => "fixed-point clause can only be used on doubles",
            Clause::Scientific(_) => "scientific clause can only be used on doubles",
            Clause::Binary => "only integers and bools can be formatted as binary",
            Clause::Hex { .. } => {
                "only integers, byte buffers, and strings can be formatted as hex"
            }
            Clause::Octal => "octal clause can only be used on integers",
        };
        format!("error during formatting: {what}, was given {kind}")
    }

    fn apply(self, value: &Value, room: &mut Room) -> Result<String, Failure> {
        let refuse = || Failure::new(self.refuse(value.type_name()));
        let text = match (self, value) {
            (Clause::String, value) => {
                return shown(value, room).map_err(|failure| match failure {
                    Failure::NoOverload => refuse(),
                    failure => failure,
                });
            }
            (Clause::Decimal, Value::Int(_) | Value::Uint(_)) => value.to_string(),
            (Clause::Fixed(_) | Clause::Scientific(_), Value::String(text))
                if matches!(&**text, "NaN" | "Infinity" | "-Infinity") =>
            {
                text.replace("Infinity", "∞")
            }
            (Clause::Fixed(precision), Value::Double(number)) => fixed(*number, precision),
            (Clause::Scientific(precision), Value::Double(number)) => {
                scientific(*number, precision)
            }
            (Clause::Binary, Value::Int(number)) => signed(*number, |number| format!("{number:b}")),
            (Clause::Binary, Value::Uint(number)) => format!("{number:b}"),
            (Clause::Binary, Value::Bool(value)) => u8::from(*value).to_string(),
            (Clause::Octal, Value::Int(number)) => signed(*number, |number| format!("{number:o}")),
            (Clause::Octal, Value::Uint(number)) => format!("{number:o}"),
            (Clause::Hex { upper }, value) => {
                let text = match value {
                    Value::Int(number) => signed(*number, |number| format!("{number:x}")),
                    Value::Uint(number) => format!("{number:x}"),
                    Value::String(text) => hex(text.as_bytes()),
                    Value::Bytes(bytes) => hex(bytes),
                    _ => return Err(refuse()),
                };
                if upper { text.to_uppercase() } else { text }
            }
            _ => return Err(refuse()),
        };
        room.take(text.len())?;
        Ok(text)
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn signed(number: i64, format: impl Fn(u64) -> String) -> String {
    let sign = if number < 0 { "-" } else { "" };
    format!("{sign}{}", format(number.unsigned_abs()))
}

fn special(number: f64) -> Option<&'static str> {
    match number {
        number if number.is_nan() => Some("NaN"),
        f64::INFINITY => Some("∞"),
        f64::NEG_INFINITY => Some("-∞"),
        _ => None,
    }
}

/// With commas between groups of three digits.
fn fixed(number: f64, precision: usize) -> String {
    if let Some(text) = special(number) {
        return text.to_owned();
    }
    let text = format!("{number:.precision$}");
    let (sign, text) = text.strip_prefix('-').map_or(("", text.as_str()), |text| ("-", text));
    let (whole, fraction) = text.split_once('.').map_or((text, None), |(a, b)| (a, Some(b)));
    let mut grouped = sign.to_owned();
    for (index, digit) in whole.chars().enumerate() {
        if index > 0 && (whole.len() - index).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    if let Some(fraction) = fraction {
        grouped.push('.');
        grouped.push_str(fraction);
    }
    grouped
}

/// `1.000000×10⁰³`
fn scientific(number: f64, precision: usize) -> String {
    if let Some(text) = special(number) {
        return text.to_owned();
    }
    let text = format!("{number:.precision$e}");
    let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let (sign, exponent) = exponent.strip_prefix('-').map_or(("", exponent), |rest| ("⁻", rest));
    let raised = |digit: char| match digit.to_digit(10) {
        Some(digit) => ['⁰', '¹', '²', '³', '⁴', '⁵', '⁶', '⁷', '⁸', '⁹'][digit as usize],
        None => digit,
    };
    let exponent: String = format!("{exponent:0>2}").chars().map(raised).collect();
    format!("{digits}×10{sign}{exponent}")
}

/// A value for `%s`.
fn shown(value: &Value, room: &mut Room) -> Result<String, Failure> {
    let text = match value {
        Value::List(list) => {
            let items = list.iter().map(|item| literal(&item?, room));
            return Ok(format!("[{}]", items.collect::<Result<Vec<_>, _>>()?.join(", ")));
        }
        Value::Map(map) if value.type_name() == "map" => return shown_map(map, room),
        Value::Bytes(bytes) => String::from_utf8_lossy(bytes).into_owned(),
        Value::Double(number) => shown_double(*number),
        Value::Null
        | Value::Bool(_)
        | Value::Int(_)
        | Value::Uint(_)
        | Value::String(_)
        | Value::Timestamp(_)
        | Value::Duration(_)
        | Value::Type(_) => value.to_string(),
        _ => return Err(Failure::NoOverload),
    };
    room.take(text.len())?;
    Ok(text)
}

/// A value within a list or map, written as a literal.
fn literal(value: &Value, room: &mut Room) -> Result<String, Failure> {
    let text = shown(value, room)?;
    Ok(match value {
        Value::String(_) => format!("{text:?}"),
        Value::Bytes(_) => format!("b{text:?}"),
        Value::Timestamp(_) => format!("timestamp({text:?})"),
        Value::Duration(_) => format!("duration({text:?})"),
        Value::Double(number) if number.is_finite() => format!("{number:.6}"),
        Value::Double(_) => format!("{text:?}"),
        _ => text,
    })
}

fn shown_map(map: &Map, room: &mut Room) -> Result<String, Failure> {
    let mut entries = Vec::new();
    for key in map.keys() {
        let value = literal(&map.get(&key).unwrap_or(Ok(Value::Null))?, room)?;
        entries.push(format!("{}:{value}", literal(&key.into_value(), room)?));
    }
    entries.order();
    Ok(format!("{{{}}}", entries.join(", ")))
}

pub(super) fn format<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let [Value::String(format), Value::List(list)] = args else {
        return Err(Failure::NoOverload);
    };
    let (mut text, mut room) = (String::new(), Room::default());
    let mut next = 0;
    for part in clauses(format) {
        match part.map_err(Failure::new)? {
            Part::Text(part) => text.push_str(part),
            Part::Clause(clause) => {
                let item = list.get(next);
                let item =
                    item.ok_or_else(|| Failure::new(format!("index {next} out of range")))??;
                text.push_str(&clause.apply(&item, &mut room)?);
                next += 1;
            }
        }
    }
    Ok(Value::string(text))
}
