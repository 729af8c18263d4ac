//! Plug-ins that announce themselves by a socket in `plugins_registry/`: CSI drivers, DRA drivers and
//! device plug-ins.

mod handshake;
mod registry;
mod watcher;

pub use registry::Registry;
pub use watcher::run;
