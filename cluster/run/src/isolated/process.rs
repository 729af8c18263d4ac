//! The handle of a running isolated node: its start, its output and the orders for its init.

use std::io::Write;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, bail};
use local::files::{self, cannot};
use network::isolation;
use network::switch::Switch;
use nix::sched::{CloneFlags, unshare};
use serde::Serialize;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::process::{Child, ChildStderr, ChildStdout, Command};
use tokio::sync::{Mutex, watch};
use tokio_util::sync::CancellationToken;

use super::init::{COMMAND, Order, Spec};
use super::inside::API_VARIABLE;

/// Time for a node to stop in order, after which it is killed. A halt takes up to 70 s by default.
const STOP_TIMEOUT: Duration = Duration::from_secs(80);
/// The kernel holds back a node's end until `coracle node exec` has collected its command, which a suspended one does not.
const COLLECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A longer line of a node's log is passed on in pieces.
const MAX_LINE_BYTES: u64 = 16 << 10;
/// The most of an error's text that is kept.
const MAX_ERROR_BYTES: usize = 4 << 10;
/// They describe the machine, or would make the node act for a service or a user.
const MACHINE_VARIABLES: [&str; 7] =
    ["CORACLE_", "SUDO_", "XDG_", "DBUS_", "NOTIFY_SOCKET", "KUBECONFIG", "TMPDIR"];

pub struct Launch {
    pub number: u32,
    pub spec: Spec,
    /// This binary.
    pub program: PathBuf,
    /// For the first node.
    pub api_url: Option<String>,
    /// `None` for this process's own.
    pub log: Option<PathBuf>,
}

pub struct Process {
    pub pid: u32,
    orders: Mutex<UnixStream>,
    /// The notes of its start, once it has announced itself.
    notes: watch::Receiver<Option<Vec<String>>>,
    /// The cause of its end, once all its processes are gone.
    end: watch::Receiver<Option<String>>,
    kill: CancellationToken,
}

impl Launch {
    /// Returns once the node has its root and runs its command. The switch has to have its port.
    pub async fn start(self, switch: Switch) -> anyhow::Result<Process> {
        let log: Box<dyn Write + Send> = match &self.log {
            Some(path) => Box::new(open_log(path)?),
            None => Box::new(std::io::stderr()),
        };
        let (ours, theirs) = UnixStream::pair()?;
        let theirs = theirs.into_std()?;
        theirs.set_nonblocking(false)?;
        let (mut command, runtime) =
            (self.command(theirs.into()), tokio::runtime::Handle::current());
        let spawn = move || {
            unshare(
                CloneFlags::CLONE_NEWPID | CloneFlags::CLONE_NEWUTS | CloneFlags::CLONE_NEWIPC,
            )?;
            let _context = runtime.enter();
            command.spawn()
        };
        let mut child =
            switch.within(self.number, spawn)?.with_context(cannot("run", &self.program))?;
        let pid = child.id().context("it has ended at once")?;
        let (announced, notes) = watch::channel(None);
        tokio::spawn(read_notes(child.stdout.take().context("it has no output")?, announced));
        let ((ended, end), kill) = (watch::channel(None), CancellationToken::new());
        let errors = child.stderr.take().context("it has no log")?;
        tokio::spawn(follow(child, errors, log, kill.clone(), ended));
        let process = Process { pid, orders: Mutex::new(ours), notes, end, kill };
        process.send(&self.spec).await?;
        Ok(process)
    }

    fn command(&self, orders: OwnedFd) -> Command {
        let mut command = Command::new(&self.program);
        command.arg0("coracle").args([COMMAND, &self.spec.name]);
        for (name, _) in std::env::vars_os() {
            let text = name.to_string_lossy();
            if MACHINE_VARIABLES.iter().any(|start| text.starts_with(start)) {
                command.env_remove(&name);
            }
        }
        let rights = if crate::host::rootless::is_root() { "root" } else { isolation::ROOTLESS };
        command.env(isolation::VARIABLE, rights).env("PATH", local::isolated::PATH);
        command.envs(self.api_url.iter().map(|url| (API_VARIABLE, url)));
        command.stdin(orders).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }
}

impl Process {
    pub async fn order(&self, order: Order) -> anyhow::Result<()> {
        self.send(&order).await
    }

    async fn send(&self, message: &impl Serialize) -> anyhow::Result<()> {
        let line = serde_json::to_string(message)? + "\n";
        let exchange = async {
            let mut orders = self.orders.lock().await;
            orders.write_all(line.as_bytes()).await?;
            orders.read_u8().await
        };
        match exchange.await {
            Ok(_) => Ok(()),
            Err(_) => bail!("{}", self.ended().await),
        }
    }

