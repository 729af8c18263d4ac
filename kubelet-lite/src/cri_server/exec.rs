//! The calls of `crictl exec`.
//!
//! CRI's clients stream only over TCP. Each command gets a port of loopback for as long as it lasts, and a
//! URL with a secret that works once. Only the socket's client learns it, so other users can start nothing.

use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use http_server::budget::Purpose;
use http_server::{Client, Limits, Security, Upgrade};
use prost::Message;
use sha2::{Digest, Sha256};
use tokio::net::TcpListener;
use tokio::sync::oneshot;

use super::messages as m;
use super::service::{Server, failure};
use crate::grpc_server::Answer;
use crate::runtime::grpc::{Code, Status};
use crate::runtime::{ContainerState, ExecOutput, Stdio};
use crate::streaming::command::{self, Verb};
use crate::streaming::handshake::{self, Transport};
use crate::streaming::session;

/// Streamed commands at a time, with those whose client has not connected yet. Further ones get `ResourceExhausted`.
pub(super) const MAX_SESSIONS: usize = 64;
/// Time for a client to use its URL, as in containerd.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
/// The longest run of a command that is not streamed.
const MAX_SYNC_SECONDS: u64 = 24 * 60 * 60;
const LIMITS: Limits = Limits {
    connections: 8,
    purpose: Purpose::Node,
    // With the pipes of the command.
    descriptors: 4,
    head_timeout: Duration::from_secs(10),
    drain_timeout: Duration::ZERO,
    ..Limits::DEFAULT
};

/// The right to one connection.
struct Ticket {
    path: String,
    arrival: Mutex<Option<oneshot::Sender<Arrival>>>,
}

struct Arrival {
    upgrade: Upgrade,
    transport: Transport,
    version: u8,
}

impl Server<'_> {
    pub(super) async fn exec_sync(&self, request: m::ExecSync) -> Answer {
        let id = self.exec_target(&request.id, &request.command).await?;
        let timeout = Duration::from_secs(match request.timeout_seconds {
            0 => MAX_SYNC_SECONDS,
            seconds => seconds.min(MAX_SYNC_SECONDS),
        });
        let output = self.runtime.exec_sync(&id, &request.command, timeout).await;
        let ExecOutput { exit_code, stdout, stderr } = output.map_err(failure)?;
        Ok(m::ExecOutput { stdout, stderr, exit_code }.encode_to_vec())
    }

    /// Answers with the URL. The command starts when the client has connected there.
    pub(super) async fn exec(&self, request: m::Exec) -> Answer {
        let m::Exec { id, command: words, tty, stdin, stdout, stderr } = request;
        let id = self.exec_target(&id, &words).await?;
        let stdio = Stdio { stdin, stdout, stderr: stderr && !tty, tty };
        let permit = self.sessions.clone().try_acquire_owned().map_err(|_| {
            Status::new(Code::ResourceExhausted, format!("{MAX_SESSIONS} commands run already"))
        })?;
        let no_port = |error: std::io::Error| {
            Status::new(Code::Unavailable, format!("no port to stream at: {error}"))
        };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(no_port)?;
        let path = format!("/exec/{:032x}", rand::random::<u128>());
        let url = format!("http://{}{path}", listener.local_addr().map_err(no_port)?);

        let (sender, arrival) = oneshot::channel();
        let ticket = Arc::new(Ticket { path, arrival: Mutex::new(Some(sender)) });
        let router: Router = Router::new().fallback(admit).with_state(ticket);
        let stop = self.stop.child_token();
        let routes = move |_: &Client| router.clone();
        let serving = http_server::serve_within(
            LIMITS.room(),
            listener,
            Security::Plain,
            LIMITS,
            routes,
            stop.clone(),
        );
        let runtime = self.runtime.clone();
        let start: command::Start = Box::pin(async move { runtime.exec(&id, words, stdio).await });
        let idle_timeout = self.shared.config.policy.stream_idle_timeout;
        let streaming = async move {
            let _stop = stop.drop_guard();
            if let Ok(Ok(client)) = tokio::time::timeout(CONNECT_TIMEOUT, arrival).await {
                let service = command::service(Verb::Exec, stdio, client.version, start);
                session::run(client.upgrade, None, client.transport, service, idle_timeout).await;
            }
        };
        base::task::spawn(async move {
            tokio::join!(serving, streaming);
            drop(permit);
        });
        Ok(url.encode_to_vec())
    }

    /// The whole id of the container.
    async fn exec_target(&self, prefix: &str, command: &[String]) -> Result<String, Status> {
        if command.is_empty() {
            return Err(Status::new(Code::InvalidArgument, "you must specify a command"));
        }
        let container = self.find_container(prefix).await?;
        if container.state != ContainerState::Running {
            return Err(Status::new(
                Code::FailedPrecondition,
                format!("container {prefix} is not running"),
            ));
        }
        Ok(container.id)
    }
}

async fn admit(
    State(ticket): State<Arc<Ticket>>,
    mut request: Request,
) -> Result<Response, (StatusCode, String)> {
    let unknown = || (StatusCode::NOT_FOUND, "this URL is unknown or has been used".to_owned());
    // The time that a comparison of hashes takes tells nothing about the secret.
    if Sha256::digest(request.uri().path()) != Sha256::digest(&ticket.path) {
        return Err(unknown());
    }
    let agreement = handshake::negotiate(request.headers(), handshake::COMMAND)?;
    let upgrade = request.extensions_mut().remove::<Upgrade>().ok_or_else(unknown)?;
    let sender = ticket.arrival.lock().unwrap_or_else(PoisonError::into_inner).take();
    let arrival = Arrival { upgrade, transport: agreement.transport, version: agreement.version };
    sender.ok_or_else(unknown)?.send(arrival).map_err(|_| unknown())?;
    Ok((StatusCode::SWITCHING_PROTOCOLS, agreement.headers).into_response())
}
