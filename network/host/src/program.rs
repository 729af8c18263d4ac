//! Programs of the host.

use std::ffi::OsStr;
use std::fs;
use std::io::{self, ErrorKind, Read, Seek};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use nix::sys::memfd::{MFdFlags, memfd_create};

/// Searched after PATH, which a service's environment may cut short.
const SYSTEM_DIRECTORIES: [&str; 4] = ["/usr/sbin", "/sbin", "/usr/local/sbin", "/usr/bin"];
/// The programs limit their own waits for D-Bus and for locks, so one that takes long is most likely short of
/// CPU, and a second try would be no faster. A stop waits for the program, so this is less than systemd
/// allows for the stop of our units.
const TIMEOUT: Duration = Duration::from_secs(90);
const POLL_PAUSE: Duration = Duration::from_millis(5);

/// A program's unsuccessful exit.
#[derive(Debug, thiserror::Error)]
#[error("{name} failed ({status}): {output}")]
struct Failure {
    name: String,
    status: ExitStatus,
    output: String,
}

/// The program's output, if this error of [`run`] is an unsuccessful exit.
pub(crate) fn failure_output(error: &io::Error) -> Option<&str> {
    let failure: &Failure = error.get_ref()?.downcast_ref()?;
    Some(&failure.output)
}

/// Runs a program and returns all that it prints. That is also the error's text if it fails.
pub(crate) fn run(name: &str, arguments: &[impl AsRef<OsStr>]) -> io::Result<String> {
    run_within(TIMEOUT, name, arguments)
}

fn run_within(limit: Duration, name: &str, arguments: &[impl AsRef<OsStr>]) -> io::Result<String> {
    let missing = || io::Error::new(ErrorKind::NotFound, format!("{name} is not installed"));
    let path = find_program(name, std::env::var_os("PATH").as_deref()).ok_or_else(missing)?;
    // A pipe would have to be read while the time is watched.
    let mut output = fs::File::from(memfd_create("output", MFdFlags::MFD_CLOEXEC)?);
    let mut command = Command::new(path);
    base::oom::unprotect(&mut command).args(arguments).stdin(Stdio::null());
    let mut child = command.stdout(output.try_clone()?).stderr(output.try_clone()?).spawn()?;
    let deadline = Instant::now() + limit;
    while child.try_wait()?.is_none() {
        if Instant::now() > deadline {
            child.kill()?;
            child.wait()?;
            let message = format!("{name} did not finish within {} s", limit.as_secs());
            return Err(io::Error::new(ErrorKind::TimedOut, message));
        }
        std::thread::sleep(POLL_PAUSE);
    }
    let (status, mut bytes) = (child.wait()?, vec![]);
    output.rewind()?;
    output.read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    if status.success() {
        return Ok(text.into_owned());
    }
    let output = text.trim().to_owned();
    Err(io::Error::other(Failure { name: name.to_owned(), status, output }))
}

/// The first executable of this name on `path`, else in a system directory. Relative entries of
/// `path` are skipped, because the program runs as root.
pub fn find_program(name: &str, path: Option<&OsStr>) -> Option<PathBuf> {
    let on_path = path.into_iter().flat_map(std::env::split_paths).filter(|dir| dir.is_absolute());
    on_path
        .chain(SYSTEM_DIRECTORIES.iter().map(PathBuf::from))
        .map(|directory| directory.join(name))
        .find(|file| is_executable(file))
}

fn is_executable(file: &Path) -> bool {
    fs::metadata(file).is_ok_and(|data| data.is_file() && data.permissions().mode() & 0o111 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_that_takes_too_long_is_reported_with_the_limit() {
        let error = run_within(Duration::ZERO, "sleep", &["600"]).expect_err("a timeout");
        assert_eq!(error.kind(), ErrorKind::TimedOut);
        assert_eq!(error.to_string(), "sleep did not finish within 0 s");
    }

    #[test]
    fn programs_are_searched_on_path_first() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (first, second) = (dir.path().join("first"), dir.path().join("second"));
        for (directory, name, mode) in
            [(&first, "plain", 0o644), (&second, "plain", 0o755), (&second, "env", 0o755)]
        {
            fs::create_dir_all(directory).expect("a directory");
            fs::write(directory.join(name), "").expect("a file");
            fs::set_permissions(directory.join(name), fs::Permissions::from_mode(mode))
                .expect("a mode");
        }
        let path = std::env::join_paths([Path::new("."), &first, &second]).expect("a PATH");
        for (name, path, expected) in [
            ("plain", Some(path.as_os_str()), Some(second.join("plain"))),
            ("env", Some(path.as_os_str()), Some(second.join("env"))),
            ("plain", None, None),
        ] {
            assert_eq!(find_program(name, path), expected, "{name} on {path:?}");
        }
        assert!(
            find_program("env", None).is_some(),
            "system directories are searched without PATH"
        );
    }
}
