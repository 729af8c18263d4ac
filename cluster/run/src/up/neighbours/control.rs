//! The socket by which `coracle node` reaches the cluster's process: one request and one reply in JSON for each
//! connection. It lies in the runtime's directory, which is closed to other users.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::net::Shutdown;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use base::file::{self, Survives};
use kubelet_lite::runtime::host::untrusted::path_of;
use local::data_dir::runtime_path;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};

use super::running::Neighbours;
use crate::supervisor::Stage;

const SOCKET: &str = "nodes.sock";
/// Far more than the labels of a Node need.
const MAX_REQUEST_BYTES: u64 = 1 << 20;
/// A client sends its request at once; others wait behind it.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause after a failed `accept`, which is for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A node is named by its name or its number.
#[derive(Deserialize, Serialize)]
pub enum Request {
    Add { labels: BTreeMap<String, String> },
    Start { node: String },
    Stop { node: String },
    Remove { node: String },
}

#[derive(Deserialize, Serialize)]
enum Reply {
    Done(String),
    Failed(String),
}

/// Runs `work` with a path of the socket that is short enough for one, wherever the directory is.
fn with_socket<T>(
    runtime_dir: &Path,
    work: impl FnOnce(PathBuf) -> io::Result<T>,
) -> io::Result<T> {
    let directory = File::open(runtime_dir)?;
    work(path_of(&directory).join(SOCKET))
}

/// Serves requests until the stage stops, and then stops all neighbours.
pub fn start(stage: &Stage, mut neighbours: Neighbours) {
    let runtime_dir = neighbours.neighbourhood.network.directory.clone();
    let bound = with_socket(&runtime_dir, |path| {
        file::remove(&path, Survives::ProcessCrash)?;
        UnixListener::bind(path)
    });
    stage.vital("nodes", |stop| async move {
        match bound {
            Ok(listener) => _ = stop.run_until_cancelled(serve(&listener, &mut neighbours)).await,
            // A full disk must not keep the cluster from starting.
            Err(error) => {
                tracing::warn!(%error, "`coracle node` cannot change this cluster until its next start");
                stop.cancelled().await;
            }
        }
        neighbours.shut_down().await;
        file::remove(&runtime_dir.join(SOCKET), Survives::ProcessCrash)
    });
}

async fn serve(listener: &UnixListener, neighbours: &mut Neighbours) {
    loop {
        let answered = match listener.accept().await {
            Ok((client, _)) => answer(client, neighbours).await,
            Err(error) => {
                tokio::time::sleep(ACCEPT_PAUSE).await;
                Err(error.into())
            }
        };
        if let Err(error) = answered {
            tracing::warn!("a request of `coracle node` has no answer: {error:#}");
        }
    }
}

async fn answer(mut client: UnixStream, neighbours: &mut Neighbours) -> anyhow::Result<()> {
    let (mut text, mut bounded) = (Vec::new(), (&mut client).take(MAX_REQUEST_BYTES));
    if tokio::time::timeout(REQUEST_TIMEOUT, bounded.read_to_end(&mut text)).await?? == 0 {
        return Ok(()); // It has only asked whether somebody listens.
    }
    let request: Request = serde_json::from_slice(&text)?;
    let outcome = match request {
        Request::Add { labels } => neighbours.add(labels).await,
        Request::Start { node } => neighbours.start(&node).await,
        Request::Stop { node } => neighbours.stop(&node).await,
        Request::Remove { node } => neighbours.remove(&node).await,
    };
    let reply = match outcome {
        Ok(line) => {
            tracing::info!("{line}");
            Reply::Done(line)
        }
        Err(error) => Reply::Failed(format!("{error:#}")),
    };
    let reply = serde_json::to_vec(&reply)?;
    client.write_all(&reply).await.context("the client has gone")
}

/// The client's end.
pub struct Connection(std::os::unix::net::UnixStream);

impl Connection {
    /// For a cluster that runs.
    pub fn open(data_dir: &Path) -> anyhow::Result<Self> {
        match with_socket(&runtime_path(data_dir), std::os::unix::net::UnixStream::connect) {
            Ok(stream) => Ok(Self(stream)),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                Err(error).context("cannot reach the cluster; run the command as its user")
            }
            Err(_) => bail!(
                "`coracle node` is for real nodes of `coracle up --runtime containers`, and this cluster \
                 simulates its pods, is a server, has CNI plug-ins or a CRI runtime, or runs an earlier \
                 release; `kubectl get nodes` lists its nodes"
            ),
        }
    }

    /// Waits until the request is carried out, and returns the line for the user.
    pub fn send(mut self, request: &Request) -> anyhow::Result<String> {
        self.0.write_all(&serde_json::to_vec(request)?)?;
        self.0.shutdown(Shutdown::Write)?;
        let reply: Reply = serde_json::from_reader(self.0)
            .context("the cluster has not answered; `coracle node list` tells the state")?;
        match reply {
            Reply::Done(line) => Ok(line),
            Reply::Failed(reason) => bail!(reason),
        }
    }
}
