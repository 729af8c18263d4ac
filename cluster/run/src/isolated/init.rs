//! The first process of an isolated node. It builds the node's root, keeps the node's command running, and collects
//! orphans. All other processes of the node end with it, and it ends with the machine's process.
//!
//! Its standard input is a socket. It reads a line with a `Spec` and then lines with an `Order`, and answers each
//! with an empty line once it is carried out.

use std::io::{BufRead, BufReader, Write};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitStatus, wait};
use nix::unistd::{Pid, sethostname, setsid};
use serde::{Deserialize, Serialize};

use super::inside::HALTING;
use super::root::Root;

/// The hidden command of this process.
pub const COMMAND: &str = "node-init";
/// This binary within a node.
pub(super) const PROGRAM: &str = "/usr/local/bin/coracle";
/// A command that ends sooner ends its node.
const SHORTEST_RUN: Duration = Duration::from_secs(10);
/// For the first process of a PID namespace, this means all others in it.
const ALL_OTHERS: Pid = Pid::from_raw(-1);

#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Spec {
    pub name: String,
    pub root: Root,
    /// The words after `coracle`.
    pub words: Vec<String>,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(super) enum Order {
    Pause,
    Resume,
    /// The command has started, and is started again if it ends.
    Keep,
    Stop,
    /// As `Stop`, with the hooks and grace periods of pods.
    Halt,
}

struct State {
    command: Option<Pid>,
    is_kept: bool,
}

static STATE: Mutex<State> = Mutex::new(State { command: None, is_kept: false });

fn state() -> MutexGuard<'static, State> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}

pub fn run() -> ExitCode {
    match serve() {
        Ok(code) => code,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn serve() -> anyhow::Result<ExitCode> {
    // Anywhere else, its signals would reach every process of the user.
    ensure!(std::process::id() == 1, "only `coracle up --isolated` runs `{COMMAND}`");
    let socket = UnixStream::from(std::io::stdin().as_fd().try_clone_to_owned()?);
    let mut lines = BufReader::new(socket.try_clone()?).lines();
    let spec: Spec = serde_json::from_str(&lines.next().context("no node is described")??)?;
    // Ctrl-C is for the machine's process.
    setsid()?;
    sethostname(&spec.name).context("cannot set the host name")?;
    spec.root.enter()?;
    let Spec { words, .. } = spec;
    start(&words, &mut state())?;
    writeln!(&socket)?;
    std::thread::spawn(move || {
        for line in lines.map_while(Result::ok) {
            let Ok(order) = serde_json::from_str(&line) else { break };
            obey(order);
            let _ = writeln!(&socket); // If nobody reads it, no further line comes.
        }
        std::process::exit(1)
    });
    keep_running(&words)
}

fn start(words: &[String], state: &mut State) -> anyhow::Result<()> {
    let child = Command::new(PROGRAM).arg0("coracle").args(words).stdin(Stdio::null()).spawn();
    state.command = Some(Pid::from_raw(child.context("cannot run the node")?.id().try_into()?));
    Ok(())
}

fn obey(order: Order) {
    let mut state = state();
    // Each fails only if there is no such process.
    let _ = match order {
        Order::Pause => kill(ALL_OTHERS, Signal::SIGSTOP),
        Order::Resume => kill(ALL_OTHERS, Signal::SIGCONT),
        Order::Keep => return state.is_kept = true,
        Order::Stop | Order::Halt => {
            state.is_kept = false;
            if matches!(order, Order::Halt)
                && let Err(error) = std::fs::write(HALTING, "")
            {
                eprintln!("pods are stopped without their hooks: {HALTING}: {error}");
            }
            let _ = kill(ALL_OTHERS, Signal::SIGCONT);
            state.command.map_or(Ok(()), |command| kill(command, Signal::SIGTERM))
        }
    };
}

fn keep_running(words: &[String]) -> anyhow::Result<ExitCode> {
    let mut started = Instant::now();
    loop {
        let status = match wait() {
            Err(Errno::EINTR) => continue,
            status => status?,
        };
        let mut state = state();
        if state.command.take_if(|command| Some(*command) == status.pid()).is_none() {
            continue;
        }
        if started.elapsed() < SHORTEST_RUN || !state.is_kept {
            return Ok(match status {
                WaitStatus::Exited(_, 0) => ExitCode::SUCCESS,
                _ => ExitCode::FAILURE,
            });
        }
        eprintln!("the node's process has ended ({status:?}), and is started again");
        start(words, &mut state)?;
        started = Instant::now();
    }
}
