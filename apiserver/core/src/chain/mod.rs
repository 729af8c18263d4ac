//! The handler chain: the tower middleware around every route of the API.
//!
//! `stack.rs` lists the steps in their order. A step is an async function of the request and the rest of the chain
//! (`step.rs`), and the request's type says how far it has come (`stages.rs`).

mod beside;
mod body;
mod deadline;
mod dispatch;
mod gate;
mod impersonation;
mod intercepted;
mod reception;
mod resource;
mod stack;
mod stages;
mod step;
mod trail;

pub use beside::{RecordedPath, audited};
pub use dispatch::{ApiRequest, no_route};
pub use resource::serve_resource;
pub use stack::{around, for_administrators};
