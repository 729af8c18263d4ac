//! Pods.

mod cells;
mod deletion;
mod ephemeral;
mod gated;
mod label_keys;
mod qos;
mod resize;
mod status;
mod strategy;
mod subresource;
mod update;
mod validate;

pub(crate) use qos::class as qos_class;
pub(super) use strategy::row;
