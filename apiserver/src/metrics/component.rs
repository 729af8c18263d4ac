//! `/metrics` of the controller manager and the scheduler when they run alone.

use std::fmt::Write;

use axum::response::IntoResponse;
use http::StatusCode;
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;

use super::process;
use super::prometheus_text::{CONTENT_TYPE, from_open_metrics};

/// The metrics of `registry`, and those of this process.
pub fn component_metrics(registry: &Registry) -> axum::response::Response {
    match render(registry) {
        Ok(text) => ([(http::header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

fn render(registry: &Registry) -> Result<String, std::fmt::Error> {
    let mut text = String::new();
    encode(&mut text, registry)?;
    let (mut text, usage) = (from_open_metrics(&text), process::usage());
    for (name, kind, value) in [
        ("cpu_seconds_total", "counter", usage.cpu_seconds),
        ("resident_memory_bytes", "gauge", usage.resident_bytes as f64),
        ("open_fds", "gauge", usage.open_fds as f64),
        ("start_time_seconds", "gauge", process::start_time().unwrap_or_default()),
    ] {
        writeln!(text, "# TYPE process_{name} {kind}\nprocess_{name} {value}")?;
    }
    Ok(text)
}
