//! Child processes, and clusters in the background.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getpid, getppid, setsid};

use crate::exit::{CAUSE_VARIABLE, Cause, Failure};
use crate::files::{self, cannot};
use crate::{choice, data_dir, systemd, wait};

/// Tells a process that [`spawn`] has started it.
pub const DETACHED_VARIABLE: &str = "CORACLE_DETACHED";
/// Time for a cluster to stop, the default grace periods of its pods included.
const STOP_TIMEOUT: Duration = Duration::from_secs(180);
/// The end of a log that an error quotes.
const TAIL_BYTES: u64 = 4096;
const TAIL_LINES: usize = 5;

/// The binary of a process, even if its file has been replaced.
pub fn binary_of(pid: u32) -> PathBuf {
    format!("/proc/{pid}/exe").into()
}

pub fn own_binary() -> PathBuf {
    binary_of(std::process::id())
}

/// A call of a release of Coracle, without the variables that could point it at another store.
pub fn coracle(binary: &Path, words: &[&str]) -> Command {
    let mut command = Command::new(binary);
    command.arg0("coracle").args(words);
    for (name, _) in std::env::vars_os() {
        if name.as_encoded_bytes().starts_with(b"ETCDCTL_") {
            command.env_remove(name);
        }
    }
    command
}

/// Makes the kernel kill the command's process when the thread that starts it ends. Only Linux can.
///
/// A child that outlived a killed command would keep its lock, or write its files, while the user repeats the command.
pub fn tie(command: &mut Command) -> &mut Command {
    let parent = getpid();
    // SAFETY: prctl and getppid are plain system calls.
    unsafe { command.pre_exec(move || end_with(parent)) }
}

/// As [`tie`], from within a forked child. Fails if `parent` has already ended.
pub fn end_with(parent: Pid) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    nix::sys::prctl::set_pdeathsig(Signal::SIGKILL)?;
    // A parent outside the child's PID namespace has no number there.
    let is_alive = [parent, Pid::from_raw(0)].contains(&getppid());
    if is_alive { Ok(()) } else { Err(Errno::ESRCH.into()) }
}

/// Runs a command and returns its output; its messages become the error.
pub fn output(command: &mut Command) -> anyhow::Result<String> {
    Ok(capture(command, |_| None)?.0)
}

/// As [`output`], with the notes and warnings of a command of [`own_binary`] after it.
pub fn output_with_notes(command: &mut Command) -> anyhow::Result<String> {
    let (output, messages) = capture(command, |_| None)?;
    // A note may go on in indented lines.
    let is_note =
        |line: &&str| ["note: ", "warning: ", "  "].iter().any(|start| line.starts_with(start));
    Ok(Vec::from_iter(output.lines().chain(messages.lines().filter(is_note))).join("\n"))
}

/// As [`output`], for a command of [`own_binary`]. The error keeps the [`Cause`] that it had in the child.
pub fn output_with_cause(command: &mut Command) -> anyhow::Result<String> {
    Ok(capture(command.env(CAUSE_VARIABLE, "1"), Cause::from_code)?.0)
}

/// Returns the output and the messages.
fn capture(
    command: &mut Command,
    read_code: fn(i32) -> Option<Cause>,
) -> anyhow::Result<(String, String)> {
    let program = PathBuf::from(command.get_program());
    let output = command.output().with_context(cannot("run", &program))?;
    let messages = String::from_utf8_lossy(&output.stderr).into_owned();
    if let Err(error) = check(&program, output.status, &messages) {
        return Err(match output.status.code().and_then(read_code) {
            Some(cause) => Failure::new(cause, &error.to_string()).into(),
            None => error,
        });
    }
    Ok((String::from_utf8_lossy(&output.stdout).trim().to_owned(), messages))
}

