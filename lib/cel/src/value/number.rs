//! Comparison of numbers of different types, and doubles as Go prints them.

use std::cmp::Ordering;

use super::Value;

/// Two to the power of 63 and 64, the first values beyond the integer types.
const INT_END: f64 = 9_223_372_036_854_775_808.0;
const UINT_END: f64 = 18_446_744_073_709_551_616.0;

/// The order of two numbers by value; `None` if one is no number or not a number.
pub fn order(a: &Value, b: &Value) -> Option<Ordering> {
    match (a, b) {
        (Value::Int(a), Value::Int(b)) => Some(a.cmp(b)),
        (Value::Uint(a), Value::Uint(b)) => Some(a.cmp(b)),
        (Value::Double(a), Value::Double(b)) => a.partial_cmp(b),
        (Value::Int(a), Value::Uint(b)) => Some(i128::from(*a).cmp(&i128::from(*b))),
        (Value::Int(a), Value::Double(b)) => int_to_double(i128::from(*a), *b, -INT_END, INT_END),
        (Value::Uint(a), Value::Double(b)) => int_to_double(i128::from(*a), *b, 0.0, UINT_END),
        (Value::Uint(_) | Value::Double(_), Value::Int(_) | Value::Uint(_)) => {
            order(b, a).map(Ordering::reverse)
        }
        _ => None,
    }
}

/// Doubles outside of the integer's range are beyond it; others compare after a conversion, as
/// upstream compares them.
fn int_to_double(int: i128, double: f64, least: f64, end: f64) -> Option<Ordering> {
    if double < least {
        Some(Ordering::Greater)
    } else if double >= end {
        Some(Ordering::Less)
    } else {
        (int as f64).partial_cmp(&double)
    }
}

/// Go's `%g`: the shortest digits, with an exponent if that is below -4 or above 5.
pub fn shown(number: f64) -> String {
    if number.is_nan() {
        return "NaN".to_owned();
    }
    if number.is_infinite() {
        return if number > 0.0 { "+Inf" } else { "-Inf" }.to_owned();
    }
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    if (-4..6).contains(&exponent) {
        return format!("{number}");
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{digits}e{sign}{:02}", exponent.abs())
}
