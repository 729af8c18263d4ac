//! The built-in image registry of `coracle up --registry`, and the command that lists and prunes its images.
//!
//! ```text
//! docker push, ko, Tilt ─► localhost:PORT ─► request ─► api ─► upload, storage ◄─ `coracle registry`
//! the node's pulls ──────┘
//! ```
//!
//! It has no login, so it listens on loopback alone. The nodes of `up` pull in this process, on the host's network,
//! and so know an image by the name under which it was pushed (docs/adr/0076).

mod api;
mod command;
mod error;
mod hosting;
mod manifest;
mod names;
mod options;
mod part;
mod port;
mod prune;
mod request;
mod storage;
#[cfg(test)]
mod tests;
mod upload;

pub use self::command::{Arguments, run};
pub use self::options::LocalRegistryOptions;
pub(crate) use self::part::LocalRegistry;
