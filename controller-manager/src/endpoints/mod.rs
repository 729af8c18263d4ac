//! Endpoints and EndpointSlices: the addresses of the Pods behind each Service.
//!
//! `backends` selects a Service's Pods and resolves its ports on them; `subsets` and `slices` build
//! the two kinds of objects, each written by its own controller. Services without a selector are
//! ignored: their endpoints come from elsewhere.

mod backends;
mod handlers;
mod slice_controller;
mod slices;
mod subset_controller;
mod subsets;

pub use slice_controller::run as run_slices;
pub use subset_controller::run as run_subsets;
