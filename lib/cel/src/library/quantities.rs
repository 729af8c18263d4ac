//! Kubernetes' quantities: `quantity('1Gi').isGreaterThan(quantity('1G'))`.

use std::cmp::Ordering;

use objects::quantity::{Format, Quantity};

use super::{Function, function, only_text};
use crate::failure::Failure;
use crate::value::{Outcome, Value};

pub const FUNCTIONS: &[Function] = &[
    function("quantity", &["string_to_quantity (string) Quantity"], quantity),
    function("isQuantity", &["is_quantity_string (string) bool"], |args| {
        Ok(Value::Bool(Quantity::parse(only_text(args)?).is_ok()))
    }),
    // Upstream declares this one so that `sign(quantity('1'))` works and the method does not.
    function("sign", &["quantity_sign (Quantity) int"], |args| {
        Ok(Value::Int(only_quantity(args)?.cmp(&Quantity::ZERO) as i64))
    }),
    function("isGreaterThan", &["quantity_is_greater_than Quantity.(Quantity) bool"], |args| {
        Ok(Value::Bool(order(args)?.is_gt()))
    }),
    function("isLessThan", &["quantity_is_less_than Quantity.(Quantity) bool"], |args| {
        Ok(Value::Bool(order(args)?.is_lt()))
    }),
    function("compareTo", &["quantity_compare_to Quantity.(Quantity) int"], |args| {
        Ok(Value::Int(order(args)? as i64))
    }),
    function("asApproximateFloat", &["quantity_get_float Quantity.() double"], |args| {
        Ok(Value::Double(only_quantity(args)?.as_float()))
    }),
    function("asInteger", &["quantity_get_int Quantity.() int"], as_integer),
    function("isInteger", &["quantity_is_integer Quantity.() bool"], |args| {
        Ok(Value::Bool(only_quantity(args)?.as_integer().is_some()))
    }),
    function(
        "add",
        &["quantity_add Quantity.(Quantity) Quantity", "quantity_add_int Quantity.(int) Quantity"],
        add,
    ),
    function(
        "sub",
        &["quantity_sub Quantity.(Quantity) Quantity", "quantity_sub_int Quantity.(int) Quantity"],
        sub,
    ),
];

fn quantity<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let parsed = Quantity::parse(only_text(args)?);
    parsed.map(Value::quantity).map_err(|error| Failure::new(error.to_string()))
}

fn only_quantity(args: &[Value]) -> Result<Quantity, Failure> {
    match args {
        [Value::Quantity(quantity)] => Ok(**quantity),
        _ => Err(Failure::NoOverload),
    }
}

fn order<'a>(args: &[Value<'a>]) -> Result<Ordering, Failure> {
    match args {
        [Value::Quantity(a), Value::Quantity(b)] => Ok(a.cmp(b)),
        _ => Err(Failure::NoOverload),
    }
}

fn as_integer<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    let integer = only_quantity(args)?.as_integer();
    integer.map(Value::Int).ok_or(Failure::new("cannot convert value to integer"))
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
