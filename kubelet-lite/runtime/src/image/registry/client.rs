//! Requests to one repository at one host.

use std::collections::HashMap;
use std::io::Read;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use base::error::chain;
use bytes::Bytes;
use http::header::{
    ACCEPT, AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue, USER_AGENT,
};
use http::{Method, Request, Response, StatusCode, Uri};
use http_body_util::{BodyExt, Full};
use http_client::{Client, Get, Redirects, TlsFault, is_loopback};
use hyper::body::Incoming;
use runtime_contract::{Reference, is_digest};
use serde::Deserialize;

use super::auth::{self, Challenge, Credentials};
use super::retry::{self, Failure, Retry};
use crate::image::config::{Descriptor, INDEX_TYPES, MANIFEST_TYPES};
use crate::image::digest;
use crate::image::error::Error;
use crate::image::settings::{Endpoint, Scheme};

/// Longest silence of a registry before it counts as stalled, as in containerd. A mirror may fetch a whole layer first.
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);
/// The same before its first answer, so that a pull soon leaves a dead mirror.
const FIRST_TIMEOUT: Duration = Duration::from_secs(30);
/// Further addresses of a layer that are tried.
const MAX_URLS: usize = 4;
/// The distribution specification's limit for manifests.
const MANIFEST_LIMIT: usize = 4 * 1024 * 1024;
/// Enough for a message or a token.
const ANSWER_LIMIT: usize = 64 * 1024;
/// Requests in a chain of redirects, as in Go.
const MAX_REDIRECTS: usize = 10;
/// Challenges of one request: the registry's, and those of hosts that it redirects to.
const MAX_CHALLENGES: usize = 3;
const AGENT: &str = concat!("coracle/", env!("CARGO_PKG_VERSION"));
const CONTENT_DIGEST: &str = "docker-content-digest";

/// Values of `Authorization` by [`origin`].
type Authorizations = HashMap<String, HeaderValue>;

/// The need of a request for TLS, if it began with TLS. Credentials go only to the origin that they are for, either way.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Tls {
    Needed,
    /// A digest protects the answer, or it is a token that anybody gets.
    Optional,
}

/// One repository at one host, as one user sees it.
pub(super) struct Registry<'a> {
    reference: &'a Reference,
    endpoint: Endpoint,
    /// The repository's name at this host.
    repository: String,
    credentials: Option<Credentials>,
    /// True if this is a mirror, and the credentials are those for the registry. They need TLS.
    borrows_credentials: bool,
    /// One for each set of authorities.
    clients: Vec<Client>,
    session: Mutex<Session>,
    idle_timeout: Duration,
}

#[derive(Default)]
struct Session {
    authorizations: Authorizations,
    /// True if requests go without TLS.
    is_plain: bool,
    has_answered: bool,
    /// The reason for which its first request got no answer. A pull waits for a dead mirror once.
    absence: Option<String>,
}

impl<'a> Registry<'a> {
    /// Connects with the first request. The registry itself gets the pull's credentials before those
    /// of the settings, a mirror only if it has none of its own, and only over TLS.
    pub(super) fn new(
        reference: &'a Reference,
        mut endpoint: Endpoint,
        credentials: Option<Credentials>,
    ) -> Result<Self, Error> {
        let own = endpoint.credentials.take();
        let is_mirror = endpoint.name() != reference.registry();
        let session = Session { is_plain: endpoint.scheme == Scheme::Http, ..Session::default() };
        Ok(Self {
            reference,
            repository: endpoint.repository(reference.repository()),
            borrows_credentials: is_mirror && own.is_none() && credentials.is_some(),
            credentials: if is_mirror { own.or(credentials) } else { credentials.or(own) },
            clients: endpoint.clients().map_err(|reason| Error::Settings { reason })?,
            endpoint,
            session: Mutex::new(session),
            idle_timeout: IDLE_TIMEOUT,
        })
    }

    /// True if requests may carry a secret. Any header of the settings may be one.
    pub(super) fn has_credentials(&self) -> bool {
        self.credentials.is_some()
            || self.endpoint.tls.client.is_some()
            || !self.endpoint.headers.is_empty()
    }

    pub(super) fn has_answered_at(&self, endpoint: &Endpoint) -> bool {
        self.endpoint.host == endpoint.host && self.session().has_answered
    }

    pub(super) fn resolves(&self) -> bool {
        self.endpoint.resolves
    }

