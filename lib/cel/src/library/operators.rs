//! Operators: arithmetic, comparison, membership, size.

use std::cmp::Ordering;

use super::{Function, function, special};
use crate::failure::Failure;
use crate::value::{Key, Outcome, Value};

/// Those of each comparison. Numbers compare across types.
const COMPARISONS: &[&str] = &[
    "compare (bool, bool) bool",
    "compare (int, int) bool",
    "compare (int, double) bool",
    "compare (int, uint) bool",
    "compare (uint, uint) bool",
    "compare (uint, double) bool",
    "compare (uint, int) bool",
    "compare (double, double) bool",
    "compare (double, int) bool",
    "compare (double, uint) bool",
    "compare_string (string, string) bool",
    "compare_bytes (bytes, bytes) bool",
    "compare (timestamp, timestamp) bool",
    "compare (duration, duration) bool",
];

pub const FUNCTIONS: &[Function] = &[
    function("_?_:_", &["conditional (bool, A, A) A"], special),
    function("_&&_", &["logical_and (bool, bool) bool"], special),
    function("_||_", &["logical_or (bool, bool) bool"], special),
    function("!_", &["logical_not (bool) bool"], not),
    function("@not_strictly_false", &["not_strictly_false (bool) bool"], special),
    function("_==_", &["equals (A, A) bool"], special),
    function("_!=_", &["not_equals (A, A) bool"], special),
    function(
        "_+_",
        &[
            "add_bytes (bytes, bytes) bytes",
            "add_double (double, double) double",
            "add_duration_duration (duration, duration) duration",
            "add_duration_timestamp (duration, timestamp) timestamp",
            "add_timestamp_duration (timestamp, duration) timestamp",
            "add_int64 (int, int) int",
            "add_list (list(A), list(A)) list(A)",
            "add_string (string, string) string",
            "add_uint64 (uint, uint) uint",
        ],
        add,
    ),
    function(
        "_-_",
        &[
            "subtract_double (double, double) double",
            "subtract_duration_duration (duration, duration) duration",
            "subtract_int64 (int, int) int",
            "subtract_timestamp_duration (timestamp, duration) timestamp",
            "subtract_timestamp_timestamp (timestamp, timestamp) duration",
            "subtract_uint64 (uint, uint) uint",
        ],
        subtract,
    ),
    function(
        "_*_",
        &[
            "multiply_double (double, double) double",
            "multiply_int64 (int, int) int",
            "multiply_uint64 (uint, uint) uint",
        ],
        multiply,
    ),
    function(
        "_/_",
        &[
            "divide_double (double, double) double",
            "divide_int64 (int, int) int",
            "divide_uint64 (uint, uint) uint",
        ],
        divide,
    ),
    function("_%_", &["modulo_int64 (int, int) int", "modulo_uint64 (uint, uint) uint"], modulo),
    function("-_", &["negate_double (double) double", "negate_int64 (int) int"], negate),
    function("_<_", COMPARISONS, |args| compare(args, Ordering::is_lt)),
    function("_<=_", COMPARISONS, |args| compare(args, Ordering::is_le)),
    function("_>_", COMPARISONS, |args| compare(args, Ordering::is_gt)),
    function("_>=_", COMPARISONS, |args| compare(args, Ordering::is_ge)),
    function(
        "_[_]",
        &[
            "index_list (list(A), int) A",
            "index_map (map(A, B), A) B",
            "optional_list_index_int (optional(list(V)), int) optional(V)",
            "optional_map_index_value (optional(map(K, V)), K) optional(V)",
        ],
        special,
    ),
    function("@in", &["in_list (A, list(A)) bool", "in_map (A, map(A, B)) bool"], contained),
    function(
        "size",
        &[
            "size_bytes (bytes) int",
            "bytes_size bytes.() int",
            "size_list (list(A)) int",
            "list_size list(A).() int",
            "size_map (map(A, B)) int",
            "map_size map(A, B).() int",
            "size_string (string) int",
            "string_size string.() int",
        ],
        size,
    ),
];

const INT: Failure = Failure::Other(std::borrow::Cow::Borrowed("integer overflow"));
const UINT: Failure = Failure::Other(std::borrow::Cow::Borrowed("unsigned integer overflow"));
const DURATION: Failure = Failure::Other(std::borrow::Cow::Borrowed("duration overflow"));
const TIMESTAMP: Failure = Failure::Other(std::borrow::Cow::Borrowed("timestamp overflow"));

fn not<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Bool(value)] => Ok(Value::Bool(!value)),
        _ => Err(Failure::NoOverload),
    }
}

