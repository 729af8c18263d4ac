//! etcd's flags, environment variables and configuration file, and the settings of a member that they give.
//!
//! ```text
//! arguments ─┐
//! ETCD_* ────┼─ sources ── settings
//! YAML ──────┘  (one table of flags)
//! ```

pub mod completion;
pub mod config_file;
pub mod flags;
pub mod help;
pub mod log;
pub mod reader;
pub mod security;
pub mod settings;
#[cfg(test)]
mod settings_test;
pub mod sources;
pub mod urls;
