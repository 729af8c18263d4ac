//! Optional values.

use super::{Function, function, special};
use crate::failure::Failure;
use crate::value::{Outcome, Value};

pub const FUNCTIONS: &[Function] = &[
    function("optional.of", &["optional_of (V) optional(V)"], of),
    function("optional.ofNonZeroValue", &["optional_ofNonZeroValue (V) optional(V)"], of_non_zero),
    function("optional.none", &["optional_none () optional(V)"], |_| Ok(Value::Optional(None))),
    function("value", &["optional_value optional(V).() V"], value),
    function("hasValue", &["optional_hasValue optional(V).() bool"], has_value),
    function("or", &["optional_or_optional optional(V).(optional(V)) optional(V)"], special),
    function("orValue", &["optional_orValue_value optional(V).(V) V"], special),
    function("_?._", &["select_optional_field (dyn, string) optional(V)"], special),
    function(
        "_[?_]",
        &[
            "list_optindex_optional_int (list(V), int) optional(V)",
            "optional_list_optindex_optional_int (optional(list(V)), int) optional(V)",
            "map_optindex_optional_value (map(K, V), K) optional(V)",
            "optional_map_optindex_optional_value (optional(map(K, V)), K) optional(V)",
        ],
        special,
    ),
    function("first", &["list_first list(V).() optional(V)"], |args| item(args, |_| Some(0))),
    function("last", &["list_last list(V).() optional(V)"], |args| {
        item(args, |length| length.checked_sub(1))
    }),
    function("optional.unwrap", &["optional_unwrap (list(optional(V))) list(V)"], unwrap),
    function("unwrapOpt", &["optional_unwrapOpt list(optional(V)).() list(V)"], unwrap),
];

fn of<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    args.first().cloned().map(Value::present).ok_or(Failure::NoOverload)
}

fn of_non_zero<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [value] if value.is_zero() => Ok(Value::Optional(None)),
        args => of(args),
    }
}

fn value<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Optional(Some(value))] => Ok(value.as_ref().clone()),
        [Value::Optional(None)] => Err(Failure::new("optional.none() dereference")),
        _ => Err(Failure::NoOverload),
    }
}

fn has_value<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Optional(value)] => Ok(Value::Bool(value.is_some())),
        _ => Err(Failure::NoOverload),
    }
}

/// An item of a list, or an empty optional beyond its end.
fn item<'a>(args: &[Value<'a>], index: fn(usize) -> Option<usize>) -> Outcome<'a> {
    let [Value::List(list)] = args else { return Err(Failure::NoOverload) };
    match index(list.len()).and_then(|index| list.get(index)) {
        Some(item) => Ok(Value::present(item?)),
        None => Ok(Value::Optional(None)),
    }
}

fn unwrap<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let [Value::List(list)] = args else { return Err(Failure::NoOverload) };
    let mut values = Vec::new();
    for item in list.iter() {
        match item? {
            Value::Optional(Some(value)) => values.push(value.as_ref().clone()),
            Value::Optional(None) => {}
            other => return Err(Failure::new(format!("value {other} is not optional"))),
        }
    }
    Ok(Value::list(values))
}
