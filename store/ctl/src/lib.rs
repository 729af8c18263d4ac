//! etcdctl's and etcdutl's commands over the etcd v3 client protocol.
//!
//! ```text
//! arguments ──▶ command ──▶ connect ──▶ any etcd v3 endpoint
//!                  └──────▶ output      (simple, table, json, fields, protobuf)
//! ```
//!
//! Works against any etcd v3 endpoint. Without `--endpoints` it uses the running cluster of this host,
//! found by its `run.json`. Storage formats are behind the trait [`SnapshotFiles`], which the binary
//! implements.

mod arguments;
mod command;
mod connect;
mod discover;
mod failure;
mod go;
mod output;
mod secret;
mod signals;
mod snapshot_files;
mod stdin;
mod text;
mod txn;

use std::ffi::OsString;
use std::process::ExitCode;

pub use arguments::Arguments;
pub use discover::{Choice, Clusters, Effect};
pub use output::Hash;
pub use signals::end_by_sigpipe;
pub use snapshot_files::{
    Progress, Restore, RestoredAs, SnapshotFiles, SnapshotFormat, SnapshotStatus,
};

pub(crate) use failure::Usage;

use arguments::ProgramName;

/// Program names (`argv[0]`) that select this program.
pub const NAMES: [&str; 3] = ["ctl", "etcdctl", "etcdutl"];

/// Values that the binary provides to this crate.
pub struct Host<'a> {
    pub snapshots: &'a dyn SnapshotFiles,
    pub clusters: &'a dyn Clusters,
    /// The exit code after a request that no quorum has confirmed.
    pub no_quorum_code: ExitCode,
}

/// Parses the command line of the program called by one of [`NAMES`].
pub fn parse(name: &str, arguments: Vec<OsString>) -> Result<Arguments, clap::Error> {
    arguments::parse(ProgramName::named(name), arguments)
}

/// Moves flags of a subcommand behind it, if they are given before it. `words` begins with `ctl`.
pub fn reorder_flags(words: Vec<OsString>) -> Vec<OsString> {
    arguments::reorder(&arguments::program(ProgramName::Ctl), words)
}

/// Prints a parse error or the requested help, and returns the exit code for the program `name`.
pub fn refuse(name: &str, error: &clap::Error) -> ExitCode {
    let code = failure::parse_exit_code(ProgramName::named(name), error);
    if code == 0 && error.use_stderr() {
        // Nothing is left to be done if that cannot be printed either.
        let _ = output::write(error.render().to_string().as_bytes());
    } else {
        let printed = error.print();
        if printed.is_err() && !error.use_stderr() {
            end_by_sigpipe();
        }
    }
    code.into()
}

/// Runs one command and returns the exit code: 0 done, 1 failed, 2 wrong usage; as `etcdctl` and
/// `etcdutl` those of the stock programs.
pub fn run(arguments: Arguments, host: &Host<'_>) -> ExitCode {
    let called = arguments.called;
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("Error: cannot start: {error}");
            return ExitCode::FAILURE;
        }
    };
    match runtime.block_on(command::run(arguments, host)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            if !error.is::<failure::AlreadyReported>() {
                eprintln!("Error: {error:#}");
            }
            if error.is::<failure::NoQuorum>() {
                return host.no_quorum_code;
            }
            failure::exit_code(called, &error).into()
        }
    }
}
