//! A client of the API with a user's login.

use std::sync::Arc;

use bytes::Bytes;
use http::Request;
use http_body_util::Full;
use kube::client::Body;
use tokio::sync::Mutex;
use tower::BoxError;

use super::connection::{Login, Selection};
use super::credentials::Credential;

struct Session {
    login: Login,
    connections: http_client::Client,
}

impl Session {
    fn new(login: Login) -> Self {
        Self { connections: http_client::Client::new(login.connector.clone()), login }
    }

    /// Gives the request its server and the login's headers.
    fn address(&self, request: Request<Bytes>) -> Result<Request<Full<Bytes>>, BoxError> {
        let mut request = request.map(Full::new);
        let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
        *request.uri_mut() = format!("{}{path}", self.login.url).parse()?;
        request.headers_mut().extend(self.login.headers.clone());
        Ok(request)
    }
}

impl Selection {
    /// A client that begins with `login`, and runs the credential plug-in again when its credential has expired. Must
    /// be called within a tokio runtime.
    pub fn client(&self, login: Login) -> kube::Client {
        let shared = Arc::new((self.clone(), Mutex::new(Session::new(login))));
        let service = tower::service_fn(move |request: Request<Body>| {
            let shared = Arc::clone(&shared);
            async move {
                let (head, body) = request.into_parts();
                let request = Request::from_parts(head, body.collect_bytes().await?);
                // Held during a renewal, so that one run of the plug-in serves all requests.
                let mut session = shared.1.lock().await;
                if session.login.issued.as_ref().is_some_and(Credential::has_expired) {
                    let selection = shared.0.clone();
                    let login = base::task::spawn_blocking(move || selection.log_in(None));
                    *session = Session::new(login.await??);
                }
                let request = session.address(request)?;
                let connections = session.connections.clone();
                drop(session);
                Ok::<_, BoxError>(connections.send(request).await?)
            }
        });
        kube::Client::new(service, "default")
    }
}
