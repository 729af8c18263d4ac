//! Runs programs as a user who is not root.

use std::ffi::OsStr;
use std::os::unix::process::CommandExt;
use std::process::Command;

use crate::require_root;

/// User and group id of `nobody`.
pub(crate) const NOBODY: u32 = 65534;

/// A command of `nobody`.
pub fn as_nobody(program: impl AsRef<OsStr>) -> Command {
    require_root();
    let mut command = Command::new(program);
    command.uid(NOBODY).gid(NOBODY).current_dir("/");
    command
}
