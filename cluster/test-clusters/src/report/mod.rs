//! The record of what a cluster's clients did, its forms, and the wait until the cluster is quiet.
//!
//! ```text
//! API server ─► recorder ─► observed ─► record ─► model ─► text, JSON, role, html
//!                  └──────► activity ─► quiet
//! ```

mod activity;
mod command;
mod html;
mod loops;
mod model;
mod observed;
mod permissions;
mod record;
mod recorder;
pub(crate) mod role;
mod table;
mod text;

pub use self::activity::{Activity, Busy, NotQuiet, Work};
pub use self::command::{QuietCommand, ReportCommand, ReportFile, output_file, write_file};
pub use self::html::page_of;
pub use self::model::{
    Action, Change, ChangeKind, Downtime, Entry, Field, Loop, Refused, Report, Run, Target,
    UserKind,
};
pub use self::recorder::Recorder;
pub use self::text::print_summary;
