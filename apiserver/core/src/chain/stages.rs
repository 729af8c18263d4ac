//! A request on its way through the chain: [`Received`], then [`Authenticated`], then [`Authorized`].
//!
//! Each step names the stage that it needs, so a stack without authentication or authorization does not compile. The
//! stages are boxed, because every step moves them.

use std::sync::{Arc, OnceLock};

use axum::body::Body;
use http::{HeaderValue, Request};
use objects::Identity;
use tracing::Span;

use super::trail::AuditTrail;
use crate::auxiliary;
use crate::request::{Head, Path, Query};
use crate::state::State;

/// The facts of a request that steps still need once they have passed it on.
pub struct RequestInfo {
    pub state: Arc<State>,
    pub path: Path,
    pub verb: &'static str,
    pub audit_id: Option<HeaderValue>,
    /// The Node that the user's token names, if the user is a pod. Set after impersonation.
    pub pod_node: OnceLock<String>,
    /// Texts for `Warning` headers. Set when the handler ends or is cancelled.
    pub warnings: OnceLock<Vec<String>>,
}

impl RequestInfo {
    /// True for watches and logs, which have no time limit and are sent as they come.
    pub fn is_stream(&self) -> bool {
        self.verb == "watch"
            || matches!(&self.path, Path::Resource(path) if path.subresource == "log")
    }

    /// True if body and response are relayed as they are, without a time limit.
    pub fn is_connect(&self) -> bool {
        matches!(&self.path, Path::Resource(path) if auxiliary::is_connect(path))
    }
}

/// A request whose path and query are parsed, and whose body is unread.
pub struct Received {
    pub info: Arc<RequestInfo>,
    /// The path as authorizers see it, if that is not [`RequestInfo::path`].
    pub target: Option<Path>,
    pub query: Query,
    pub is_long_running: bool,
    pub span: Span,
    pub http: Request<Body>,
}

impl Received {
    pub fn head(&self) -> Head<'_> {
        Head {
            verb: self.info.verb,
            path: self.target.as_ref().unwrap_or(&self.info.path),
            uri: self.http.uri(),
            headers: self.http.headers(),
            extensions: self.http.extensions(),
            is_long_running: self.is_long_running,
        }
    }
}

pub struct Authenticated {
    pub received: Box<Received>,
    /// The client, and after impersonation the user that it acts as.
    pub user: Identity,
    /// The client, if it acts as another user.
    pub impersonator: Option<Identity>,
    /// True for a client in this process that acts as itself.
    pub is_component: bool,
    pub audit: AuditTrail,
}

/// A request that its user may make.
pub struct Authorized(pub Box<Authenticated>);
