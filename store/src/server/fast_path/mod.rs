//! Fast path for Range, Put, Txn and DeleteRange.
//!
//! The general path (router, layers, tonic) boxes a call's bodies and futures some ten times and
//! runs a state machine for each; for a small read that costs more than the read itself. Here the
//! path is compared, the message decoded, the same service called and its response encoded.
//! Permissions, metrics and limits are the same code on both paths: [`CallLayer`] and the services.

mod body;
mod front;
#[cfg(test)]
mod front_test;
mod pieces;
mod unary;

pub use front::Front;

pub(super) use front::FastPath;
#[cfg(any(test, feature = "fuzzing"))]
pub(super) use unary::receive;
