//! KMS v2: envelope encryption with a key that a plug-in holds.
//!
//! The plug-in encrypts one random seed per process and key. Each value has a key of its own, derived
//! from that seed, and carries the encrypted seed, so reads and writes rarely wait for the plug-in.

mod envelope;
mod plugin;
mod provider;
#[cfg(test)]
mod provider_test;

pub use plugin::Error;
pub use provider::Kms;
