//! Janitors: small processes that clean up when this one ends, however it ends.
//!
//! A janitor waits for the end of a pipe, which the kernel closes even after `kill -9`. It is a shell, which costs
//! less than a second copy of this program and is not hit by a signal to all programs of that name.

use std::ffi::OsStr;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::Context;
use tempfile::TempDir;

/// The last line on the pipe names the process to end.
const WAIT: &str = "trap '' HUP INT QUIT TERM; PATH=$PATH:/bin:/usr/bin; target=
while read -r line; do target=$line; done";
const REMOVE: &str = r#"rm -rf -- "$1""#;
/// Two seconds between the signals.
const END: &str = r#"[ -n "$target" ] && kill -s TERM -- "$target" || exit
for _ in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do
  kill -s 0 -- "$target" || exit; sleep 0.1
done
kill -s KILL -- "$target""#;

/// Dropping it lets it do its work, and waits for that.
#[derive(Debug)]
pub struct Janitor(Child);

impl Janitor {
    /// One that ends the target of [`Self::aim`].
    pub fn of_process() -> anyhow::Result<Self> {
        Self::start(END, "")
    }

    fn start(work: &str, argument: impl AsRef<OsStr>) -> anyhow::Result<Self> {
        let mut command = Command::new("/bin/sh");
        command.arg("-c").arg(format!("{WAIT}\n{work}")).arg("janitor").arg(argument);
        // It keeps standard output, so whoever reads that to its end knows that all is cleaned up.
        command.stdin(Stdio::piped()).stderr(Stdio::null()).process_group(0);
        command.spawn().map(Self).context("cannot start /bin/sh, which cleans up after the cluster")
    }

    /// Names a process, a process group by a negative number, or none.
    pub fn aim(&mut self, target: Option<i32>) -> anyhow::Result<()> {
        let line = target.map(|target| target.to_string()).unwrap_or_default() + "\n";
        let pipe = self.0.stdin.as_mut().expect("it is open until the drop");
        pipe.write_all(line.as_bytes()).context("the shell that cleans up has ended")
    }
}

impl Drop for Janitor {
    fn drop(&mut self) {
        // `wait` closes the pipe.
        if let Err(error) = self.0.wait() {
            tracing::warn!(%error, "cannot wait for a janitor");
        }
    }
}

/// A private temporary directory that does not outlive this process.
#[derive(Debug)]
pub struct Scratch {
    directory: TempDir,
    _janitor: Option<Janitor>,
}

impl Scratch {
    pub fn create() -> anyhow::Result<Self> {
        let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
        let directory =
            tempfile::Builder::new().prefix("coracle-test-").permissions(private).tempdir();
        let directory = directory.context("cannot create a temporary directory; check TMPDIR")?;
        let _janitor = Some(Janitor::start(REMOVE, directory.path())?);
        Ok(Self { directory, _janitor })
    }

    /// On a host without a shell, the directory outlives a signal.
    pub(crate) fn of(directory: TempDir) -> Self {
        Self { _janitor: Janitor::start(REMOVE, directory.path()).ok(), directory }
    }

    pub fn path(&self) -> &Path {
        self.directory.path()
    }
}
