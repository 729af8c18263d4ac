//! Runs programs as a user who is not root.

use std::ffi::OsStr;
use std::os::unix::process::CommandExt;
use std::process::Command;

use crate::client::run;

/// User and group id of `nobody`.
pub(crate) const NOBODY: u32 = 65534;

/// A command of `nobody`.
pub fn as_nobody(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.uid(NOBODY).gid(NOBODY).current_dir("/");
    command
}

/// True if the kernel lets users create the namespaces that containers need. If not, the test is to be skipped; under
/// `CI` it fails.
pub fn users_can_create_namespaces() -> bool {
    let mut attempt = as_nobody("unshare");
    attempt.args(["--user", "--map-root-user", "--mount", "--net", "--pid", "--fork"]);
    let answer = run(attempt.args(["mount", "-t", "proc", "proc", "/proc"]), "");
    if !answer.succeeded() {
        let message = format!("users cannot create namespaces on this host: {answer:?}");
        assert!(std::env::var_os("CI").is_none(), "{message}");
        eprintln!("SKIPPED: {message}");
    }
    answer.succeeded()
}
