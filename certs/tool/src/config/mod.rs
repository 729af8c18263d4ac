//! Signing configurations and their profiles.

mod profile;
mod signing;

pub(crate) use profile::{Profile, parse_time};
pub(crate) use signing::{SigningConfig, UnknownProfile};
