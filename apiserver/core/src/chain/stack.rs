//! The order of the chain's steps.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::routing::{MethodRouter, Route, any_service};
use http::Request;
use tower::ServiceBuilder;
use tower::layer::layer_fn;

use super::deadline::limit_time;
use super::dispatch::{delegate, to_controls, to_routes};
use super::gate::{audit, authenticate, authorize, control_flow, impersonate, require_masters};
use super::reception::{catch_panic, describe, describe_control, encode, measure};
use super::stages::{Authorized, Received};
use super::step::{Next, step};
use crate::state::State;

/// Puts the chain around each of `routes`, and around their fallback and their 405s.
pub fn around(routes: Router, state: Arc<State>) -> Router {
    // Without this, axum would build the handler and its layers anew for each request.
    let routes: Router = routes.with_state(());
    routes.clone().layer(layer_fn(move |route: Route| {
        let state = state.clone();
        ServiceBuilder::new()
            .layer(step(move |request, next| describe(state.clone(), request, next)))
            .layer(step(measure))
            .layer(step(encode))
            .layer_fn(gate)
            .layer(step(limit_time))
            .layer(step(delegate))
            .service(to_routes(route, routes.clone()))
    }))
}

/// The steps that decide whether a request is served, and as whom.
fn gate(next: Next<Authorized>) -> Next<Box<Received>> {
    ServiceBuilder::new()
        .layer(step(catch_panic))
        .layer(step(authenticate))
        .layer(step(audit))
        .layer(step(impersonate))
        .layer(step(control_flow))
        // Again, so that the audit records a handler's panic as the 500 that its client gets.
        .layer(step(catch_panic))
        .layer(step(authorize))
        .service(next)
}

/// Puts the gate around a cluster's `controls`, which have no time limit and are not counted in the API's metrics.
pub fn for_administrators(controls: Router, state: Arc<State>) -> MethodRouter {
    let guarded: Next<Request<Body>> = ServiceBuilder::new()
        .layer(step(move |request, next| describe_control(state.clone(), request, next)))
        .layer_fn(gate)
        .layer(step(require_masters))
        .service(to_controls(controls));
    any_service(guarded)
}
