//! Robustness tests of the store: fault injection, and checkers for the recorded histories.
//!
//! [`simulation`] runs whole clusters in one thread from a seed; [`chaos`] runs real processes and
//! injects faults into their disks, network and machines. Both record a [`history`], which
//! [`check`] verifies.

pub mod chaos;
pub mod check;
mod damage;
pub mod history;
pub mod simulation;
pub mod traffic;