    /// Waits for the announcement of the node's command, and returns its notes.
    pub async fn announced(&self) -> anyhow::Result<Vec<String>> {
        let notes = self.notes.clone().wait_for(Option::is_some).await.map(|notes| notes.clone());
        match notes {
            Ok(notes) => self.order(Order::Keep).await.map(|()| notes.unwrap_or_default()),
            Err(_) => bail!("{}", self.ended().await),
        }
    }

    /// Waits for the node's end, and returns its cause.
    pub fn ended(&self) -> impl Future<Output = String> + use<> {
        let mut end = self.end.clone();
        async move {
            let cause = end.wait_for(Option::is_some).await.ok().and_then(|cause| cause.clone());
            cause.unwrap_or_default()
        }
    }

    /// `order` is [`Order::Stop`] or [`Order::Halt`].
    pub async fn stop(&self, order: Order) {
        let stop = async {
            // It fails for a node that has ended already.
            let _ = self.order(order).await;
            self.ended().await
        };
        if tokio::time::timeout(STOP_TIMEOUT, stop).await.is_err() {
            tracing::warn!("a node has not stopped within {STOP_TIMEOUT:?}, and is killed");
            self.kill.cancel();
            self.ended().await;
        }
    }
}

/// Keeps the log of the last run beside it.
fn open_log(path: &Path) -> anyhow::Result<std::fs::File> {
    use std::os::unix::fs::OpenOptionsExt;

    files::optional(std::fs::rename(path, path.with_extension("1")))?;
    let file = std::fs::File::options().append(true).create(true).mode(files::PRIVATE).open(path);
    file.with_context(cannot("write", path))
}

/// Takes the announcement out of the node's output, and passes on the rest, such as an audit log. A control plane's
/// ends with an empty line, and an agent's is one line.
async fn read_notes(output: ChildStdout, announced: watch::Sender<Option<Vec<String>>>) {
    let (mut lines, mut notes) = (BufReader::new(output).lines(), None::<Vec<String>>);
    while let Ok(Some(line)) = lines.next_line().await {
        match &mut notes {
            Some(_) if line.is_empty() => _ = announced.send_replace(notes.take()),
            Some(notes) => notes.extend(line.strip_prefix("note: ").map(str::to_owned)),
            None if line.starts_with("ready in ") => notes = Some(Vec::new()),
            None if line.starts_with("node ") => _ = announced.send_replace(Some(Vec::new())),
            // A closed pipe must not stop the cluster.
            None => _ = writeln!(std::io::stdout(), "{line}"),
        }
    }
}

/// Passes the log on until the node has ended, and tells the last error in it.
async fn follow(
    mut child: Child,
    errors: ChildStderr,
    mut log: Box<dyn Write + Send>,
    kill: CancellationToken,
    ended: watch::Sender<Option<String>>,
) {
    let (mut errors, mut error) = (BufReader::new(errors), None::<String>);
    let copy = async {
        let mut line = Vec::new();
        while (&mut errors)
            .take(MAX_LINE_BYTES)
            .read_until(b'\n', &mut line)
            .await
            .is_ok_and(|n| n > 0)
        {
            let _ = log.write_all(&line); // A full disk or a closed terminal must not stop the node.
            let text = String::from_utf8_lossy(&line);
            match (text.strip_prefix("error: "), &mut error) {
                (Some(first), _) => error = Some(first.to_owned()),
                (None, Some(error)) if error.len() < MAX_ERROR_BYTES => error.push_str(&text),
                (None, _) => error = None,
            }
            line.clear();
        }
    };
    {
        let mut copy = std::pin::pin!(copy);
        if kill.run_until_cancelled(&mut copy).await.is_none() {
            let _ = child.start_kill(); // Fails if it has just ended.
            let _ = tokio::time::timeout(COLLECT_TIMEOUT, copy).await;
        }
    }
    let status = match tokio::time::timeout(COLLECT_TIMEOUT, child.wait()).await {
        Ok(status) => status.map_or_else(|error| error.to_string(), |status| status.to_string()),
        Err(_) => {
            tracing::warn!(
                "a node's namespaces stay until a suspended `coracle node exec` goes on"
            );
            "an unknown status".to_owned()
        }
    };
    let cause = error.map_or(format!("it has ended with {status}"), |text| text.trim().to_owned());
    ended.send_replace(Some(cause));
}
