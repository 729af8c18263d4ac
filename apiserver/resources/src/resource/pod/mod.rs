//! Pods.

mod cells;
mod deletion;
mod ephemeral;
mod gated;
mod label_keys;
mod resize;
mod status;
mod strategy;
mod subresource;
mod update;
mod validate;

pub(super) use strategy::row;
