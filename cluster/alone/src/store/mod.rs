//! `coracle store`, also under the name `etcd`: one store member, configured by etcd's flags, environment
//! variables and configuration file.
//!
//! ```text
//! arguments ─┐
//! ETCD_* ────┼─ sources ── settings ── member: sockets, certificates, data, listeners
//! YAML ──────┘  (one table of flags)   (all pure up to here)
//! ```

mod bind;
mod completion;
mod config_file;
mod data_dir;
mod flags;
mod help;
mod log;
mod member;
mod notify;
mod peer_address;
mod reader;
mod run;
mod security;
mod settings;
#[cfg(test)]
mod settings_test;
mod sources;
mod tls;
mod urls;

pub use self::completion::command;
pub use self::run::run;
pub use self::settings::ProgramName;
