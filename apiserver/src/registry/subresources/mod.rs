//! Subresources with a body or rules of their own.

mod binding;
mod eviction;
mod scale;

pub use binding::bind;
pub use eviction::eviction_options;
pub use scale::scale_fault;
