//! The first process of a node. It builds the node's root, keeps the node's command running, and collects orphans.
//! All other processes of the node end with it.
//!
//! Its standard input is a socket. It reads a line with a `Spec` and then lines with an `Order`, and answers each
//! with an empty line once it is carried out. It ends with the machine's process, unless it has a socket at which the
//! next one finds it. A `Spec` from that one replaces the command, whose pods go on.

use std::io::{BufRead, BufReader, Read, Write};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use container_runtime::image::shared;
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitStatus, wait};
use nix::unistd::{Pid, sethostname, setsid};
use run_process::inside::HALTING;
use serde::{Deserialize, Serialize};

use super::crash_loop::CrashLoop;
use super::presence;
use super::root::{Root, cover_resolver};

/// The hidden command of this process.
pub const COMMAND: &str = "node-init";
/// This binary within a node.
pub(super) const PROGRAM: &str = "/usr/local/bin/coracle";
/// The name of [`Spec::socket`] in a node's directory.
pub(super) const SOCKET: &str = "init.sock";
/// Time between the checks of a node that can outlive the machine's process.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Goes when the leftovers of the node's cluster are removed.
const LINK: &str = "/sys/class/net/eth0";
/// For the first process of a PID namespace, this means all others in it.
const ALL_OTHERS: Pid = Pid::from_raw(-1);

#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Spec {
    pub name: String,
    pub root: Root,
    pub command: NodeCommand,
    /// For a node that outlives the machine's process.
    pub socket: Option<PathBuf>,
    /// The file that [`presence`] locks. Release 0.2.0 names none.
    pub presence: Option<PathBuf>,
}

#[derive(Debug, Deserialize, Serialize)]
pub(super) struct NodeCommand {
    pub program: PathBuf,
    /// The words after `coracle`.
    pub words: Vec<String>,
    pub variables: Vec<(String, String)>,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(super) enum Order {
    Pause,
    Resume,
    /// The command has started, and is started again if it ends.
    Keep,
    Stop,
    /// As `Stop`, with the hooks and grace periods of pods. Only earlier releases send it: after a crash or a
    /// rollback, their process adopts a further node that this release has started, and stops it in this way.
    Halt,
}

struct State {
    command: Option<Pid>,
    is_kept: bool,
    /// Starts as soon as the present command has ended.
    successor: Option<NodeCommand>,
    /// True while no process of the machine is connected.
    is_orphan: bool,
}

static STATE: Mutex<State> =
    Mutex::new(State { command: None, is_kept: false, successor: None, is_orphan: false });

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
    ensure!(std::process::id() == 1, "only `coracle up` runs `{COMMAND}`");
    let socket = UnixStream::from(std::io::stdin().as_fd().try_clone_to_owned()?);
    let mut input = BufReader::new(socket);
    let line = input.by_ref().lines().next().context("no node is described")??;
    let Spec { name, root, mut command, socket, presence } = serde_json::from_str(&line)?;
    // Only the end of this process releases it.
    std::mem::forget(presence.map(|path| presence::hold(&path, input.get_ref())).transpose()?);
    // Ctrl-C is for the machine's process.
    setsid()?;
    sethostname(&name).context("cannot set the host name")?;
    let images = root.enter()?;
    let place = |open: &std::fs::File| format!("/proc/1/fd/{}", open.as_raw_fd());
    command.variables.extend(images.iter().map(|open| (shared::VARIABLE.to_owned(), place(open))));
    let listener = socket.as_deref().map(run_process::host::socket::listen_blocking).transpose();
    let listener = listener.context("cannot listen for the machine's next process")?;
    start(&command, &mut state())?;
    writeln!(input.get_ref())?;
    std::thread::spawn(move || {
        follow(input, &root);
        state().is_orphan = true;
        for stream in listener.iter().flat_map(UnixListener::incoming).map_while(Result::ok) {
            state().is_orphan = false;
            follow(BufReader::new(stream), &root);
            state().is_orphan = true;
        }
        std::process::exit(1)
    });
    socket.into_iter().for_each(|socket| _ = std::thread::spawn(move || check(&socket)));
    keep_running(command)
}

/// Obeys a process of the machine until it ends.
fn follow(mut input: BufReader<UnixStream>, root: &Root) {
    while let Some(Ok(line)) = input.by_ref().lines().next() {
        match (serde_json::from_str(&line), serde_json::from_str::<Spec>(&line)) {
            (Ok(order), _) => obey(order),
            (_, Ok(new))
                if (&new.root.mounts, &new.root.cgroup) == (&root.mounts, &root.cgroup) =>
            {
                let mut state = state();
                (state.is_kept, state.successor) = (false, Some(new.command));
                // Any other signal would end its pods. It fails if the command has just ended.
                let _ = state.command.map(|command| kill(command, Signal::SIGKILL));
            }
            // The machine's process then starts the node anew.
            _ => std::process::exit(1),
        }
        let _ = writeln!(input.get_ref()); // If nobody reads it, no further line comes.
    }
}

/// Ends a node that nobody can find again, or whose cluster was removed.
fn check(socket: &Path) {
    loop {
        std::thread::sleep(CHECK_INTERVAL);
        if state().is_orphan && !(socket.exists() && Path::new(LINK).exists()) {
            std::process::exit(1);
        }
        // It has worked once, and the next round tries again.
        let _ = cover_resolver();
    }
}

fn start(command: &NodeCommand, state: &mut State) -> anyhow::Result<()> {
    let NodeCommand { program, words, variables } = command;
    let mut command = Command::new(program);
    command.arg0("coracle").args(words).envs(variables.iter().cloned()).stdin(Stdio::null());
    let child = command.spawn().context("cannot run the node")?;
    state.command = Some(Pid::from_raw(child.id().try_into()?));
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
            (state.is_kept, state.successor) = (false, None);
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

fn keep_running(mut command: NodeCommand) -> anyhow::Result<ExitCode> {
    let mut started = Instant::now();
    let mut crash_loop = CrashLoop::default();
    loop {
        let status = match wait() {
            Err(Errno::EINTR) => continue,
            status => status?,
        };
        let mut state = state();
        if state.command.take_if(|command| Some(*command) == status.pid()).is_none() {
            continue;
        }
        if let Some(successor) = state.successor.take() {
            command = successor;
            crash_loop = CrashLoop::default();
        } else if !state.is_kept || crash_loop.gives_up_after(started.elapsed()) {
            return Ok(match status {
                WaitStatus::Exited(_, 0) => ExitCode::SUCCESS,
                _ => ExitCode::FAILURE,
            });
        } else {
            // A log on a full disk must not end the node.
            let _ = writeln!(
                std::io::stderr(),
                "the node's process has ended ({status:?}), and is started again"
            );
        }
        start(&command, &mut state)?;
        started = Instant::now();
    }
}
