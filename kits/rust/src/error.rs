//! Failures of a start or a command.

use std::fmt;
use std::io;
use std::path::PathBuf;

/// A failed start or command, with the program's own message.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    #[error("cannot run {}; set CORACLE to the program's path, or add it to PATH", .binary.display())]
    Run { binary: PathBuf, source: io::Error },
    #[error("{} test-cluster did not start:\n{log}", .binary.display())]
    Start { binary: PathBuf, log: String },
    #[error("coracle test {arguments} failed:\n{message}")]
    Command { arguments: String, message: String },
    #[error("coracle prints other JSON than this kit expects; use the same version of both")]
    Output(#[from] serde_json::Error),
    #[error("cannot read the cluster's kubeconfig")]
    Kubeconfig(#[source] Box<kube::config::KubeconfigError>),
    #[error("cannot exchange data with coracle")]
    Io(#[from] io::Error),
}

/// Tests show errors by `unwrap` or `?`, where the derived form would put a whole log on one line.
impl fmt::Debug for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match std::error::Error::source(self) {
            Some(source) => write!(formatter, "{self}: {source}"),
            None => write!(formatter, "{self}"),
        }
    }
}
