//! Entry point of the binary.
//!
//! A pod's shim must fork before any thread exists, so `main` checks for it first, before an async runtime
//! is created.

#[cfg(all(test, feature = "node"))]
mod advice_test;
mod allocator;
mod broken_pipe;
mod choice;
mod cli;
mod completion;
mod exit;
mod habits;
mod help;
#[cfg(feature = "node")]
mod node;
mod program;
mod snapshots;
mod test_commands;
mod version;
#[cfg(not(feature = "node"))]
mod without_node;

use std::process::ExitCode;

use run_process::host::shell;

#[cfg(not(feature = "node"))]
use self::without_node as node;

fn main() -> ExitCode {
    base::memory::set_release(allocator::release);
    let arguments: Vec<std::ffi::OsString> = std::env::args_os().collect();
    if let Some(code) = node::run_helper(&arguments) {
        return code;
    }
    // SAFETY: no thread has been started yet.
    unsafe { local::service::notify::take_socket() };
    // SAFETY: as above.
    unsafe { local::choice::confinement::clear_variables() };
    broken_pipe::install();
    shell::raise_open_files();
    program::run(arguments)
}
