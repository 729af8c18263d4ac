//! Costs, in upstream's units: estimates from the greatest sizes of data, and what an evaluation
//! takes.

mod charge;
mod estimate;
mod range;

pub use range::Range;

pub(crate) use charge::{Charge, of_equality, of_regex};
pub(crate) use estimate::estimate;

/// Costs of making a list, a map or an object.
pub(crate) const LIST: u64 = 10;
pub(crate) const MAP: u64 = 30;
pub(crate) const OBJECT: u64 = 40;

/// Cost of reading a character.
const CHARACTER: f64 = 0.1;

/// Cost of a character in a regular expression, for each character of the text.
const PATTERN: f64 = 0.25;

/// Cost of a check of access, of which an expression can have two.
const CHECK: u64 = 350_000;

/// The cost of reading a selector: at most one requirement for each two characters.
fn of_selector(length: Range) -> Range {
    let requirements = length.scaled(0.5).scaled((LIST + OBJECT) as f64);
    Range::exactly(LIST).plus(length.scaled(CHARACTER)).plus(requirements)
}
