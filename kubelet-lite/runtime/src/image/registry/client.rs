//! Requests to one repository of a registry.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use base::error::chain;
use bytes::Bytes;
use certs::{ServerTrust, client_config_trusting};
use http::header::{ACCEPT, AUTHORIZATION, HeaderMap, HeaderValue, USER_AGENT};
use http::{Response, StatusCode, Uri};
use http_body_util::BodyExt;
use http_client::{Client, Connector, Get, Proxy, Redirects, Versions, is_loopback};
use hyper::body::Incoming;
use serde::Deserialize;

use super::auth::{self, Challenge, Credentials};
use super::retry::{self, Failure, Retry};
use crate::image::config::{INDEX_TYPES, MANIFEST_TYPES};
use crate::image::digest;
use crate::image::error::Error;
use runtime_contract::Reference;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest silence of a registry before it counts as stalled.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The distribution specification's limit for manifests.
const MANIFEST_LIMIT: usize = 4 * 1024 * 1024;
/// Enough for a message or a token.
const ANSWER_LIMIT: usize = 64 * 1024;
/// Docker Hub's registry has another name than its images.
const DOCKER_HUB: (&str, &str) = ("docker.io", "registry-1.docker.io");
const AGENT: &str = concat!("coracle/", env!("CARGO_PKG_VERSION"));

/// One repository, as one user sees it.
pub(in crate::image) struct Registry<'a> {
    reference: &'a Reference,
    scheme: &'static str,
    credentials: Option<Credentials>,
    connections: Client,
    /// The credentials that the registry accepted last, and whether it has answered at all.
    session: Mutex<Session>,
    idle_timeout: Duration,
}

#[derive(Clone, Default)]
struct Session {
    authorization: Option<HeaderValue>,
    has_answered: bool,
}

impl<'a> Registry<'a> {
    /// Connects with the first request. `scheme` is `https`, or `http` for a registry on this machine.
    pub(in crate::image) fn new(
        reference: &'a Reference,
        scheme: &'static str,
        credentials: Option<Credentials>,
    ) -> Self {
        // The system's authorities and the environment are read anew, so that a later pull follows a change.
        let tls = client_config_trusting(ServerTrust::System, None).expect("no PEM can be wrong");
        let connector = Connector::new(Proxy::AllHosts).timeout(CONNECT_TIMEOUT);
        Self {
            reference,
            scheme,
            credentials,
            connections: Client::new(connector.tls(&tls, Versions::Http1)),
            session: Mutex::default(),
            idle_timeout: IDLE_TIMEOUT,
        }
    }

    /// True if the registry is on this machine, where it may do without TLS.
    pub(in crate::image) fn is_local(reference: &Reference) -> bool {
        let address = format!("https://{}", reference.registry()).parse::<Uri>();
        address.is_ok_and(|address| address.host().is_some_and(is_loopback))
    }

    /// The manifest or index behind a tag or digest, with its own digest.
    pub(in crate::image) async fn manifest(&self, name: &str) -> Result<(Bytes, String), Error> {
        let types: Vec<&str> = MANIFEST_TYPES.into_iter().chain(INDEX_TYPES).collect();
        let accept = HeaderValue::from_str(&types.join(", ")).expect("media types are ASCII");
        let headers = HeaderMap::from_iter([(ACCEPT, accept)]);
        let path = format!("manifests/{name}");
        let bytes = retry::repeat(async || {
            let mut response = self.get(&path, &headers).await?;
            self.read(response.body_mut(), MANIFEST_LIMIT).await
        })
        .await?;
        let digest = digest::of_bytes(&bytes);
        match runtime_contract::is_digest(name) && name != digest {
            true => Err(Error::DigestMismatch { expected: name.to_owned(), actual: digest }),
            false => Ok((bytes, digest)),
        }
    }

    /// One GET below the repository's address. Follows redirects and authenticates when asked to.
    ///
    /// The answer is a success or 416, which tells a download that it asked for too much.
    pub(super) async fn get(
        &self,
        path: &str,
        headers: &HeaderMap,
    ) -> Result<Response<Incoming>, Failure> {
        let (official, host) = DOCKER_HUB;
        let registry = self.reference.registry();
        let host = if registry == official { host } else { registry };
        let address = format!("{}://{host}/v2/{}/{path}", self.scheme, self.reference.repository());
        let address = self.parse(&address)?;
        let known = self.session().authorization.clone();
        let (mut target, mut response) = self.follow(&address, headers, known).await?;
        if response.status() == StatusCode::UNAUTHORIZED
            && target.authority() == address.authority()
        {
            let authorization = self.authenticate(response).await?;
            self.session().authorization = Some(authorization.clone());
            (target, response) = self.follow(&address, headers, Some(authorization)).await?;
        }
        let status = response.status();
        if status.is_success() || status == StatusCode::RANGE_NOT_SATISFIABLE {
            return Ok(response);
        }
        let is_redirected = target.authority() != address.authority();
        Err(self.refusal(response, is_redirected.then_some(&target)).await)
    }