/// Turns the messages of a program that has failed into the error.
fn check(program: &Path, status: ExitStatus, messages: &str) -> anyhow::Result<()> {
    if status.success() {
        return Ok(());
    }
    let is_progress =
        |line: &&str| line.starts_with(choice::ANNOUNCEMENT) || line.ends_with(" ...");
    let lines = messages.lines().filter(|line| !is_progress(line));
    let lines = lines.map(|line| line.trim_start_matches("error: ").trim_start_matches("Error: "));
    match lines.collect::<Vec<_>>().join("\n").trim() {
        "" => bail!("{} ended with {status}", program.display()),
        message => bail!("{message}"),
    }
}

/// Starts a process that outlives this one and its terminal. Its output is appended to `log`.
pub fn spawn(command: &mut Command, log: &Path) -> anyhow::Result<Child> {
    let file = File::options().append(true).create(true).mode(files::PRIVATE).open(log);
    let file = file.with_context(cannot("write", log))?;
    command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
    command.env(DETACHED_VARIABLE, "1");
    // SAFETY: setsid is async-signal-safe.
    unsafe { command.pre_exec(|| Ok(setsid().map(drop)?)) };
    command.spawn().with_context(cannot("run", Path::new(command.get_program())))
}

/// As [`spawn`], and waits until `is_ready`. A process that does not get there is killed.
pub fn start(command: &mut Command, log: &Path, is_ready: &dyn Fn() -> bool) -> anyhow::Result<()> {
    let earlier = fs::metadata(log).map_or(0, |log| log.len());
    let mut child = spawn(command, log)?;
    let outcome = wait::for_start("its start", child.id(), &mut || match child.try_wait()? {
        Some(status) => bail!("it ended with {status}"),
        None => Ok(is_ready()),
    });
    let Err(error) = outcome else { return Ok(()) };
    child.kill().and_then(|()| child.wait())?;
    bail!("{error}\n{}", tail(log, earlier)?)
}

fn tail(log: &Path, from: u64) -> anyhow::Result<String> {
    let (mut file, mut bytes) = (files::open(log)?, Vec::new());
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(TAIL_BYTES).max(from)))?;
    file.read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().collect();
    let cause = lines.iter().rposition(|line| line.starts_with("error: "));
    Ok(lines[cause.unwrap_or(lines.len().saturating_sub(TAIL_LINES))..].join("\n"))
}

/// The process that runs a data directory. Its pid is checked: it may be one of a container.
pub fn find(data_dir: &Path) -> anyhow::Result<Option<u32>> {
    let Some(pid) = data_dir::holder(data_dir) else { return Ok(None) };
    let identity = |path: PathBuf| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    let lock = identity(data_dir.join(data_dir::LOCK));
    let mut open = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    if open.any(|descriptor| identity(descriptor.path()) == lock) {
        return Ok(Some(pid));
    }
    ensure!(
        data_dir::holder(data_dir).is_none(),
        "{} is in use by another user or a container; run the command there",
        data_dir.display()
    );
    Ok(None)
}

/// Stops the process of a data directory in order, if there is one.
pub fn stop(data_dir: &Path) -> anyhow::Result<()> {
    let Some(pid) = find(data_dir)? else { return Ok(()) };
    if let Some(unit) = systemd::Unit::of_process(pid) {
        // After a signal, systemd would start it again.
        return unit.stop();
    }
    kill(Pid::from_raw(pid.try_into()?), Signal::SIGTERM)
        .with_context(|| format!("cannot stop process {pid}"))?;
    await_end(data_dir, pid, Duration::ZERO)
}

/// Waits for the process of a data directory, which has been asked to stop and may take `for_pods` longer than usual.
pub fn await_end(data_dir: &Path, pid: u32, for_pods: Duration) -> anyhow::Result<()> {
    wait::until(&format!("the end of process {pid}"), STOP_TIMEOUT + for_pods, &mut || {
        Ok(has_ended(pid) && data_dir::holder(data_dir) != Some(pid))
    })
}

