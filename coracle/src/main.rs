//! Entry point of the binary.
//!
//! A pod's shim must fork before any thread exists, so `main` checks for it first, before an async runtime
//! is created.

mod allocator;
mod broken_pipe;
mod choice;
mod cli;
mod completion;
mod exit;
mod go_flags;
mod help;
mod kind;
mod kubeadm;
mod operate;
mod program;
mod snapshots;
mod up;
mod version;

use std::process::ExitCode;

use cluster::clean;
use cluster::host::shell;

/// Hidden command that runs the shim process of one pod.
const SHIM: &str = "shim";

#[global_allocator]
static ALLOCATOR: allocator::Mimalloc = allocator::Mimalloc;

fn main() -> ExitCode {
    let arguments: Vec<std::ffi::OsString> = std::env::args_os().collect();
    if arguments.get(1).is_some_and(|first| first == SHIM) {
        let code = container_runtime::containers::shim_main(arguments.into_iter().skip(2));
        return u8::try_from(code).map_or(ExitCode::FAILURE, ExitCode::from);
    }
    if arguments.get(1).is_some_and(|first| first == clean::REAPER) {
        return clean::run_reaper(arguments.into_iter().skip(2));
    }
    if arguments.get(1).is_some_and(|first| first == lifecycle::cluster::ERASER) {
        return clean::eraser::run(arguments.into_iter().skip(2));
    }
    if network::cni::is_plugin_call() {
        return network::cni::plugin_main();
    }
    broken_pipe::install();
    shell::raise_open_files();
    program::run(arguments)
}
