//! The run of a hook in its container, as `kubectl exec` does it.

use anyhow::{Context, bail, ensure};
use data_encoding::BASE64;
use futures::StreamExt;
use history::encode;
use http::Request;
use http::header::{
    CONNECTION, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use http_body_util::Empty;
use hyper_util::rt::TokioIo;
use local::kubernetes::text;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::Role;

use super::Streams;
use super::hook::Hook;

/// The first byte of a message names its channel.
const STANDARD_ERROR: u8 = 2;
const STATUS: u8 = 3;
/// The end of standard error that a failure quotes.
const QUOTED_BYTES: usize = 500;

impl Hook {
    /// Fails only if the hook says that its failure counts.
    pub fn run(&self, streams: &Streams) -> anyhow::Result<()> {
        let outcome = streams.wait(self.timeout, self.exec(streams)).map_err(anyhow::Error::from);
        match outcome.flatten().with_context(|| format!("{self} has failed")) {
            Err(error) if self.may_fail => {
                super::thaw::warn(&error);
                Ok(())
            }
            outcome => outcome,
        }
    }

    async fn exec(&self, streams: &Streams) -> anyhow::Result<()> {
        let Self { namespace, pod, container, .. } = self;
        let mut path = format!("/api/v1/namespaces/{namespace}/pods/{pod}/exec?stderr=true");
        path.extend(["&container=".to_owned(), encode(container)]);
        path.extend(self.command.iter().map(|word| format!("&command={}", encode(word))));
        let request = Request::get(path)
            .header(CONNECTION, "Upgrade")
            .header(UPGRADE, "websocket")
            .header(SEC_WEBSOCKET_VERSION, "13")
            .header(SEC_WEBSOCKET_KEY, BASE64.encode(&rand::random::<[u8; 16]>()))
            .header(SEC_WEBSOCKET_PROTOCOL, "v4.channel.k8s.io");
        let upgraded = hyper::upgrade::on(streams.send(request, Empty::new()).await?).await?;
        let mut socket =
            WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Client, None).await;
        let mut said = Vec::new();
        while let Some(message) = socket.next().await {
            let Message::Binary(message) = message? else { continue };
            match message.split_first() {
                Some((&STANDARD_ERROR, piece)) => {
                    said.extend(piece);
                    said.drain(..said.len().saturating_sub(QUOTED_BYTES));
                }
                Some((&STATUS, status)) if !status.is_empty() => {
                    let status = serde_json::from_slice(status)?;
                    let (reason, said) =
                        (text(&status, "/message"), String::from_utf8_lossy(&said));
                    ensure!(text(&status, "/status") == "Success", "{reason}: {:?}", said.trim());
                    return Ok(());
                }
                _ => {}
            }
        }
        bail!("the connection has ended before the command")
    }
}
