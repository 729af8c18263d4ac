//! Fast path for Range, Put, Txn and DeleteRange.
//!
//! The general path (router, layers, tonic) boxes a call's bodies and futures some ten times and
//! runs a state machine for each; for a small read that costs more than the read itself. Here the
//! path is compared, the message decoded, the store called and its response encoded.
//! The rules of the protocol are the same code on both paths, in [`super::calls`].

mod front;
#[cfg(test)]
mod front_test;
mod pieces;
mod unary;

pub use front::Front;

pub(super) use front::FastPath;
