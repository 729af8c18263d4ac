//! Checks of watches.

mod check;
mod coverage;

pub(super) use check::check;
pub(super) use coverage::Coverage;
