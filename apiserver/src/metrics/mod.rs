//! `/metrics`, with upstream's metric names.

mod component;
mod requests;

pub use component::component_metrics;
pub use requests::{Metrics, RequestLabels};
