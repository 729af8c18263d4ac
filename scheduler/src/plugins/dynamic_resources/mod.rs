//! The DynamicResources plug-in: devices from ResourceSlices for the ResourceClaims of a pod.
//!
//! `inventory` has the published devices, `usage` what is allocated of them, `request` what a claim
//! asks for. `search` picks devices on one node, `allocation` turns picks into a claim's status, and
//! `write` stores it. From Reserve until the cache shows that write, the allocation is assumed.

mod allocation;
mod capacity;
mod inventory;
mod needs;
mod plugin;
mod request;
mod search;
mod selector;
#[cfg(test)]
mod tests;
mod usage;
mod write;

pub use plugin::DynamicResources;
