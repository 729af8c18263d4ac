//! `cache`: responses kept for their TTL.

mod options;
mod plugin;
mod store;

pub use plugin::setup;
