//! A registry on loopback with the manners of real ones.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderMap, Response, StatusCode};

use super::support::{TestImage, digest};

pub const REPOSITORY: &str = "team/web";
const USER: &str = "Basic dTpw"; // u:p

/// The registry's way of asking for credentials.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Open,
    Basic,
    /// A token, asked for at the repository alone: `/v2/` is open.
    Bearer,
}

/// The fault injected into the next request of a blob.
#[derive(Clone, Copy)]
pub enum Fault {
    /// An answer of this status with this `Retry-After`.
    Refuse(u16, &'static str),
    /// The connection ends after so many bytes.
    BreakOff(usize),
    /// The storage host asks for a token of its own.
    Challenge,
}

#[derive(Default)]
struct Content {
    manifests: BTreeMap<String, Vec<u8>>,
    blobs: BTreeMap<String, Vec<u8>>,
    faults: BTreeMap<String, Vec<Fault>>,
    log: Vec<String>,
    strays: Vec<String>,
    /// Authorized requests for manifests.
    asked: Vec<String>,
    /// The digest that it tells for every name.
    claimed: Option<String>,
    /// The address of its token server, if that is another.
    realm: Option<String>,
    /// Requests with a password or another secret.
    secrets: usize,
}

#[derive(Clone)]
pub struct Registry {
    pub address: SocketAddr,
    access: Access,
    /// A host that has the blobs and refuses credentials, as object stores do.
    pub storage: Option<SocketAddr>,
    content: Arc<Mutex<Content>>,
}

impl Registry {
    pub async fn start(access: Access) -> Self {
        let storage = Self::serve(Access::Open, None, Arc::default(), true).await;
        Self::serve(access, Some(storage.address), storage.content.clone(), false).await
    }

    async fn serve(
        access: Access,
        storage: Option<SocketAddr>,
        content: Arc<Mutex<Content>>,
        is_storage: bool,
    ) -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let registry = Self { address: listener.local_addr().unwrap(), access, storage, content };
        let answer = move |State(registry): State<Self>, request: Request| async move {
            let (head, body) = request.into_parts();
            let form = axum::body::to_bytes(body, 1024).await.unwrap();
            let request = Request::from_parts(head, Body::empty());
            match is_storage {
                true => registry.store(&request),
                false => registry.answer(&request, &form),
            }
        };
        let router = axum::Router::new().fallback(answer).with_state(registry.clone());
        tokio::spawn(async move { axum::serve(listener, router).await });
        registry
    }

    /// Adds an image or an index under a tag. Its digests lead to it too.
    pub fn add(&self, tag: &str, manifest: &[u8], images: &[&TestImage]) {
        let mut content = self.content.lock().unwrap();
        content.manifests.insert(tag.to_owned(), manifest.to_vec());
        content.manifests.insert(digest(manifest), manifest.to_vec());
        for image in images {
            content.manifests.insert(digest(&image.manifest), image.manifest.clone());
            content.blobs.extend(image.blobs.iter().map(|blob| (digest(blob), blob.clone())));
        }
    }

    pub fn fail(&self, blob: &[u8], faults: &[Fault]) {
        let faults = faults.iter().rev().copied().collect();
        self.content.lock().unwrap().faults.insert(digest(blob), faults);
    }

    /// Requests for one blob since the last call, as `status range`.
    pub fn requests(&self, blob: &[u8]) -> Vec<String> {
        let (mut content, digest) = (self.content.lock().unwrap(), digest(blob));
        let (ours, others) =
            std::mem::take(&mut content.log).into_iter().partition(|line| line.contains(&digest));
        content.log = others;
        let ours: Vec<String> = ours;
        ours.iter().map(|line| line.replace(&digest, "").trim().to_owned()).collect()
    }

    /// Answers each HEAD of a manifest with this digest.
    pub fn claim(&self, digest: &str) {
        self.content.lock().unwrap().claimed = Some(digest.to_owned());
    }

    pub fn set_realm(&self, authority: &str) {
        self.content.lock().unwrap().realm = Some(authority.to_owned());
    }

    pub fn has_seen_a_secret(&self) -> bool {
        self.content.lock().unwrap().secrets > 0
    }

    /// Authorized requests for manifests since the last call, as `method name?query x-team`.
    pub fn asked(&self) -> Vec<String> {
        std::mem::take(&mut self.content.lock().unwrap().asked)
    }

    /// Their methods, sorted.
    pub fn methods(&self) -> Vec<String> {
        let asked = self.asked();
        let mut methods: Vec<String> =
            asked.iter().map(|line| line.split(' ').next().unwrap().to_owned()).collect();
        methods.sort();
        methods
    }

    /// Requests to the storage host that had the registry's credentials or were for no blob.
    pub fn strays(&self) -> Vec<String> {
        self.content.lock().unwrap().strays.clone()
    }

