//! Scanner of TLS servers: connectivity and certificates.
//!
//! It has CFSSL's scanner families that concern certificates. Probing ciphers, curves and session
//! tickets is left to dedicated tools.

mod chain;
mod command;
mod families;
mod report;

pub(crate) use command::COMMAND;
pub(crate) use families::{Scan, describe};
