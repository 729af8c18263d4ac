//! Delivery of changes to watchers.
//!
//! One [`Hub`] per store. A watcher is either *synced* (the hub sends it each change as it is
//! applied) or *catching up* (a task of its own feeds it from history, because it started in the
//! past or its channel was full). Applying a change never waits for a watcher.

mod catch_up;
mod hub;
mod index;

pub use hub::Hub;

#[cfg(test)]
mod hub_test;
