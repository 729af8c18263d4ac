//! Subresources with a body or rules of their own.

mod binding;
mod eviction;
mod scale;

pub use binding::bind;
pub use eviction::eviction_options;
pub use scale::{copy_preconditions, scale_fault, scale_of, scale_with, set_replicas};
