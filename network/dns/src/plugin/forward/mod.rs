//! `forward`: queries passed to other servers, over UDP, TCP or TLS.

mod options;
mod plugin;
mod upstream;

pub use plugin::setup;
