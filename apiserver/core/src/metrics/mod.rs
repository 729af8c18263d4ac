//! `/metrics`, with upstream's metric names.

mod component;
mod labels;
mod notes;
mod page;
mod requests;

pub use component::component_metrics;
pub use labels::Labels;
pub use notes::{End, Waiting, note_end, with_notes};
pub use page::{CertificateEnds, Metrics, Outages};
