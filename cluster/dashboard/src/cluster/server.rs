//! The connection to one server.

use std::time::Duration;

use anyhow::anyhow;
use bytes::Bytes;
use diagnosis::read::{Error, JSON};
use http::header::{ACCEPT, CONTENT_TYPE};
use http::{Method, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use local::login::Login;
use serde_json::Value;
use tokio_util::sync::CancellationToken;

const GREETING_TIMEOUT: Duration = Duration::from_secs(10);
/// Silence after which a read from a retired server ends. A list that is merely slow thus goes on.
const RETIRED_TIMEOUT: Duration = Duration::from_millis(500);
pub const MAX_RESPONSE_BYTES: usize = 256 << 20;

pub struct Server {
    pub url: String,
    pub login: Login,
    /// Cancelled once new requests go over another connection.
    pub retired: CancellationToken,
    client: http_client::Client,
}

/// A successful response whose body is still to be read.
pub struct Answer {
    pub response: Response<Incoming>,
    retired: CancellationToken,
}

impl Server {
    pub fn new(url: String, login: Login) -> Self {
        let client = http_client::Client::new(login.connector.clone());
        Self { url, login, retired: CancellationToken::new(), client }
    }

    /// Succeeds if the server answers and knows the user, with or without a quorum.
    pub async fn greet(&self) -> Result<(), Error> {
        within(GREETING_TIMEOUT, self.send(Method::GET, "/version", JSON, Vec::new()))
            .await
            .map(drop)
    }

    pub async fn send(
        &self,
        method: Method,
        path: &str,
        accept: &str,
        body: Vec<u8>,
    ) -> Result<Answer, Error> {
        // A write may still succeed, so it keeps its whole time.
        let retired =
            if method == Method::GET { self.retired.clone() } else { CancellationToken::new() };
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.url))
            .header(ACCEPT, accept)
            .header(client::https::SERVERS_HEADER, "?")
            .header(CONTENT_TYPE, "application/json")
            .body(Full::new(Bytes::from(body)))
            .map_err(failed)?;
        request.headers_mut().extend(self.login.headers.clone());
        let response =
            unless_retired(&retired, self.client.send(request)).await?.map_err(failed)?;
        let code = response.status();
        let answer = Answer { response, retired };
        if code.is_success() {
            return Ok(answer);
        }
        let status: Value = serde_json::from_slice(&answer.bytes().await?).unwrap_or_default();
        let message = status["message"].as_str().map_or_else(|| code.to_string(), str::to_owned);
        Err(Error::Refused { code: code.as_u16(), message })
    }
}

impl Answer {
    /// `None` at the end of the body.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, Error> {
        let frame = unless_retired(&self.retired, self.response.body_mut().frame()).await?;
        Ok(frame.transpose().map_err(failed)?.map(|frame| frame.into_data().unwrap_or_default()))
    }

    /// Appends the next chunk, and returns false at the end of the body.
    pub async fn read_into(&mut self, buffer: &mut Vec<u8>) -> Result<bool, Error> {
        let Some(chunk) = self.chunk().await? else { return Ok(false) };
        if buffer.len() + chunk.len() > MAX_RESPONSE_BYTES {
            let message = format!("the answer has more than {} MiB", MAX_RESPONSE_BYTES >> 20);
            return Err(Error::Refused { code: 413, message });
        }
        buffer.extend_from_slice(&chunk);
        Ok(true)
    }

    pub async fn bytes(mut self) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        while self.read_into(&mut bytes).await? {}
        Ok(bytes)
    }
}

pub fn failed(error: impl Into<anyhow::Error>) -> Error {
    Error::Failed(error.into())
}

pub async fn within<T>(
    limit: Duration,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    tokio::time::timeout(limit, work)
        .await
        .map_err(|_| failed(anyhow!("the server does not answer")))?
}

async fn unless_retired<T>(
    retired: &CancellationToken,
    work: impl Future<Output = T>,
) -> Result<T, Error> {
    let given_up = async {
        retired.cancelled().await;
        tokio::time::sleep(RETIRED_TIMEOUT).await;
    };
    tokio::select! {
        result = work => Ok(result),
        () = given_up => Err(failed(anyhow!("the connection to the server was lost"))),
    }
}
