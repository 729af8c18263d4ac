//! Servers with security settings of their own.

mod audit;
mod authentication;
mod encryption;
mod flow_control;
pub mod setup;
