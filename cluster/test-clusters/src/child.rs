//! The programs that `coracle run` starts, which do not outlive it, and the passing on of signals.

use std::ffi::{c_int, c_void};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::atomic::{AtomicI32, Ordering};

use anyhow::Context;
use local::janitor::Janitor;
use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, kill, sigaction};
use nix::unistd::Pid;
use tokio::process::{Child, Command};

const PASSED_ON: [Signal; 6] = [
    Signal::SIGHUP,
    Signal::SIGINT,
    Signal::SIGQUIT,
    Signal::SIGTERM,
    Signal::SIGUSR1,
    Signal::SIGUSR2,
];

/// The receiver of signals, as `kill` takes it; 0 for none.
static RECEIVER: AtomicI32 = AtomicI32::new(0);

/// A running program. Dropping it ends the program, and all of its process group if it has its own.
pub struct Guarded {
    child: Child,
    /// As `kill` takes it: negative for a process group.
    target: i32,
    janitor: Janitor,
}

impl Guarded {
    /// Starts the user's command, and passes this process's signals on to it. With a terminal it stays in this
    /// process group, which it needs for input and job control.
    pub fn foreground(command: &mut Command) -> anyhow::Result<Self> {
        pass_signals_on().context("cannot handle signals")?;
        let guarded = match std::fs::File::open("/dev/tty") {
            Ok(_) => Self::spawn(command, 1)?,
            Err(_) => Self::in_own_group(command)?,
        };
        RECEIVER.store(guarded.target, Ordering::SeqCst);
        Ok(guarded)
    }

    pub fn in_own_group(command: &mut Command) -> anyhow::Result<Self> {
        Self::spawn(command.process_group(0), -1)
    }

    fn spawn(command: &mut Command, sign: i32) -> anyhow::Result<Self> {
        let program = command.as_std().get_program().display().to_string();
        let mut janitor = Janitor::of_process()?;
        let child = command.kill_on_drop(true).spawn();
        let child = child.with_context(|| format!("cannot run {program}"))?;
        let target = sign * i32::try_from(child.id().context("it has ended already")?)?;
        janitor.aim(Some(target))?;
        Ok(Self { child, target, janitor })
    }

    /// Waits for the program's end, and returns its exit code as a shell tells it.
    pub async fn wait(&mut self) -> anyhow::Result<u8> {
        let status = self.child.wait().await.context("cannot wait for the command")?;
        // Its id is free for another process now. That of a group is not, while it has members.
        if self.target > 0 {
            self.janitor.aim(None)?;
        }
        Ok(exit_code(status))
    }

    /// Sends SIGTERM.
    pub fn terminate(&self) -> anyhow::Result<()> {
        self.signal(Signal::SIGTERM)
    }

    /// Sends SIGKILL, and waits for the program's end.
    pub async fn kill(mut self) -> anyhow::Result<()> {
        self.signal(Signal::SIGKILL)?;
        self.wait().await?;
        self.janitor.aim(None)
    }

    fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        match kill(Pid::from_raw(self.target), signal) {
            // macOS answers EPERM for a group of zombies.
            Ok(()) | Err(Errno::ESRCH | Errno::EPERM) => Ok(()),
            Err(error) => Err(error).with_context(|| format!("cannot send {signal}")),
        }
    }
}

impl Drop for Guarded {
    fn drop(&mut self) {
        if RECEIVER.load(Ordering::SeqCst) == self.target {
            RECEIVER.store(0, Ordering::SeqCst);
        }
    }
}

fn exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or(status.signal().map(|signal| 128 + signal));
    code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1)
}

/// Signals that are ignored, as under `nohup`, stay so for the command too.
fn pass_signals_on() -> nix::Result<()> {
    let flags = SaFlags::SA_RESTART | SaFlags::SA_SIGINFO;
    let action = SigAction::new(SigHandler::SigAction(pass_on), flags, SigSet::empty());
    for signal in PASSED_ON {
        // SAFETY: the handler makes only calls that are safe in one, and a former handler is only compared.
        unsafe {
            let former = sigaction(signal, &action)?;
            if matches!(former.handler(), SigHandler::SigIgn) {
                sigaction(signal, &former)?;
            }
        }
    }
    Ok(())
}

/// A handler of its own, because tokio's do not tell the sender: Ctrl-C has reached a command in this process
/// group already, and many programs take a second one for "stop at once".
extern "C" fn pass_on(signal: c_int, information: *mut libc::siginfo_t, _: *mut c_void) {
    let (receiver, errno) = (RECEIVER.load(Ordering::SeqCst), Errno::last_raw());
    // SAFETY: the kernel passes valid information, and these calls are safe in a handler.
    unsafe {
        let is_typed =
            matches!(signal, libc::SIGINT | libc::SIGQUIT) && (*information).si_pid() == 0;
        if receiver == 0 {
            // Without a command the signal ends this process, and the janitors clean up.
            libc::signal(signal, libc::SIG_DFL);
            libc::raise(signal);
        } else if receiver < 0 || !is_typed {
            libc::kill(receiver, signal);
        }
    }
    Errno::set_raw(errno);
}