    /// The digest that a HEAD tells for a tag or digest. `None` for any other answer: a GET then gets
    /// the manifest from a registry that knows no HEAD, or the words of a refusal.
    pub(super) async fn digest(&self, name: &str) -> Result<Option<String>, Failure> {
        let path = format!("manifests/{name}");
        let (_, response) = self.request(&Method::HEAD, &path, &accept()).await?;
        let told = response.headers().get(CONTENT_DIGEST).and_then(|value| value.to_str().ok());
        let fits = |told: &&str| is_digest(told) && (*told == name || !is_digest(name));
        Ok(told.filter(fits).filter(|_| response.status().is_success()).map(str::to_owned))
    }

    pub(super) async fn has_blob(&self, digest: &str) -> bool {
        let answer =
            self.request(&Method::HEAD, &format!("blobs/{digest}"), &HeaderMap::new()).await;
        answer.is_ok_and(|(_, response)| response.status().is_success())
    }

    /// The manifest or index behind a tag or digest, with its own digest.
    pub(super) async fn manifest(&self, name: &str) -> Result<(Bytes, String), Failure> {
        let mut response = self.get(&format!("manifests/{name}"), &accept()).await?;
        let mut bytes = self.read(response.body_mut(), MANIFEST_LIMIT).await?;
        if response.headers().get(CONTENT_ENCODING).is_some_and(|encoding| encoding == "gzip") {
            let (mut plain, decoder) = (Vec::new(), flate2::read::GzDecoder::new(&bytes[..]));
            let inflated = decoder.take(MANIFEST_LIMIT as u64).read_to_end(&mut plain);
            inflated.map_err(|error| self.failed(format!("the manifest of {name}: {error}")))?;
            bytes = plain.into();
        }
        let actual = digest::of_bytes(&bytes);
        match is_digest(name) && name != actual {
            true => Err(Error::DigestMismatch { expected: name.to_owned(), actual }.into()),
            false => Ok((bytes, actual)),
        }
    }

    /// A GET of a blob, at its own addresses if the repository lacks it. Those get no credentials.
    pub(super) async fn blob(
        &self,
        blob: &Descriptor,
        headers: &HeaderMap,
    ) -> Result<Response<Incoming>, Failure> {
        let mut answer = self.get(&format!("blobs/{}", blob.digest), headers).await;
        if !answer.as_ref().is_err_and(|failure| matches!(failure.error, Error::Unknown { .. })) {
            return answer;
        }
        for url in blob.urls.iter().take(MAX_URLS) {
            let (address, known) = (self.parse(url, Tls::Optional)?, Authorizations::new());
            answer = match self.follow(&Method::GET, &address, headers, &known, Tls::Optional).await
            {
                Ok((_, response)) if response.status().is_success() => return Ok(response),
                Ok((target, response)) => Err(self.refusal(response, Some(&target)).await),
                Err(failure) => Err(failure),
            };
        }
        answer
    }

    /// One GET below the repository's address.
    ///
    /// The answer is a success or 416, which tells a download that it asked for too much.
    async fn get(&self, path: &str, headers: &HeaderMap) -> Result<Response<Incoming>, Failure> {
        let (target, response) = self.request(&Method::GET, path, headers).await?;
        let status = response.status();
        if status.is_success() || status == StatusCode::RANGE_NOT_SATISFIABLE {
            return Ok(response);
        }
        Err(self.refusal(response, (!self.is_own(&target)).then_some(&target)).await)
    }

    /// A request by the scheme that this host speaks. Returns the address that has answered too.
    async fn request(
        &self,
        method: &Method,
        path: &str,
        headers: &HeaderMap,
    ) -> Result<(Uri, Response<Incoming>), Failure> {
        let absence = self.session().absence.clone();
        if let Some(reason) = absence {
            return Err(Error::Unreachable { registry: self.name(), reason }.into());
        }
        let was_plain = self.session().is_plain;
        let mut answer = self.exchange(method, path, headers).await;
        if answer.as_ref().is_err_and(|failure| !was_plain && self.lacks_tls(&failure.error)) {
            self.session().is_plain = true;
            answer = self.exchange(method, path, headers).await;
        }
        let mut session = self.session();
        if let (Err(failure), false) = (&answer, session.has_answered) {
            session.absence = Some(match &failure.error {
                Error::Unreachable { reason, .. } | Error::Untrusted { reason, .. } => {
                    reason.clone()
                }
                other => other.to_string(),
            });
        }
        answer
    }