    /// The `Authorization` that a challenge asks for.
    async fn authenticate(&self, response: Response<Incoming>) -> Result<HeaderValue, Failure> {
        let Some(challenge) = Challenge::of(response.headers()) else {
            return Err(self.refusal(response, None).await);
        };
        let basic = self.credentials.as_ref().map(Credentials::basic);
        let Challenge::Bearer { realm, service, scope } = challenge else {
            let missing = || self.denied("it asks for a user name and a password".to_owned());
            return basic.ok_or_else(|| missing().into());
        };
        let repository = self.reference.repository();
        let address = auth::token_address(&realm, service.as_deref(), scope.as_deref(), repository);
        let address = self.parse(&address)?;
        let (target, mut response) = self.follow(&address, &HeaderMap::new(), basic).await?;
        if matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            return Err(self.refusal(response, None).await);
        }
        if !response.status().is_success() {
            return Err(self.refusal(response, Some(&target)).await);
        }
        let answer = self.read(response.body_mut(), ANSWER_LIMIT).await?;
        let unusable = |reason| self.failed(format!("the answer of {realm}: {reason}"));
        Ok(auth::bearer(&answer).map_err(unusable)?)
    }

    /// Sends a request and follows redirects. Credentials go to the first host alone. Returns the last
    /// address too.
    async fn follow(
        &self,
        address: &Uri,
        headers: &HeaderMap,
        authorization: Option<HeaderValue>,
    ) -> Result<(Uri, Response<Incoming>), Failure> {
        let mut headers = headers.clone();
        headers.insert(USER_AGENT, HeaderValue::from_static(AGENT));
        headers.extend(authorization.map(|value| (AUTHORIZATION, value)));
        let mut get = Get::new(address.clone(), headers, Redirects::Secure);
        loop {
            let response = self.send(&get).await?;
            if !get.follow(&response).map_err(|error| self.failed(chain(&error)))? {
                return Ok((get.url, response));
            }
        }
    }

    async fn send(&self, get: &Get) -> Result<Response<Incoming>, Failure> {
        let answer = self.connections.send(get.request());
        let answer = tokio::time::timeout(self.idle_timeout, answer).await;
        let host = get.url.authority().map_or("", |authority| authority.as_str());
        match answer.map_err(|_| self.stalled(host))? {
            Ok(response) => {
                self.session().has_answered = true;
                Ok(response)
            }
            Err(error) => Err(Failure {
                // The first connection tells whether there is a registry at all.
                retry: match self.session().has_answered {
                    true => Retry::After(None),
                    false => Retry::Never,
                },
                error: Error::Unreachable { registry: host.to_owned(), reason: chain(&error) },
            }),
        }
    }

    /// The next part of a body, or `None` at its end.
    pub(super) async fn next(&self, body: &mut Incoming) -> Result<Option<Bytes>, Failure> {
        loop {
            let frame = tokio::time::timeout(self.idle_timeout, body.frame()).await;
            match frame.map_err(|_| self.stalled(self.reference.registry()))? {
                None => return Ok(None),
                Some(Ok(frame)) => {
                    if let Ok(data) = frame.into_data() {
                        return Ok(Some(data));
                    }
                }
                Some(Err(error)) => return Err(self.broken_off(chain(&error))),
            }
        }
    }

    async fn read(&self, body: &mut Incoming, limit: usize) -> Result<Bytes, Failure> {
        let mut bytes = vec![];
        while let Some(data) = self.next(body).await? {
            bytes.extend_from_slice(&data);
            if bytes.len() > limit {
                return Err(self.failed(format!("an answer has more than {limit} bytes")).into());
            }
        }
        Ok(bytes.into())
    }

    /// The error that an unsuccessful answer stands for. `elsewhere` is the address that gave it, if
    /// that is not the registry's own.
    async fn refusal(&self, response: Response<Incoming>, elsewhere: Option<&Uri>) -> Failure {
        let (head, mut body) = response.into_parts();
        let text = self.read(&mut body, ANSWER_LIMIT).await.unwrap_or_default();
        let reason = reason(head.status, &text);
        let asked = retry::retry_after(&head.headers, SystemTime::now());
        if let Some(address) = elsewhere {
            // Addresses of blobs expire: the next redirect leads to a fresh one.
            let may_pass = retry::is_temporary(head.status) || head.status == StatusCode::FORBIDDEN;
            return Failure {
                error: self
                    .failed(format!("{} answers {reason}", address.host().unwrap_or_default())),
                retry: if may_pass { Retry::After(asked) } else { Retry::Never },
            };
        }
        match head.status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => self.denied(reason).into(),
            StatusCode::NOT_FOUND => Error::Unknown {
                registry: self.reference.registry().to_owned(),
                reference: self.reference.to_string(),
            }
            .into(),
            status if retry::is_temporary(status) => {
                let reason = match asked {
                    Some(pause) => format!("{reason}; retry after {} s", pause.as_secs()),
                    None => reason,
                };
                Failure { error: self.failed(reason), retry: Retry::After(asked) }
            }
            _ => self.failed(reason).into(),
        }
    }

    /// Plain http is for this machine alone: passwords and tokens travel with requests.
    fn parse(&self, address: &str) -> Result<Uri, Error> {
        let uri: Uri = address
            .parse()
            .map_err(|error| self.failed(format!("address {address:?}: {error}")))?;
        let host = uri.host().unwrap_or_default();
        match uri.scheme_str() {
            Some("https") => Ok(uri),
            Some("http") if is_loopback(host) => Ok(uri),
            _ => Err(self.failed(format!("{address} is no https:// address"))),
        }
    }

    fn session(&self) -> std::sync::MutexGuard<'_, Session> {
        self.session.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn denied(&self, reason: String) -> Error {
        Error::Denied {
            registry: self.reference.registry().to_owned(),
            reference: self.reference.to_string(),
            reason,
        }
    }

    pub(super) fn failed(&self, reason: String) -> Error {
        Error::Registry { registry: self.reference.registry().to_owned(), reason }
    }

    pub(super) fn broken_off(&self, reason: String) -> Failure {
        let error = self.failed(format!("the connection broke off: {reason}"));
        Failure { error, retry: Retry::After(None) }
    }

    /// Not repeated here: the pod shows the error and tries again after its back-off.
    fn stalled(&self, host: &str) -> Failure {
        let host = if host == self.reference.registry() { "it" } else { host };
        self.failed(format!("{host} sent nothing for {} s", self.idle_timeout.as_secs())).into()
    }
}