    fn answer(&self, request: &Request, form: &[u8]) -> Response<Body> {
        let path = request.uri().path();
        let is_anonymous = ["", "Bearer any"].contains(&header(request.headers(), "authorization"));
        self.content.lock().unwrap().secrets += usize::from(!is_anonymous || !form.is_empty());
        if path == "/token" {
            let scope = "repository%3Ateam%2Fweb%3Apull";
            if request.method() == "POST" {
                let valid = format!(
                    "grant_type=refresh_token&client_id=coracle&refresh_token=a%2Bb\
                     &service=test%20registry&scope={scope}"
                );
                let status = if form == valid.as_bytes() { 200 } else { 401 };
                return plain(status, r#"{"access_token":"good"}"#);
            }
            let query = request.uri().query().unwrap_or_default();
            assert_eq!(query, format!("service=test%20registry&scope={scope}"));
            let token =
                if header(request.headers(), "authorization") == USER { "good" } else { "any" };
            return plain(200, format!(r#"{{"access_token":"{token}"}}"#));
        }
        let allowed = match self.access {
            Access::Open => true,
            Access::Basic => header(request.headers(), "authorization") == USER,
            Access::Bearer => header(request.headers(), "authorization") == "Bearer good",
        };
        if !allowed {
            let challenge = match self.access {
                Access::Bearer => format!(
                    "Bearer realm=\"http://{}/token\",service=\"test registry\"",
                    self.content
                        .lock()
                        .unwrap()
                        .realm
                        .clone()
                        .unwrap_or_else(|| self.address.to_string())
                ),
                Access::Open | Access::Basic => "Basic realm=\"test\"".to_owned(),
            };
            let body = r#"{"errors":[{"code":"UNAUTHORIZED","message":"who are you?"}]}"#;
            let mut response = plain(401, body);
            response.headers_mut().insert("www-authenticate", challenge.parse().unwrap());
            return response;
        }
        let mut content = self.content.lock().unwrap();
        let rest = path.strip_prefix("/v2/team/web/").unwrap_or_default();
        if let Some(name) = rest.strip_prefix("manifests/") {
            let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
            let (method, team) = (request.method(), header(request.headers(), "x-team"));
            content.asked.push(format!("{method} {name}{query} {team}").trim_end().to_owned());
            let manifest = content.manifests.get(name);
            let claimed = content.claimed.clone().filter(|_| method == "HEAD");
            if let Some(told) = claimed.or_else(|| manifest.map(|manifest| digest(manifest))) {
                let mut response = plain(200, manifest.cloned().unwrap_or_default());
                response.headers_mut().insert("docker-content-digest", told.parse().unwrap());
                return response;
            }
        }
        match (rest.strip_prefix("blobs/"), self.storage) {
            (Some(name), Some(storage)) => {
                let mut response = plain(307, "");
                let location = format!("http://{storage}/{name}");
                response.headers_mut().insert("location", location.parse().unwrap());
                response
            }
            _ => plain(404, r#"{"errors":[{"code":"MANIFEST_UNKNOWN"}]}"#),
        }
    }

    fn store(&self, request: &Request) -> Response<Body> {
        let name = request.uri().path().trim_start_matches('/');
        let mut content = self.content.lock().unwrap();
        let is_foreign = !["", "Bearer storage"]
            .contains(&header(request.headers(), "authorization"))
            || request.headers().contains_key("x-team");
        if is_foreign || !(name.starts_with("sha256:") || name == "token") {
            content.strays.push(name.to_owned());
            return plain(400, "only blobs are served, and without the registry's credentials");
        }
        if name == "token" {
            return plain(200, r#"{"token":"storage"}"#);
        }
        let Some(blob) = content.blobs.get(name).cloned() else {
            return plain(404, "");
        };
        let fault = content.faults.get_mut(name).and_then(Vec::pop);
        let range = header(request.headers(), "range").to_owned();
        let begin = range.trim_start_matches("bytes=").trim_end_matches('-').parse().unwrap_or(0);
        let status = match (&fault, begin) {
            (Some(Fault::Refuse(status, _)), _) => *status,
            (Some(Fault::Challenge), _) => 401,
            (_, 0) => 200,
            _ => 206,
        };
        let detail = if request.method() == "HEAD" { "HEAD" } else { &range };
        content.log.push(format!("{name} {status} {detail}"));
        let body = match fault {
            Some(Fault::Refuse(status, after)) => {
                let mut response = plain(status, r#"{"errors":[{"message":"slow down"}]}"#);
                response.headers_mut().insert("retry-after", after.parse().unwrap());
                return response;
            }
            Some(Fault::Challenge) => {
                let challenge = format!("Bearer realm=\"http://{}/token\"", self.address);
                let mut response = plain(status, "");
                response.headers_mut().insert("www-authenticate", challenge.parse().unwrap());
                return response;
            }
            Some(Fault::BreakOff(length)) => {
                let part: Result<Bytes, std::io::Error> = Ok(blob[begin..length].to_vec().into());
                let end = Err(std::io::Error::other("broken off"));
                // The part has left before the end comes.
                let end = async move {
                    tokio::time::sleep(std::time::Duration::from_millis(50)).await;
                    end
                };
                let parts = futures::StreamExt::chain(
                    futures::stream::iter([part]),
                    futures::stream::once(end),
                );
                Body::from_stream(parts)
            }
            None => Body::from(blob[begin..].to_vec()),
        };
        let mut response = Response::new(body);
        *response.status_mut() = StatusCode::from_u16(status).unwrap();
        if begin > 0 {
            let range = format!("bytes {begin}-{}/{}", blob.len() - 1, blob.len());
            response.headers_mut().insert("content-range", range.parse().unwrap());
        }
        response
    }
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

fn plain(status: u16, body: impl Into<Body>) -> Response<Body> {
    let mut response = Response::new(body.into());
    *response.status_mut() = StatusCode::from_u16(status).unwrap();
    response
}