/// True once a process has released all its locks, which happens only after its `exe` has gone.
fn has_ended(pid: u32) -> bool {
    let is_zombie =
        |status: String| status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n");
    fs::read_to_string(format!("/proc/{pid}/status")).ok().is_none_or(is_zombie)
}

/// True if a process has been killed or is exiting. Its last thread may still hold its locks.
pub(crate) fn is_dying(pid: u32) -> bool {
    let Ok(status) = fs::read_to_string(format!("/proc/{pid}/status")) else { return false };
    let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    let pending = field("ShdPnd:").and_then(|mask| u64::from_str_radix(mask, 16).ok());
    let is_killed = pending.is_some_and(|mask| mask & (1 << (Signal::SIGKILL as u32 - 1)) != 0);
    // The pid of a container's process may be a kernel thread's here, which has no memory either.
    let is_kernel_thread = matches!(field("PPid:"), Some("0" | "2"));
    is_killed || (field("VmSize:").is_none() && !is_kernel_thread)
}

/// Ends the pods that have outlived the process of a data directory, with their hooks and grace periods.
pub fn stop_pods(data_dir: &Path) -> anyhow::Result<()> {
    stop_pods_within(data_dir, None, &|line| crate::output::tell(&format!("{line} ...")))
}

/// As [`stop_pods`], with a limit for the grace periods. `show` gets the lines of progress.
///
/// A child does the work, because it may have to enter the pods' user namespace.
pub fn stop_pods_within(
    data_dir: &Path,
    seconds: Option<u16>,
    show: &dyn Fn(&str),
) -> anyhow::Result<()> {
    if !data_dir::exists(data_dir) {
        return Ok(());
    }
    let program = own_binary();
    let mut command = coracle(&program, &["clean", "--data-dir"]);
    command.arg(data_dir).args(seconds.map(|seconds| format!("--grace-period={seconds}")));
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = tie(&mut command).spawn().with_context(cannot("run", &program))?;
    let errors = BufReader::new(child.stderr.take().expect("it is piped"));
    let mut messages = Vec::new();
    for line in errors.lines().map_while(Result::ok) {
        match line.strip_suffix(" ...") {
            Some(progress) => show(progress),
            None => messages.push(line),
        }
    }
    check(&program, child.wait()?, &messages.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_os = "linux")]
    fn a_tied_child_is_killed_when_its_parent_ends() {
        use std::os::unix::process::ExitStatusExt;

        let parent = std::thread::spawn(|| tie(Command::new("sleep").arg("60")).spawn());
        let mut child = parent.join().expect("a thread").expect("a child");
        assert_eq!(child.wait().expect("a status").signal(), Some(Signal::SIGKILL as i32));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_process_is_dying_from_the_moment_of_its_kill() {
        let mut child = Command::new("sleep").arg("60").spawn().expect("a child");
        assert!(!is_dying(std::process::id()));
        child.kill().expect("it runs");
        assert!(is_dying(child.id()));
        child.wait().expect("a status");
        assert!(!is_dying(child.id()));
    }

    #[test]
    fn only_the_code_of_a_child_that_was_asked_tells_the_cause() {
        let child = |code: &str| {
            let mut command = Command::new("sh");
            command.arg("-c").arg(format!("echo 'error: no leader' >&2; exit {code}"));
            command
        };
        for cause in [None, Some(Cause::NoQuorum)] {
            let code = cause.map_or(1, |cause| cause as u8).to_string();
            let if_asked = format!("${{{CAUSE_VARIABLE}:+{code}}}");
            let error = output_with_cause(&mut child(&if_asked)).expect_err("it fails");
            assert_eq!(error.to_string(), "no leader");
            assert_eq!(Cause::from_error(&error), cause);
            let foreign = output(&mut child(&code)).expect_err("it fails");
            assert_eq!(Cause::from_error(&foreign), None);
        }
    }
}
