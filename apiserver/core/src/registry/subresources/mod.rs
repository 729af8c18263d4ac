//! Subresources with a body or rules of their own.

mod binding;
mod budget;
mod eviction;
mod scale;

pub use binding::bind;
pub use budget::{disrupt, is_guarded, mark_evicted};
pub use eviction::eviction_options;
pub use scale::scale_fault;
