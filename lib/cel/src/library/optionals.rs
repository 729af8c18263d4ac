//! Optional values.

use super::{Function, special};
use crate::failure::Failure;
use crate::value::{Outcome, Value};

pub const FUNCTIONS: &[Function] = &[
    Function { name: "optional.of", signatures: &["optional_of (V) optional(V)"], call: of },
    Function {
        name: "optional.ofNonZeroValue",
        signatures: &["optional_ofNonZeroValue (V) optional(V)"],
        call: of_non_zero,
    },
    Function { name: "optional.none", signatures: &["optional_none () optional(V)"], call: none },
    Function { name: "value", signatures: &["optional_value optional(V).() V"], call: value },
    Function {
        name: "hasValue",
        signatures: &["optional_hasValue optional(V).() bool"],
        call: has_value,
    },
    Function {
        name: "or",
        signatures: &["optional_or_optional optional(V).(optional(V)) optional(V)"],
        call: special,
    },
    Function {
        name: "orValue",
        signatures: &["optional_orValue_value optional(V).(V) V"],
        call: special,
    },
    Function {
        name: "_?._",
        signatures: &["select_optional_field (dyn, string) optional(V)"],
        call: special,
    },
    Function {
        name: "_[?_]",
        signatures: &[
            "list_optindex_optional_int (list(V), int) optional(V)",
            "optional_list_optindex_optional_int (optional(list(V)), int) optional(V)",
            "map_optindex_optional_value (map(K, V), K) optional(V)",
            "optional_map_optindex_optional_value (optional(map(K, V)), K) optional(V)",
        ],
        call: special,
    },
    Function { name: "first", signatures: &["list_first list(V).() optional(V)"], call: first },
    Function { name: "last", signatures: &["list_last list(V).() optional(V)"], call: last },
    Function {
        name: "optional.unwrap",
        signatures: &["optional_unwrap (list(optional(V))) list(V)"],
        call: unwrap,
    },
    Function {
        name: "unwrapOpt",
        signatures: &["optional_unwrapOpt list(optional(V)).() list(V)"],
        call: unwrap,
    },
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

fn none<'a>(_: &[Value<'a>]) -> Outcome<'a> {
    Ok(Value::Optional(None))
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

fn first<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    item(args, |_| Some(0))
}

fn last<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    item(args, |length| length.checked_sub(1))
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
