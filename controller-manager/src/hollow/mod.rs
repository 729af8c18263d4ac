//! Stand-ins for a cluster whose pods are hollow, without which charts would wait for ever: volumes without
//! data, addresses for load balancers, and an end for Helm's hooks.

mod hooks;
mod load_balancer;

use crate::context::Context;

/// Runs until cancelled.
pub async fn run(context: Context) {
    let volumes = crate::volume::run_hollow(&context);
    tokio::join!(volumes, load_balancer::run(&context), hooks::run(&context));
}