/// Status and message of an unsuccessful answer.
fn reason(status: StatusCode, body: &[u8]) -> String {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Detail {
        code: String,
        message: String,
    }
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Answer {
        errors: Vec<Detail>,
        /// Token servers.
        details: String,
    }
    let answer: Answer = serde_json::from_slice(body).unwrap_or_default();
    let errors = answer.errors.into_iter().map(|error| match error.message.is_empty() {
        true => error.code,
        false => error.message,
    });
    let texts: Vec<String> =
        errors.chain([answer.details]).filter(|text| !text.is_empty()).collect();
    match texts.is_empty() {
        true => status.to_string(),
        false => format!("{status}: {}", texts.join("; ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Answers nothing, or the beginning of an answer.
    #[tokio::test]
    async fn a_stalled_registry_is_an_error() {
        for beginning in ["", "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n{"] {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let reference = Reference::parse(&format!("{}/a", listener.local_addr().unwrap()));
            let reference = reference.unwrap();
            let serve = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                // An answer ahead of its request would be an error of its own.
                tokio::io::AsyncReadExt::read(&mut stream, &mut [0; 1024]).await.unwrap();
                tokio::io::AsyncWriteExt::write_all(&mut stream, beginning.as_bytes())
                    .await
                    .unwrap();
                std::future::pending::<()>().await;
            };
            let mut registry = Registry::new(&reference, "http", None);
            registry.idle_timeout = Duration::from_secs(1);
            let error = tokio::select! {
                () = serve => unreachable!("it stalls"),
                answer = registry.manifest("latest") => answer.unwrap_err(),
            };
            assert!(error.to_string().ends_with("sent nothing for 1 s"), "{error}");
        }
    }

    #[test]
    fn errors_quote_the_registry() {
        let limit = br#"{"errors":[{"code":"TOOMANYREQUESTS","message":"slow down"}]}"#;
        assert_eq!(
            reason(StatusCode::TOO_MANY_REQUESTS, limit),
            "429 Too Many Requests: slow down"
        );
        assert_eq!(
            reason(StatusCode::UNAUTHORIZED, br#"{"details":"wrong password"}"#),
            "401 Unauthorized: wrong password"
        );
        assert_eq!(reason(StatusCode::BAD_GATEWAY, b"<html>"), "502 Bad Gateway");
    }
}
