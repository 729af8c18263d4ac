//! `coracle kubelet`, also under the name `kubelet`: a node that joins an existing cluster and renews its
//! own certificates.

mod common;
mod config_file;
mod network;
mod options;
mod resources;
mod run;
mod serving;
mod settings;

use clap::Parser;

use crate::logging::LogOptions;

pub use self::common::CommonOptions;
pub use self::config_file::{arguments as arguments_of_file, read as read_file};
pub use self::network::ranges;
pub use self::options::{Options, label, taint};
pub use self::run::{Joining, run, run_joining};
pub use self::settings::{Setting, translate, without_flag};

/// Command line under the name `kubelet`.
#[derive(Debug, Parser)]
#[command(name = "kubelet", version, about = "Run a node that joins an existing cluster")]
pub struct Cli {
    #[command(flatten)]
    pub log: LogOptions,
    #[command(flatten)]
    pub options: Options,
}
