//! Extenders: HTTP servers that filter and score nodes, and may bind pods.
//!
//! No request is sent under the scheduler's mutex. A pod's cycle runs twice instead: once to find the
//! nodes to offer, and once, on the state of that later moment, with the answers as a plug-in.

mod advice;
mod calls;
mod settings;

pub(crate) use advice::Advice;
pub(crate) use calls::consult;
pub use settings::Extender;
