//! Kubernetes' quantities: `quantity('1Gi').isGreaterThan(quantity('1G'))`.

use std::cmp::Ordering;

use objects::quantity::{Format, Quantity};

use super::Function;
use crate::failure::Failure;
use crate::value::{Outcome, Value};

pub const FUNCTIONS: &[Function] = &[
    Function {
        name: "quantity",
        signatures: &["string_to_quantity (string) Quantity"],
        call: quantity,
    },
    Function {
        name: "isQuantity",
        signatures: &["is_quantity_string (string) bool"],
        call: is_quantity,
    },
    // Upstream declares this one so that `sign(quantity('1'))` works and the method does not.
    Function { name: "sign", signatures: &["quantity_sign (Quantity) int"], call: sign },
    Function {
        name: "isGreaterThan",
        signatures: &["quantity_is_greater_than Quantity.(Quantity) bool"],
        call: is_greater_than,
    },
    Function {
        name: "isLessThan",
        signatures: &["quantity_is_less_than Quantity.(Quantity) bool"],
        call: is_less_than,
    },
    Function {
        name: "compareTo",
        signatures: &["quantity_compare_to Quantity.(Quantity) int"],
        call: compare_to,
    },
    Function {
        name: "asApproximateFloat",
        signatures: &["quantity_get_float Quantity.() double"],
        call: as_approximate_float,
    },
    Function {
        name: "asInteger",
        signatures: &["quantity_get_int Quantity.() int"],
        call: as_integer,
    },
    Function {
        name: "isInteger",
        signatures: &["quantity_is_integer Quantity.() bool"],
        call: is_integer,
    },
    Function {
        name: "add",
        signatures: &[
            "quantity_add Quantity.(Quantity) Quantity",
            "quantity_add_int Quantity.(int) Quantity",
        ],
        call: add,
    },
    Function {
        name: "sub",
        signatures: &[
            "quantity_sub Quantity.(Quantity) Quantity",
            "quantity_sub_int Quantity.(int) Quantity",
        ],
        call: sub,
    },
];

fn quantity<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::String(text)] => Quantity::parse(text)
            .map(Value::quantity)
            .map_err(|error| Failure::new(error.to_string())),
        _ => Err(Failure::NoOverload),
    }
}

fn is_quantity<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::String(text)] => Ok(Value::Bool(Quantity::parse(text).is_ok())),
        _ => Err(Failure::NoOverload),
    }
}

fn order<'a>(args: &[Value<'a>]) -> Result<Ordering, Failure> {
    match args {
        [Value::Quantity(a), Value::Quantity(b)] => Ok(a.cmp(b)),
        _ => Err(Failure::NoOverload),
    }
}

fn sign<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Quantity(quantity)] => {
            Ok(Value::Int(quantity.as_ref().cmp(&Quantity::ZERO) as i64))
        }
        _ => Err(Failure::NoOverload),
    }
}

fn is_greater_than<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    Ok(Value::Bool(order(args)?.is_gt()))
}

fn is_less_than<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    Ok(Value::Bool(order(args)?.is_lt()))
}

fn compare_to<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    Ok(Value::Int(order(args)? as i64))
}

fn as_approximate_float<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Quantity(quantity)] => Ok(Value::Double(quantity.as_float())),
        _ => Err(Failure::NoOverload),
    }
}

fn as_integer<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Quantity(quantity)] => quantity
            .as_integer()
            .map(Value::Int)
            .ok_or(Failure::new("cannot convert value to integer")),
        _ => Err(Failure::NoOverload),
    }
}

fn is_integer<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    match args {
        [Value::Quantity(quantity)] => Ok(Value::Bool(quantity.as_integer().is_some())),
        _ => Err(Failure::NoOverload),
    }
}

fn operands(args: &[Value]) -> Result<(Quantity, Quantity), Failure> {
    match args {
        [Value::Quantity(a), Value::Quantity(b)] => Ok((**a, **b)),
        [Value::Quantity(a), Value::Int(b)] => {
            Ok((**a, Quantity::new(*b, Format::DecimalExponent)))
        }
        _ => Err(Failure::NoOverload),
    }
}

fn add<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    operands(args).map(|(a, b)| Value::quantity(a + b))
}

fn sub<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    operands(args).map(|(a, b)| Value::quantity(a - b))
}
