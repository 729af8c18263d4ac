//! `/metrics`, with upstream's metric names.

mod component;
mod process;
mod prometheus_text;
mod requests;

pub use component::component_metrics;
pub use prometheus_text::CONTENT_TYPE as METRICS_CONTENT_TYPE;
pub use requests::{Metrics, RequestLabels};
