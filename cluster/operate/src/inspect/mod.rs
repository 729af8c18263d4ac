//! The commands that look at a cluster and change nothing: `status`, `logs` and `bundle`.
//!
//! ```text
//! data directory ─┐
//! the API ────────┼─► report ─► status ─┐
//! endpoint ───────┤                     ├─► redaction ─► bundle
//! file, journal ──┴─► log_source ─► logs┘
//! ```
//!
//! Each source may be missing, and each request has a time limit: they are needed most when a cluster is broken
//! (`docs/design/process.md`).

mod bin;
pub mod bundle;
mod disk;
mod log_source;
pub mod logs;
mod machine;
pub(crate) mod objects;
pub mod published;
mod redaction;
pub(crate) mod report;
mod rows;
pub mod status;
