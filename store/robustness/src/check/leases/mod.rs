//! Checks of leases.

mod check;
mod lifetimes;

pub(super) use check::check;
pub(super) use lifetimes::Lifetimes;
