//! `coracle apiserver`, also under the name `kube-apiserver`: the API alone, on an external etcd.

mod flags;
mod options;
mod run;

use clap::Parser;

use crate::logging::LogOptions;

pub use self::flags::translate;
pub use self::options::Options;
pub use self::run::run;

/// Command line under the name `kube-apiserver`.
#[derive(Debug, Parser)]
#[command(name = "kube-apiserver", version, about = "Serve the Kubernetes API on an external etcd")]
pub struct Cli {
    #[command(flatten)]
    pub log: LogOptions,
    #[command(flatten)]
    pub options: Options,
}
