//! `coracle kubelet`, also under the name `kubelet`: a node that joins an existing cluster and renews its
//! own certificates.

mod network;
mod options;
mod run;
mod unsupported;

use clap::Parser;

use crate::logging::LogOptions;

pub use self::network::ranges;
pub use self::options::{Options, label, taint};
pub use self::run::run;
pub use self::unsupported::refuse as refuse_unsupported;

/// Command line under the name `kubelet`.
#[derive(Debug, Parser)]
#[command(name = "kubelet", version, about = "Run a node that joins an existing cluster")]
pub struct Cli {
    #[command(flatten)]
    pub log: LogOptions,
    #[command(flatten)]
    pub options: Options,
}
