//! The socket in the data directory on which a cluster's process tells its parts and its latest log lines.
//!
//! A connection carries one request and one answer, in JSON. The socket only reads, and only the directory's owner
//! reaches it.

use std::fs::{self, File, Permissions};
use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use anyhow::{Context, bail};
use base::memory::Budget;
use jiff::Timestamp;
use kubelet_lite::runtime::host::untrusted::path_of;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use store::{AlarmKind, Embedded};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::built_in::recent::{Excerpt, RECENT};
use crate::supervisor::Supervisor;

pub const SOCKET: &str = "status.sock";
/// For each side of a connection.
const TIMEOUT: Duration = Duration::from_secs(5);
/// For the store, which needs a quorum to tell its alarms.
const ALARM_TIMEOUT: Duration = Duration::from_secs(3);
const ACCEPT_PAUSE: Duration = Duration::from_millis(200);
const MAX_REQUEST_BYTES: u64 = 1024;

#[derive(Deserialize, Serialize)]
enum Request {
    State,
    Log { from: usize },
}

/// Missing fields take their default, so that releases understand each other.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct State {
    pub version: String,
    /// In seconds since 1970.
    pub started: i64,
    pub parts: Vec<PartState>,
    pub addresses: Vec<Address>,
    pub alarms: Vec<AlarmKind>,
    /// The reason why the alarms are not known.
    pub store_fault: Option<String>,
    pub memory_budget_bytes: Option<usize>,
}

#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PartState {
    pub name: String,
    pub running: bool,
    /// Those that nobody asked for.
    pub restarts: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<String>,
    /// In seconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_at: Option<i64>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Address {
    pub name: String,
    pub address: String,
}

impl Address {
    pub fn new(name: &str, address: impl std::fmt::Display) -> Self {
        Self { name: name.to_owned(), address: address.to_string() }
    }
}

/// The facts that are known only once the cluster has started.
#[derive(Clone, Default)]
pub struct Facts {
    pub addresses: Vec<Address>,
    pub store: Weak<Embedded>,
    pub memory_budget: Option<Budget>,
}

/// Serves until it is dropped. It is no part, so that it answers before the first and after the last.
pub struct Endpoint {
    path: PathBuf,
    facts: watch::Sender<Facts>,
    task: Option<JoinHandle<()>>,
}

impl Endpoint {
    /// The caller holds the directory's lock. A cluster does without the socket if its file system has none.
    pub fn start(data_dir: &Path, supervisor: &Supervisor) -> Self {
        let (path, facts) = (data_dir.join(SOCKET), watch::Sender::new(Facts::default()));
        let server = Server {
            supervisor: supervisor.clone(),
            facts: facts.subscribe(),
            started: Timestamp::now(),
        };
        let listener = bind(data_dir).inspect_err(|error| {
            tracing::warn!(%error, "no {}: `coracle status` shows no parts", path.display());
        });
        let task = listener.ok().map(|listener| tokio::spawn(Arc::new(server).run(listener)));
        Self { path, facts, task }
    }

    pub fn tell(&self, facts: Facts) {
        self.facts.send_replace(facts);
    }
}

impl Drop for Endpoint {
    fn drop(&mut self) {
        self.task.iter().for_each(JoinHandle::abort);
        if let Err(error) = base::file::optional(fs::remove_file(&self.path)) {
            tracing::warn!(%error, "{} stays", self.path.display());
        }
    }
}

/// By the directory's descriptor, because the path of a socket has at most 107 bytes.
fn bind(data_dir: &Path) -> std::io::Result<UnixListener> {
    let directory = File::open(data_dir)?;
    let path = path_of(&directory).join(SOCKET);
    base::file::optional(fs::remove_file(&path))?;
    let listener = UnixListener::bind(&path)?;
    fs::set_permissions(&path, Permissions::from_mode(base::file::PRIVATE))?;
    Ok(listener)
}

struct Server {
    supervisor: Supervisor,
    facts: watch::Receiver<Facts>,
    started: Timestamp,
}

impl Server {
    async fn run(self: Arc<Self>, listener: UnixListener) {
        let mut connections = tokio::task::JoinSet::new();
        loop {
            match listener.accept().await {
                Ok((stream, _)) => drop(connections.spawn(self.clone().serve(stream))),
                // As when descriptors run out.
                Err(_) => sleep(ACCEPT_PAUSE).await,
            }
            while connections.try_join_next().is_some() {}
        }
    }

