//! Conversions between types: `int('12')`, `string(1.5)`, `timestamp('2026-01-01T00:00:00Z')`.

use super::{Function, function};
use crate::failure::Failure;
use crate::value::{Outcome, Text, Timestamp, Value, shown_double};

pub const FUNCTIONS: &[Function] = &[
    function("type", &["type (A) type(A)"], type_of),
    function("dyn", &["to_dyn (A) dyn"], same),
    function("bool", &["bool_to_bool (bool) bool", "string_to_bool (string) bool"], to_bool),
    function(
        "bytes",
        &["bytes_to_bytes (bytes) bytes", "string_to_bytes (string) bytes"],
        to_bytes,
    ),
    function(
        "double",
        &[
            "double_to_double (double) double",
            "int64_to_double (int) double",
            "string_to_double (string) double",
            "uint64_to_double (uint) double",
        ],
        to_double,
    ),
    function(
        "duration",
        &["duration_to_duration (duration) duration", "string_to_duration (string) duration"],
        to_duration,
    ),
    function(
        "int",
        &[
            "int64_to_int64 (int) int",
            "double_to_int64 (double) int",
            "duration_to_int64 (duration) int",
            "string_to_int64 (string) int",
            "timestamp_to_int64 (timestamp) int",
            "uint64_to_int64 (uint) int",
        ],
        to_int,
    ),
    function(
        "string",
        &[
            "string_to_string (string) string",
            "bool_to_string (bool) string",
            "bytes_to_string (bytes) string",
            "double_to_string (double) string",
            "duration_to_string (duration) string",
            "int64_to_string (int) string",
            "timestamp_to_string (timestamp) string",
            "uint64_to_string (uint) string",
        ],
        to_string,
    ),
    function(
        "timestamp",
        &[
            "timestamp_to_timestamp (timestamp) timestamp",
            "int64_to_timestamp (int) timestamp",
            "string_to_timestamp (string) timestamp",
        ],
        to_timestamp,
    ),
    function(
        "uint",
        &[
            "uint64_to_uint64 (uint) uint",
            "double_to_uint64 (double) uint",
            "int64_to_uint64 (int) uint",
            "string_to_uint64 (string) uint",
        ],
        to_uint,
    ),
];

/// Conversions, which run once if their argument is a literal.
const CONVERSIONS: [&str; 10] =
    ["bool", "bytes", "double", "dyn", "duration", "int", "string", "timestamp", "type", "uint"];

/// The value of a conversion of a literal; `None` for another function.
pub(crate) fn convert<'a>(function: &str, value: &Value<'a>) -> Option<Outcome<'a>> {
    let row = FUNCTIONS.iter().find(|row| row.name == function)?;
    CONVERSIONS.contains(&function).then(|| (row.call)(std::slice::from_ref(value)))
}

/// A text that is not of the wanted type.
fn unreadable<'a>(wanted: &str) -> Outcome<'a> {
    Err(Failure::new(format!("type conversion error from 'string' to '{wanted}'")))
}

fn type_of<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [value] => Ok(Value::Type(Text::Owned(value.type_name().into()))),
        _ => Err(Failure::NoOverload),
    }
}

fn same<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    args.first().cloned().ok_or(Failure::NoOverload)
}

fn to_bool<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Bool(value)] => Ok(Value::Bool(*value)),
        [Value::String(text)] => match base::text::parse_bool(text) {
            Some(value) => Ok(Value::Bool(value)),
            None => unreadable("bool"),
        },
        _ => Err(Failure::NoOverload),
    }
}

fn to_bytes<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [bytes @ Value::Bytes(_)] => Ok(bytes.clone()),
        [Value::String(text)] => Ok(Value::Bytes(text.as_bytes().into())),
        _ => Err(Failure::NoOverload),
    }
}

fn to_double<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Double(value)] => Ok(Value::Double(*value)),
        [Value::Int(value)] => Ok(Value::Double(*value as f64)),
        [Value::Uint(value)] => Ok(Value::Double(*value as f64)),
        [Value::String(text)] => match text.parse::<f64>() {
            // A number beyond the range is no double, though `Infinity` is.
            Ok(value) if value.is_finite() || !text.contains(|c: char| c.is_ascii_digit()) => {
                Ok(Value::Double(value))
            }
            _ => unreadable("double"),
        },
        _ => Err(Failure::NoOverload),
    }
}

fn to_duration<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Duration(nanos)] => Ok(Value::Duration(*nanos)),
        [Value::String(text)] => match base::duration::parse_nanos(text) {
            Ok(nanos) => Ok(Value::Duration(nanos)),
            Err(_) => unreadable("google.protobuf.Duration"),
        },
        _ => Err(Failure::NoOverload),
    }
}

fn to_int<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let overflow = || Failure::new("integer overflow");
    match args {
        [Value::Int(value)] => Ok(Value::Int(*value)),
        // Both ends of the range are refused, as doubles do not have them exactly.
        [Value::Double(value)] if *value > i64::MIN as f64 && *value < i64::MAX as f64 => {
            Ok(Value::Int(*value as i64))
        }
        [Value::Double(_)] => Err(overflow()),
        [Value::Uint(value)] => i64::try_from(*value).map(Value::Int).map_err(|_| overflow()),
        [Value::Duration(nanos)] => Ok(Value::Int(*nanos)),
        [Value::Timestamp(time)] => Ok(Value::Int(time.seconds())),
        [Value::String(text)] => text.parse().map(Value::Int).or_else(|_| unreadable("int")),
        _ => Err(Failure::NoOverload),
    }
}

fn to_uint<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let overflow = || Failure::new("unsigned integer overflow");
    match args {
        [Value::Uint(value)] => Ok(Value::Uint(*value)),
        [Value::Double(value)] if *value >= 0.0 && *value < u64::MAX as f64 => {
            Ok(Value::Uint(*value as u64))
        }
        [Value::Double(_)] => Err(overflow()),
        [Value::Int(value)] => u64::try_from(*value).map(Value::Uint).map_err(|_| overflow()),
        [Value::String(text)] if text.starts_with('+') => unreadable("uint"),
        [Value::String(text)] => text.parse().map(Value::Uint).or_else(|_| unreadable("uint")),
        _ => Err(Failure::NoOverload),
    }
}

fn to_string<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [text @ Value::String(_)] => Ok(text.clone()),
        [Value::Bytes(bytes)] => match std::str::from_utf8(bytes) {
            Ok(text) => Ok(Value::string(text.to_owned())),
            Err(_) => Err(Failure::new("invalid UTF-8 in bytes, cannot convert to string")),
        },
        [Value::Double(value)] => Ok(Value::string(shown_double(*value))),
        [
            value @ (Value::Bool(_)
            | Value::Int(_)
            | Value::Uint(_)
            | Value::Duration(_)
            | Value::Timestamp(_)
            | Value::Type(_)),
        ] => Ok(Value::string(value.to_string())),
        _ => Err(Failure::NoOverload),
    }
}

fn to_timestamp<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Timestamp(time)] => Ok(Value::Timestamp(*time)),
        [Value::Int(seconds)] => Timestamp::new(*seconds, 0)
            .map(Value::Timestamp)
            .ok_or(Failure::new("timestamp overflow")),
        [Value::String(text)] => match Timestamp::parse(text) {
            Some(time) => Ok(Value::Timestamp(time)),
            None => unreadable("google.protobuf.Timestamp"),
        },
        _ => Err(Failure::NoOverload),
    }
}