pub(super) fn add<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Int(a), Value::Int(b)] => a.checked_add(*b).map(Value::Int).ok_or(INT),
        [Value::Uint(a), Value::Uint(b)] => a.checked_add(*b).map(Value::Uint).ok_or(UINT),
        [Value::Double(a), Value::Double(b)] => Ok(Value::Double(a + b)),
        [Value::String(a), Value::String(b)] => {
            let mut text = String::with_capacity(a.len() + b.len());
            text.push_str(a);
            text.push_str(b);
            Ok(Value::string(text))
        }
        [Value::Bytes(a), Value::Bytes(b)] => {
            Ok(Value::Bytes(a.iter().chain(b.iter()).copied().collect()))
        }
        [Value::List(a), Value::List(b)] => a.plus(b),
        [Value::Duration(a), Value::Duration(b)] => {
            a.checked_add(*b).map(Value::Duration).ok_or(DURATION)
        }
        [Value::Timestamp(time), Value::Duration(nanos)]
        | [Value::Duration(nanos), Value::Timestamp(time)] => {
            time.plus(*nanos).map(Value::Timestamp).ok_or(TIMESTAMP)
        }
        _ => Err(Failure::NoOverload),
    }
}

fn subtract<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Int(a), Value::Int(b)] => a.checked_sub(*b).map(Value::Int).ok_or(INT),
        [Value::Uint(a), Value::Uint(b)] => a.checked_sub(*b).map(Value::Uint).ok_or(UINT),
        [Value::Double(a), Value::Double(b)] => Ok(Value::Double(a - b)),
        [Value::Duration(a), Value::Duration(b)] => {
            a.checked_sub(*b).map(Value::Duration).ok_or(DURATION)
        }
        [Value::Timestamp(a), Value::Timestamp(b)] => {
            a.since(b).map(Value::Duration).ok_or(DURATION)
        }
        [Value::Timestamp(time), Value::Duration(nanos)] => {
            let earlier = nanos.checked_neg().and_then(|nanos| time.plus(nanos));
            earlier.map(Value::Timestamp).ok_or(TIMESTAMP)
        }
        _ => Err(Failure::NoOverload),
    }
}

fn multiply<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Int(a), Value::Int(b)] => a.checked_mul(*b).map(Value::Int).ok_or(INT),
        [Value::Uint(a), Value::Uint(b)] => a.checked_mul(*b).map(Value::Uint).ok_or(UINT),
        [Value::Double(a), Value::Double(b)] => Ok(Value::Double(a * b)),
        _ => Err(Failure::NoOverload),
    }
}

fn divide<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Int(_), Value::Int(0)] | [Value::Uint(_), Value::Uint(0)] => {
            Err(Failure::new("division by zero"))
        }
        [Value::Int(a), Value::Int(b)] => a.checked_div(*b).map(Value::Int).ok_or(INT),
        [Value::Uint(a), Value::Uint(b)] => Ok(Value::Uint(a / b)),
        [Value::Double(a), Value::Double(b)] => Ok(Value::Double(a / b)),
        _ => Err(Failure::NoOverload),
    }
}

fn modulo<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Int(_), Value::Int(0)] | [Value::Uint(_), Value::Uint(0)] => {
            Err(Failure::new("modulus by zero"))
        }
        [Value::Int(a), Value::Int(b)] => a.checked_rem(*b).map(Value::Int).ok_or(INT),
        [Value::Uint(a), Value::Uint(b)] => Ok(Value::Uint(a % b)),
        _ => Err(Failure::NoOverload),
    }
}

fn negate<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Int(value)] => value.checked_neg().map(Value::Int).ok_or(INT),
        [Value::Double(value)] => Ok(Value::Double(-value)),
        [Value::Duration(nanos)] => nanos.checked_neg().map(Value::Duration).ok_or(DURATION),
        _ => Err(Failure::NoOverload),
    }
}

fn compare<'a>(args: &[Value<'a>], holds: fn(Ordering) -> bool) -> Outcome<'a> {
    match args {
        [a, b] => Ok(Value::Bool(holds(a.order(b)?))),
        _ => Err(Failure::NoOverload),
    }
}

fn contained<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [value, Value::List(list)] => Ok(Value::Bool(list.contains(value))),
        [key, Value::Map(map)] => {
            let found = Key::from_value(key.clone()).is_some_and(|key| map.get(&key).is_some());
            Ok(Value::Bool(found))
        }
        _ => Err(Failure::NoOverload),
    }
}

fn size<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [value @ (Value::String(_) | Value::Bytes(_) | Value::List(_) | Value::Map(_))] => {
            Ok(Value::Int(value.size() as i64))
        }
        _ => Err(Failure::NoOverload),
    }
}
