//! The way of a request from a route over its Service to a pod's socket.

pub mod attachments;
pub mod gateways;
pub mod ingresses;
pub mod isolation;
pub mod policies;
pub mod ports;
pub mod requests;
pub mod routes;
pub mod services;
pub mod shared_ports;
mod stand_in;