    /// True if the error of a request by https allows one by http.
    fn lacks_tls(&self, error: &Error) -> bool {
        let session = self.session();
        self.endpoint.scheme == Scheme::Either
            && (session.is_plain || !session.has_answered)
            && matches!(error, Error::Unreachable { .. })
    }

    /// Follows redirects, and answers the challenge of each host on the way once.
    async fn exchange(
        &self,
        method: &Method,
        path: &str,
        headers: &HeaderMap,
    ) -> Result<(Uri, Response<Incoming>), Failure> {
        let mut address =
            format!("{}{}/{}/{path}", self.own_origin(), self.endpoint.path, self.repository);
        if self.endpoint.name() != self.reference.registry() {
            // It tells a mirror of several registries which one is meant.
            address += &format!("?ns={}", self.reference.registry().replace(':', "%3A"));
        }
        let address = self.parse(&address, Tls::Needed)?;
        let tls = if path.starts_with("blobs/") { Tls::Optional } else { Tls::Needed };
        let mut challengers = vec![];
        loop {
            let known = self.session().authorizations.clone();
            let (target, response) = self.follow(method, &address, headers, &known, tls).await?;
            let challenger = origin(&target);
            let may_answer = response.status() == StatusCode::UNAUTHORIZED
                && challengers.len() < MAX_CHALLENGES
                && !challengers.contains(&challenger);
            let Some(challenge) = Challenge::of(response.headers()).filter(|_| may_answer) else {
                return Ok((target, response));
            };
            let Some(authorization) = self.authenticate(&target, challenge).await? else {
                return Ok((target, response));
            };
            self.session().authorizations.insert(challenger.clone(), authorization);
            challengers.push(challenger);
        }
    }

