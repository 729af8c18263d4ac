//! The one bound on the memory of all connections, in the process and in the kernel.
//!
//! ```text
//! sockets, bodies ──► holders ──► a sweep measures them ──► policy names those to end
//!                        ▲               │
//!     new connections and requests wait for room in the ledger
//! ```
//!
//! A *holder* is a client's connection, or one of its HTTP/2 streams. It has one task, and is ended by dropping that
//! task's future. The code that serves a request finds its holder in a task-local variable, so every connection to an
//! endpoint counts, whichever filter opens it.
//!
//! The kernel's queues and the unsent pieces of responses are measured. The buffers inside hyper and rustls are
//! estimated. Between two sweeps, each newcomer counts with a reserve.
//!
//! Rejected: reserving the worst case of each request, which admits only a few hundred quiet WebSockets; and small
//! fixed socket buffers, which make every distant client slow.

mod bodies;
mod entrance;
mod holder;
mod kernel;
mod ledger;
mod policy;
mod progress;
mod relay;
mod socket;
mod surplus;
mod sweep;

pub use bodies::{Paced, admit_request, paced};
pub use entrance::Entrance;
pub(crate) use holder::Holder;
pub use holder::{charge_to, charge_to_tenant};
pub(crate) use ledger::STREAM_WINDOW;
pub use ledger::{CONNECTION_WINDOW, Ledger, MAX_STREAMS, Usage};
pub(crate) use policy::network;
pub use relay::relay;
pub(crate) use socket::{Gauge, GaugedSocket, Side};
