//! The witness's protocol: a challenge, a request and a verdict, each a line on a TCP connection.
//!
//! Nothing in it is secret. Each line has an HMAC that also covers the line before, and both sides add a
//! random number, so no line can be forged or used twice.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::ledger::{Intent, Pair};
use crate::token::Token;

/// Time for a whole exchange.
pub const TIMEOUT: Duration = Duration::from_secs(3);
const MAX_LINE_BYTES: usize = 512;

#[derive(Deserialize, Serialize)]
pub struct Request {
    pub pair: Pair,
    pub member: u64,
    pub name: String,
    pub intent: Intent,
    pub nonce: u64,
}

pub struct Exchange<'a> {
    stream: BufReader<TcpStream>,
    token: &'a Token,
    /// Signature of the last line.
    last: String,
}

impl<'a> Exchange<'a> {
    pub fn new(stream: TcpStream, token: &'a Token) -> Self {
        Self {
            stream: BufReader::with_capacity(MAX_LINE_BYTES, stream),
            token,
            last: "witness 1".to_owned(),
        }
    }

    pub async fn send(&mut self, message: impl Serialize) -> anyhow::Result<()> {
        let text = serde_json::to_string(&message)?;
        self.last = self.token.sign(&self.last, &text);
        Ok(self.stream.write_all(format!("{} {text}\n", self.last).as_bytes()).await?)
    }

    pub async fn receive<T: DeserializeOwned>(&mut self) -> anyhow::Result<T> {
        let mut line = String::new();
        (&mut self.stream).take(MAX_LINE_BYTES as u64).read_line(&mut line).await?;
        let (signature, text) =
            line.trim_end().split_once(' ').context("it has ended the exchange")?;
        ensure!(
            self.token.has_signed(&self.last, text, signature),
            "it has another token than this server's witness-token"
        );
        signature.clone_into(&mut self.last);
        Ok(serde_json::from_str(text)?)
    }
}