    /// The `Authorization` that the host of `target` asks for, if there is one to give. A host that a
    /// redirect has led to gets no credentials, and neither does its token server.
    async fn authenticate(
        &self,
        target: &Uri,
        challenge: Challenge,
    ) -> Result<Option<HeaderValue>, Failure> {
        let is_own = self.is_own(target);
        let may_borrow = !self.borrows_credentials || is_https(target);
        let credentials = self.credentials.as_ref().filter(|_| is_own && may_borrow);
        if let Some(token) = credentials.and_then(Credentials::registry_token) {
            let unfit = || self.denied("the registrytoken does not fit into a header".to_owned());
            return Ok(Some(auth::sensitive(&format!("Bearer {token}")).ok_or_else(unfit)?));
        }
        let configured = self.endpoint.headers.get(AUTHORIZATION).filter(|_| is_own);
        let basic = credentials.map(Credentials::basic).or_else(|| configured.cloned());
        let Challenge::Bearer { realm, service, scope } = challenge else {
            if basic.is_none() && is_own {
                return Err(self
                    .denied("it asks for a user name and a password".to_owned())
                    .into());
            }
            return Ok(basic);
        };
        let query = auth::token_query(service.as_deref(), scope.as_deref(), &self.repository);
        let (server, mut response) = match credentials.and_then(|one| one.refresh_form(&query)) {
            Some(form) => self.post(self.token_server(&realm)?, form).await?,
            None => {
                let tls = if basic.is_some() { Tls::Needed } else { Tls::Optional };
                let address = auth::token_address(&realm, &query);
                let address = match tls {
                    Tls::Needed => self.token_server(&address)?,
                    Tls::Optional => self.parse(&address, tls)?,
                };
                let known = Authorizations::from_iter(basic.map(|one| (origin(&address), one)));
                self.follow(&Method::GET, &address, &HeaderMap::new(), &known, tls).await?
            }
        };
        if matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) {
            return Err(self.refusal(response, None).await);
        }
        if !response.status().is_success() {
            return Err(self.refusal(response, Some(&server)).await);
        }
        let mut answer = Vec::new();
        let read = self.read_into(&mut answer, response.body_mut(), ANSWER_LIMIT).await;
        // Some servers end it by closing the connection, without the farewell of TLS. JSON shows that it is whole.
        if auth::bearer(&answer).is_err() {
            read?;
        }
        let unusable = |reason| self.failed(format!("the answer of {realm}: {reason}"));
        Ok(Some(auth::bearer(&answer).map_err(unusable)?))
    }

    /// The address of a token server that is to get credentials. Without TLS, it has to be the host that they are for.
    fn token_server(&self, address: &str) -> Result<Uri, Error> {
        let server = self.parse(address, Tls::Needed)?;
        let own = self.parse(&self.own_origin(), Tls::Optional)?;
        let is_same_host = server
            .host()
            .zip(own.host())
            .is_some_and(|(server, own)| server.eq_ignore_ascii_case(own));
        if is_https(&server) || is_same_host && !self.borrows_credentials {
            return Ok(server);
        }
        Err(self.denied(format!(
            "its token server {} would get the password without TLS; give that server an https:// address",
            origin(&server)
        )))
    }

    /// Follows no redirect, since the form has a secret.
    async fn post(&self, address: Uri, form: String) -> Result<(Uri, Response<Incoming>), Failure> {
        let kind = HeaderValue::from_static("application/x-www-form-urlencoded");
        let headers = self.headers(&address, &HeaderMap::from_iter([(CONTENT_TYPE, kind)]));
        let response = self.send(&Method::POST, &address, &headers, form.into()).await?;
        Ok((address, response))
    }

    /// Sends a request and follows redirects. Each host gets its own authorization alone. Returns the
    /// last address too.
    async fn follow(
        &self,
        method: &Method,
        address: &Uri,
        headers: &HeaderMap,
        known: &Authorizations,
        tls: Tls,
    ) -> Result<(Uri, Response<Incoming>), Failure> {
        let mut get = Get::new(address.clone(), HeaderMap::new(), Redirects::Secure);
        for _ in 0..MAX_REDIRECTS {
            let mut headers = self.headers(&get.url, headers);
            if let Some(authorization) = known.get(&origin(&get.url)) {
                headers.insert(AUTHORIZATION, authorization.clone());
            }
            let response = self.send(method, &get.url, &headers, Bytes::new()).await?;
            match get.follow(&response) {
                Ok(true) => {}
                Ok(false) => return Ok((get.url, response)),
                Err(http_client::Error::InsecureRedirect(next)) => {
                    get.url = self.parse(&next, tls)?
                }
                Err(error) => return Err(self.failed(chain(&error)).into()),
            }
        }
        Err(self.failed(format!("stopped after {MAX_REDIRECTS} redirects")).into())
    }

    /// The headers of a request. Those of the settings may be secrets, and stay with their host.
    fn headers(&self, address: &Uri, own: &HeaderMap) -> HeaderMap {
        let mut headers = HeaderMap::from_iter([(USER_AGENT, HeaderValue::from_static(AGENT))]);
        if self.is_own(address) {
            headers.extend(self.endpoint.headers.clone());
        }
        headers.extend(own.clone());
        headers
    }

    async fn send(
        &self,
        method: &Method,
        address: &Uri,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Result<Response<Incoming>, Failure> {
        let host = address.authority().map_or("", |authority| authority.as_str());
        let mut reason = String::new();
        let mut fault = None;
        for client in &self.clients {
            let mut request = Request::new(Full::new(body.clone()));
            *request.method_mut() = method.clone();
            *request.uri_mut() = address.clone();
            *request.headers_mut() = headers.clone();
            let answer = tokio::time::timeout(self.patience(), client.send(request)).await;
            match answer.map_err(|_| self.stalled(host))? {
                Ok(response) => {
                    self.session().has_answered = true;
                    return Ok(response);
                }
                Err(error) => {
                    reason = chain(&error);
                    fault = error.tls_fault();
                }
            }
            // Only a server of an unknown authority may suit the next client.
            if fault != Some(TlsFault::UnknownIssuer) {
                break;
            }
        }
        let is_untrusted =
            matches!(fault, Some(TlsFault::UnknownIssuer | TlsFault::InvalidCertificate));
        if is_untrusted {
            reason += "; name its CA in registries.yaml or hosts.toml, and a name that its \
                       certificate has";
        } else if fault == Some(TlsFault::NotTls) {
            reason += &format!(
                "; name its http:// address in registries.yaml or hosts.toml, or give \
                 --insecure-registry {host}"
            );
        } else if reason.contains("HandshakeFailure") || reason.contains("ProtocolVersion") {
            reason += "; the server has to offer TLS 1.2 or later, AES-GCM or ChaCha20, and the curve X25519, \
                       P-256 or P-384";
        }
        // The first connection tells whether there is a registry at all.
        let retry = if self.session().has_answered { Retry::After(None) } else { Retry::Never };
        let registry = host.to_owned();
        let error = if is_untrusted {
            Error::Untrusted { registry, reason }
        } else {
            Error::Unreachable { registry, reason }
        };
        Err(Failure { error, retry })
    }

    /// The next part of a body, or `None` at its end.
    pub(super) async fn next(&self, body: &mut Incoming) -> Result<Option<Bytes>, Failure> {
        loop {
            let frame = tokio::time::timeout(self.idle_timeout, body.frame()).await;
            match frame.map_err(|_| self.stalled(&self.endpoint.host))? {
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
        self.read_into(&mut bytes, body, limit).await.map(|()| bytes.into())
    }

    async fn read_into(
        &self,
        bytes: &mut Vec<u8>,
        body: &mut Incoming,
        limit: usize,
    ) -> Result<(), Failure> {
        while let Some(data) = self.next(body).await? {
            bytes.extend_from_slice(&data);
            if bytes.len() > limit {
                return Err(self.failed(format!("a response has more than {limit} bytes")).into());
            }
        }
        Ok(())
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
            StatusCode::NOT_FOUND => {
                Error::Unknown { registry: self.name(), reference: self.reference.to_string() }
                    .into()
            }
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

    /// Passwords and tokens travel with requests, so a registry that has TLS leads to plain http on
    /// this machine alone, unless the request can do without.
    fn parse(&self, address: &str, tls: Tls) -> Result<Uri, Error> {
        let uri: Uri = address
            .parse()
            .map_err(|error| self.failed(format!("address {address:?}: {error}")))?;
        let host = uri.host().unwrap_or_default();
        match uri.scheme_str() {
            Some("https") => Ok(uri),
            Some("http")
                if tls == Tls::Optional || is_loopback(host) || self.session().is_plain =>
            {
                Ok(uri)
            }
            _ => Err(self.failed(format!("{address} is no https:// address"))),
        }
    }

    fn own_origin(&self) -> String {
        let scheme = if self.session().is_plain { "http" } else { "https" };
        format!("{scheme}://{}", self.endpoint.host)
    }

    /// True for an address at this host, also where it has redirected from http to https.
    fn is_own(&self, address: &Uri) -> bool {
        let secure = format!("https://{}", self.endpoint.host);
        let own = [self.own_origin(), secure].map(|own| own.parse::<Uri>());
        own.iter().flatten().any(|own| origin(own) == origin(address))
    }

    fn name(&self) -> String {
        self.endpoint.name().to_owned()
    }

    fn session(&self) -> std::sync::MutexGuard<'_, Session> {
        self.session.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn denied(&self, mut reason: String) -> Error {
        if self.borrows_credentials && self.session().is_plain {
            reason += &format!(
                "; a mirror without TLS does not get the password for {}, so give it its own auth in registries.yaml",
                self.reference.registry()
            );
        }
        Error::Denied { registry: self.name(), reference: self.reference.to_string(), reason }
    }

    pub(super) fn failed(&self, reason: String) -> Error {
        Error::Registry { registry: self.name(), reason }
    }

    pub(super) fn broken_off(&self, reason: String) -> Failure {
        let error = self.failed(format!("the connection broke off: {reason}"));
        Failure { error, retry: Retry::After(None) }
    }

    fn patience(&self) -> Duration {
        let has_answered = self.session().has_answered;
        if has_answered { self.idle_timeout } else { self.idle_timeout.min(FIRST_TIMEOUT) }
    }

    /// Not repeated here: the pod shows the error and tries again after its back-off.
    fn stalled(&self, host: &str) -> Failure {
        let host = if host == self.endpoint.host { "it" } else { host };
        self.failed(format!("{host} sent nothing for {} s", self.patience().as_secs())).into()
    }
}

fn is_https(address: &Uri) -> bool {
    address.scheme_str() == Some("https")
}

/// Scheme, host and port.
fn origin(address: &Uri) -> String {
    let scheme = address.scheme_str().unwrap_or_default();
    let port = address.port_u16().unwrap_or(if scheme == "https" { 443 } else { 80 });
    format!("{scheme}://{}:{port}", address.host().unwrap_or_default().to_ascii_lowercase())
}

fn accept() -> HeaderMap {
    let types: Vec<&str> = MANIFEST_TYPES.into_iter().chain(INDEX_TYPES).collect();
    let accept = HeaderValue::from_str(&types.join(", ")).expect("media types are ASCII");
    HeaderMap::from_iter([(ACCEPT, accept)])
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
            let endpoint = Endpoint { scheme: Scheme::Http, ..Endpoint::of(reference.registry()) };
            let mut registry = Registry::new(&reference, endpoint, None).unwrap();
            registry.idle_timeout = Duration::from_secs(1);
            let error = tokio::select! {
                () = serve => unreachable!("it stalls"),
                answer = registry.manifest("latest") => answer.unwrap_err().error,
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
