//! Deterministic simulation of a whole cluster in one thread, from one seed.
//!
//! ```text
//!            ┌ member: runtime ┐ ┌ member ┐ ┌ member ┐   each with a clock and a disk of its own
//!  clients ──┤ the store as it │ │        │ │        │
//!            │ is in production│ │        │ │        │
//!            └───────▲─────────┘ └───▲────┘ └───▲────┘
//!                    └─────── network ─┴──────────┘        messages due, in order
//!  faults ──► members, disks, clocks, network               invariants looked at after every step
//! ```
//!
//! It runs the product's code: the store with openraft and tokio, over an injected disk and
//! network. Each member has its own tokio runtime, whose clock only advances by the steps of
//! [`run`]: so a crash is the end of that runtime, a slow clock a shorter step, and a paused
//! process no step. Random numbers and clock of the process come from the seed ([`determinism`]),
//! hence runs are exactly reproducible; each run has its own process ([`runner`]).
//!
//! In the first phase the faults of the seed's [`plan`] are injected; safety is checked after every
//! step ([`invariants`]). Then the faults end, and the cluster must serve again within a time limit
//! ([`recovery`]), in some seeds also over a [`slow_link`]. Finally the clients' history is checked
//! ([`crate::check`]). Some seeds then run a second cluster, in which a directory [`returns`].
//!
//! Not simulated: sockets and gRPC (covered by the chaos tests), and the write-behind database,
//! which has its own threads.

mod clients;
mod command;
mod data_faults;
mod determinism;
mod disk;
mod faults;
mod invariants;
mod lost_disks;
mod member;
mod network;
mod peer;
mod plan;
mod random;
mod recovery;
mod returns;
mod run;
mod runner;
mod slow_link;
mod snapshot_race;
mod votes;
mod watchers;

pub use command::{Arguments, run};
pub use random::Random;