    async fn serve(self: Arc<Self>, stream: UnixStream) {
        let outcome = timeout(TIMEOUT, self.answer(stream)).await;
        if let Err(error) = outcome.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            tracing::debug!("a request on {SOCKET} failed: {error:#}");
        }
    }

    async fn answer(&self, mut stream: UnixStream) -> anyhow::Result<()> {
        let mut request = Vec::new();
        (&mut stream).take(MAX_REQUEST_BYTES).read_to_end(&mut request).await?;
        let request: Request = serde_json::from_slice(&request)?;
        let answer = match request {
            Request::State => {
                let state = self.state().await;
                serde_json::to_vec(&state)?
            }
            Request::Log { from } => serde_json::to_vec(&RECENT.since(from))?,
        };
        Ok(stream.write_all(&answer).await?)
    }

    async fn state(&self) -> State {
        let Facts { addresses, store, memory_budget } = self.facts.borrow().clone();
        let mut state = State {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            started: self.started.as_second(),
            parts: self.parts(),
            addresses,
            memory_budget_bytes: memory_budget.map(Budget::bytes),
            ..State::default()
        };
        if let Some(store) = store.upgrade() {
            match timeout(ALARM_TIMEOUT, store.alarms(None)).await {
                Ok(Ok((_, alarms))) => state.alarms = alarms.iter().map(|one| one.kind).collect(),
                Ok(Err(error)) => state.store_fault = Some(error.to_string()),
                Err(_) => state.store_fault = Some("no answer in time".to_owned()),
            }
        }
        state
    }

    /// Without the jobs that have finished.
    fn parts(&self) -> Vec<PartState> {
        let rows = self.supervisor.parts().into_iter().filter_map(|part| {
            let former = self.supervisor.condition(part.name)?.run.former;
            let former = former.filter(|former| former.failure.is_some());
            Some(PartState {
                name: part.name.to_owned(),
                running: part.down.is_none(),
                restarts: part.restarts,
                failed_at: former.as_ref().map(|former| former.finished.as_second()),
                last_failure: former.and_then(|former| former.failure),
            })
        });
        rows.collect()
    }
}

pub fn state(data_dir: &Path) -> anyhow::Result<State> {
    ask(data_dir, &Request::State)
}

pub fn log(data_dir: &Path, from: usize) -> anyhow::Result<Excerpt> {
    ask(data_dir, &Request::Log { from })
}

fn ask<T: DeserializeOwned>(data_dir: &Path, request: &Request) -> anyhow::Result<T> {
    let exchange = || -> anyhow::Result<T> {
        let directory = File::open(data_dir)?;
        let mut stream = std::os::unix::net::UnixStream::connect(path_of(&directory).join(SOCKET))?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(&serde_json::to_vec(request)?)?;
        stream.shutdown(std::net::Shutdown::Write)?;
        let mut answer = Vec::new();
        match stream.read_to_end(&mut answer) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => bail!("waited for {TIMEOUT:?}"),
            read => read?,
        };
        Ok(serde_json::from_slice(&answer)?)
    };
    exchange().with_context(|| format!("no answer on {}", data_dir.join(SOCKET).display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_part_that_has_failed_is_told_with_its_cause_also_from_a_long_path() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = temporary.path().join("d".repeat(150));
        fs::create_dir(&directory).unwrap();
        fs::write(directory.join(SOCKET), "of a killed process").unwrap();
        let supervisor = Supervisor::default();
        let endpoint = Endpoint::start(&directory, &supervisor);
        supervisor.stage().vital("dns", async |_| Err(anyhow::anyhow!("no socket")));
        supervisor.failed().await;

        let asked = directory.clone();
        let told = tokio::task::spawn_blocking(move || state(&asked)).await.unwrap().unwrap();
        let [part] = &told.parts[..] else { panic!("{told:?}") };
        assert_eq!((part.running, part.last_failure.as_deref()), (false, Some("no socket")));
        drop(endpoint);
        assert!(!directory.join(SOCKET).exists());
    }
}
