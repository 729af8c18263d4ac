//! Tests of the commands, run as programs.

mod cluster;
mod common;
mod refusals;
mod remote;
mod revocation;
mod stock;
