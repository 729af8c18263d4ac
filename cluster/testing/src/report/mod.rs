//! The record of what a cluster's clients did, its forms, and the wait until the cluster is quiet.
//!
//! ```text
//! API server ─► recorder ─► observed ─► record ─► model ─► text, JSON, role, html
//!                  └──────► activity ─► quiet
//! ```

mod activity;
mod command;
mod fields;
mod html;
mod loops;
mod model;
mod observed;
mod permissions;
mod record;
mod recorder;
mod role;
mod table;
mod text;

pub use activity::{Activity, Busy, NotQuiet, Work};
pub use command::{QuietCommand, ReportCommand, ReportFile};
pub use model::Report;
pub use recorder::Recorder;
pub use text::print_summary;
