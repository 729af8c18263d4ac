//! Bounds of numbers.

use serde_json::{Number, Value};

use super::result::Outcome;
use super::value::Validator;
use crate::custom_resource::schema::{Limits, Type};

/// Integers above this are not exact as floating-point numbers.
const MAX_EXACT: f64 = 9_007_199_254_740_991.0;

/// True for whole numbers, also those written as `1.0` or `1e2`.
pub(super) fn is_integer(number: &Number) -> bool {
    !number.is_f64() || number.as_f64().is_some_and(is_whole)
}

fn is_whole(number: f64) -> bool {
    number.fract() == 0.0 && number.abs() <= MAX_EXACT
}

impl Validator<'_> {
    pub(super) fn check_number(&self, kind: Type, limits: &Limits, number: &Number) -> Outcome {
        let mut outcome = Outcome { matches: 2, ..Outcome::default() };
        let value = number.as_f64().unwrap_or_default();
        let shown = || Value::Number(number.clone());
        // A bound of an integer counts without its fraction.
        let bound = |bound: f64| if is_integer(number) { bound.trunc() } else { bound };
        let out_of_range = |value: f64, what: &str| {
            self.range_fault(kind, limits.format, value, what).map(|text| self.unplaced(text))
        };
        out_of_range(value, "Checked").into_iter().for_each(|fault| outcome.add(fault));
        if let Some(factor) = limits.multiple_of {
            out_of_range(factor, "MultipleOf").into_iter().for_each(|fault| outcome.add(fault));
            if factor <= 0.0 {
                let path = self.path.as_str();
                let text =
                    format!("factor MultipleOf declared for {path} must be positive: {factor}");
                outcome.add(objects::validation::FieldError::invalid(self.field(), factor, text));
            } else if !is_multiple(number, factor) {
                outcome
                    .add(self.invalid(shown(), format_args!("should be a multiple of {factor}")));
            }
        }
        if let Some(least) = limits.minimum.map(bound) {
            let (exclusive, words) = (limits.exclusive_minimum, "greater than");
            if value < least || exclusive && value <= least {
                let or_equal = if exclusive { "" } else { " or equal to" };
                let text = format_args!("should be {words}{or_equal} {least}");
                outcome.add(self.invalid(shown(), text));
            }
        }
        if let Some(most) = limits.maximum.map(bound) {
            let (exclusive, words) = (limits.exclusive_maximum, "less than");
            if value > most || exclusive && value >= most {
                let or_equal = if exclusive { "" } else { " or equal to" };
                let text = format_args!("should be {words}{or_equal} {most}");
                outcome.add(self.invalid(shown(), text));
            }
        }
        outcome
    }

    /// The message about a number that its type or format cannot hold.
    fn range_fault(
        &self,
        kind: Type,
        format: Option<&str>,
        value: f64,
        what: &str,
    ) -> Option<String> {
        let fits = match (kind, format) {
            (Type::Integer, Some("int32")) => {
                value.fract() == 0.0 && (-2_147_483_648.0..=2_147_483_647.0).contains(&value)
            }
            (Type::Integer, _) => value.fract() == 0.0 && value.abs() < 9_223_372_036_854_775_808.0,
            (Type::Number, Some("float")) => value.abs() <= f64::from(f32::MAX),
            _ => true,
        };
        let format = match format {
            Some(format) => format!("with format {format}"),
            None => "(default format)".to_owned(),
        };
        let path = self.path.as_str();
        (!fits)
            .then(|| format!("{what} value must be of type {} {format} in {path}", kind.as_str()))
    }
}

fn is_multiple(number: &Number, factor: f64) -> bool {
    match number.as_i64() {
        Some(value) if factor >= 1.0 => value % (factor as i64) == 0,
        _ => {
            let value = number.as_f64().unwrap_or_default();
            is_whole(if factor < 1.0 { 1.0 / factor * value } else { value / factor })
        }
    }
}
