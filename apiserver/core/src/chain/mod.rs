//! The handler chain: the steps of every request around its handler.
//!
//! panic → request info → authentication → audit → impersonation → flow control → authorization → body
//! limit → time limit → handler → warnings → metrics. Plain functions run the steps, instead of a tower
//! of layers, because the order is the contract and should be easy to read.

mod beside;
mod body;
mod controls;
mod deadline;
mod gate;
mod handle;
mod impersonation;
mod intercepted;

pub use beside::{RecordedPath, audited};
pub use controls::for_administrators;
pub use handle::router;
