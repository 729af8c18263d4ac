//! The built-in image registry of `coracle up --registry`, as a part of the process.
//!
//! It has no login, so it listens on loopback alone. The nodes of `up` pull in this process, on the host's network,
//! and so know an image by the name under which it was pushed (docs/adr/0076).

mod hosting;
mod part;

pub use self::part::LocalRegistry;
