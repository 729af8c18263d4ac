//! The quota controller: counts what a namespace uses. Admission only ever raises that figure.
//!
//! A `tally` is the running total of one resource under one quota. It begins with a consistent list, and the resource's
//! `monitor` keeps it current. A figure is lowered only from a tally that has seen the quota's last charge (`charges`),
//! and the quota is written only if it is unchanged. Admission stores an object and its charge in one transaction, so no
//! count can lose a charge ([design](../../../docs/design/apiserver.md#writes)).

mod charges;
mod controller;
mod counted;
mod monitor;
mod monitors;
mod object;
mod tally;

pub use controller::run;
