//! The record of what a cluster's clients did, its forms, and the wait until the cluster is quiet.

mod activity;

pub use activity::{Activity, Busy, NotQuiet, Work};
