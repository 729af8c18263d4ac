//! The bound on the memory of unfinished request heads and ClientHellos, over all listeners of a process.
//!
//! Anybody can send these, since they come before authentication. A connection's [`Meter`] estimates what the
//! parsers hold, and claims that in a pool. A full pool closes the connections whose heads began first: a real
//! client finishes within a round trip or two. Ordinary heads have a pool of their own, so large ones never
//! displace them, and one that arrives in one piece touches no pool.
//!
//! Rejected: refusing newcomers while a pool is full, which lets a few slow clients keep everybody out.

mod frames;
mod meter;
mod pool;
mod stream;

pub(crate) use meter::{Exchange, Meter};
pub(crate) use stream::Metered;
