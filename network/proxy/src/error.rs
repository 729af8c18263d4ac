//! Errors of programming the kernel.

use std::io;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot {operation}: {cause}")]
    Io { operation: String, cause: io::Error },
    #[error("the program {0} is not installed")]
    NoProgram(String),
    #[error("{program} failed: {output}")]
    Program { program: String, output: String },
    #[error("the kernel has not loaded the module {0}, and modprobe cannot load it")]
    NoModule(&'static str),
    #[error("a host has room for one proxy in this mode, and {0}")]
    Occupied(&'static str),
}

impl Error {
    pub(crate) fn io(operation: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        move |cause| Self::Io { operation: operation.into(), cause }
    }
}
