//! `/metrics` of the controller manager and the scheduler when they run alone.

use axum::response::IntoResponse;
use base::metrics::{CONTENT_TYPE, Process, page};
use prometheus_client::registry::Registry;

/// The metrics of `registry`, and those of this process.
pub fn component_metrics(registry: &Registry) -> axum::response::Response {
    let mut own = Registry::default();
    own.register_collector(Box::new(Process));
    ([(http::header::CONTENT_TYPE, CONTENT_TYPE)], page(registry) + &page(&own)).into_response()
}
