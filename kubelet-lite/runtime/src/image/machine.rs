//! The requests by which an isolated node gets images from its machine's process.
//!
//! That process has the user's logins, authorities, proxies and settings as they are at the moment, and it alone writes
//! to the shared store. A request and its answer are one line of JSON each, on a connection of their own.
//!
//! A node pulls by itself, into its cluster's own store, only what the machine cannot: from a registry within the
//! cluster, or by settings that somebody has put into the node.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use network::loopback::DIRECTORY;
use runtime_contract::Reference;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream, lookup_host};

use super::error::Error;
use super::index::ImageRecord;
use super::registry::Credentials;
use super::settings::Registries;
use super::store::{Role, Store};

/// The socket's name in the directory of the machine's sockets.
pub const SOCKET: &str = "images.sock";
/// The record of an image with the most layers has a tenth of it.
pub const MAX_LINE_BYTES: u64 = 1 << 20;
/// The user name that stands for the login of a credential helper, which never leaves the machine's process. A pod can
/// reach the socket by a `hostPath`.
pub const KEPT_LOGIN: &str = "<the machine's credential helper>";
/// A machine behind a proxy may have no name server that answers.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
pub enum Request {
    /// The machine keeps the image until the connection ends.
    Pull(Pull),
    /// For the user's logins that fit an image.
    Logins { image: String },
    /// Tells that the cluster's images have changed, and that it has removed those with these ids.
    GiveBack { ids: Vec<String> },
}

#[derive(Serialize, Deserialize)]
pub struct Pull {
    pub image: String,
    pub credentials: Option<Credentials>,
    /// The node's files with settings for the image's registry.
    pub settings: Vec<PathBuf>,
    /// The hosts of that registry, each with the addresses that it has for the node.
    pub hosts: Vec<(String, Vec<IpAddr>)>,
    /// True if the node has found a layer of the shared store damaged.
    pub suspects_damage: bool,
}

#[derive(Serialize, Deserialize)]
pub enum Answer {
    Pulled(Box<ImageRecord>),
    /// The pull is the node's own business.
    Declined,
    Failed {
        reason: String,
        depends_on_credentials: bool,
    },
    /// Each login comes with the file or helper that has it.
    Logins {
        found: Vec<(String, Credentials)>,
        faults: Vec<String>,
    },
    Done,
}

pub(super) struct Pulled {
    pub image: ImageRecord,
    _connection: UnixStream,
}

fn socket() -> PathBuf {
    Path::new(DIRECTORY).join(SOCKET)
}

/// True in an isolated node.
pub fn is_served() -> bool {
    network::isolation::is_inside() && socket().exists()
}

/// The addresses of a host, as far as they are known at once.
pub async fn resolve(host: &str) -> Vec<IpAddr> {
    let host = if http_client::is_below_localhost(host) { "localhost" } else { host };
    let found = tokio::time::timeout(LOOKUP_TIMEOUT, lookup_host((host, 0))).await;
    found.into_iter().flatten().flatten().map(|address| address.ip()).collect()
}

/// Has the machine pull an image. `None` if this process has to.
pub(super) async fn pull(
    store: &Store,
    registries: &Registries,
    reference: &Reference,
    credentials: &Option<Credentials>,
) -> Result<Option<Pulled>, Error> {
    let Some(shared) = store.shared().filter(|shared| shared.role == Role::ReadOnly) else {
        return Ok(None);
    };
    let mut hosts = Vec::new();
    // The machine may have mended what is wrong with the node's copy of its settings.
    for (host, port) in registries.addresses(reference.registry()).unwrap_or_default() {
        let addresses = resolve(&host).await;
        for address in addresses.iter().filter(|address| address.is_loopback()) {
            let connecting = TcpStream::connect(SocketAddr::new(*address, port));
            if let Ok(Ok(_)) = tokio::time::timeout(LOOKUP_TIMEOUT, connecting).await {
                return Ok(None); // The node's own loopback comes first.
            }
        }
        hosts.push((host, addresses));
    }
    let request = Request::Pull(Pull {
        image: reference.to_string(),
        credentials: credentials.clone(),
        settings: registries.found_for(reference.registry()),
        hosts,
        suspects_damage: shared.counted.has_found_damage(),
    });
    match ask(&request).await.map_err(Error::io("ask the machine at", socket()))? {
        (Answer::Pulled(image), connection) => {
            Ok(Some(Pulled { image: *image, _connection: connection }))
        }
        (Answer::Failed { reason, depends_on_credentials }, _) => {
            Err(Error::OfMachine { reason, depends_on_credentials })
        }
        (Answer::Declined | Answer::Logins { .. } | Answer::Done, _) => Ok(None),
    }
}

/// The user's logins for an image, and what went wrong in the search.
pub async fn logins(image: &Reference) -> (Vec<(String, Credentials)>, Vec<String>) {
    match ask(&Request::Logins { image: image.to_string() }).await {
        Ok((Answer::Logins { found, faults }, _)) => (found, faults),
        Ok(_) => Default::default(),
        Err(error) => (Vec::new(), vec![format!("the machine's logins: {error}")]),
    }
}

async fn ask(request: &Request) -> io::Result<(Answer, UnixStream)> {
    let (mut connection, mut answer) = (UnixStream::connect(socket()).await?, String::new());
    connection.write_all(&line(request)).await?;
    tokio::io::BufReader::new((&mut connection).take(MAX_LINE_BYTES))
        .read_line(&mut answer)
        .await?;
    Ok((serde_json::from_str(&answer)?, connection))
}

/// Returns once the room is free, which a kubelet then measures. Blocking.
pub(super) fn give_back(ids: Vec<String>) -> Result<(), Error> {
    let exchange = || {
        let mut connection = std::os::unix::net::UnixStream::connect(socket())?;
        connection.write_all(&line(&Request::GiveBack { ids }))?;
        BufReader::new(connection.take(MAX_LINE_BYTES)).read_line(&mut String::new()).map(drop)
    };
    exchange().map_err(Error::io("ask the machine at", socket()))
}

pub fn line(message: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(message).unwrap_or_default();
    line.push(b'\n');
    line
}

impl Store {
    /// Makes the next use of each layer count its files again.
    pub fn suspect_damage(&self) {
        self.counted.forget();
    }
}
