//! CustomResourceDefinitions at work: which resources are served, the status of each definition, and
//! the deletion of its objects.
//!
//! ```text
//! cache of definitions ─► Known ─► rows to serve      first, so that who sees Established can begin
//!                                ├► statuses to write
//!                                └► definitions to clean up ─► delete objects ─► remove finalizer
//! ```
//!
//! `known` decides and does no IO. Each apiserver of a cluster does this for itself; they come to the
//! same statuses, and whoever writes second writes nothing.

mod cleanup;
mod known;
mod run;
mod write;

pub use run::Definitions;
