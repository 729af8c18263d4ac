//! Requests for resources that are no get, list, watch or write of objects. The chain recognizes them here, and the
//! crate `apiserver` answers them.

use std::sync::Arc;

use axum::body::Body;
use base::task::BoxFuture;
use http::{Method, Request, Uri};
use objects::Identity;

use crate::api_service::{Remote, own_metrics};
use crate::call::Call;
use crate::registry::{Kind, Registry};
use crate::request::{Path, ResourcePath};
use crate::response::Reply;
use crate::state::State;

/// The API group of history and undo.
pub const HISTORY_GROUP: &str = "history.coracle.io";

/// Limit of the body of one restore, on a server with enough memory.
pub const MAX_RESTORE_BYTES: usize = 128 << 20;

/// Answers requests that the chain has authenticated and authorized.
pub trait AuxiliaryHandlers: Send + Sync {
    /// Exec, attach, port forwarding, and the proxies to pods, Services and nodes.
    fn connect<'a>(
        &self,
        state: &'a State,
        path: &'a ResourcePath,
        identity: &'a Identity,
        request: Request<Body>,
    ) -> BoxFuture<'a, Reply>;

    /// `pods/log`.
    fn logs<'a>(&self, call: &'a Call, pods: &'a Kind) -> BoxFuture<'a, Reply>;

    /// Passes a request on to an aggregated API.
    fn aggregated<'a>(
        &self,
        state: &'a State,
        remote: &'a Remote,
        identity: &'a Identity,
        request: Request<Body>,
    ) -> BoxFuture<'a, Reply>;

    /// `metrics.k8s.io`, unless an aggregated API has it.
    fn resource_metrics<'a>(
        &self,
        state: &'a State,
        method: Method,
        uri: Uri,
    ) -> BoxFuture<'a, Reply>;

    /// The resources of [`HISTORY_GROUP`].
    fn history<'a>(&self, call: &'a Call, warnings: &'a mut Vec<String>) -> BoxFuture<'a, Reply>;
}

/// True for a request whose body and response are relayed as they are, without a time limit.
pub(crate) fn is_connect(path: &ResourcePath) -> bool {
    let is_namespaced = match (path.plural.as_str(), path.subresource.as_str()) {
        ("pods", "exec" | "attach" | "portforward") | ("pods" | "services", "proxy") => true,
        ("nodes", "proxy") => false,
        _ => return false,
    };
    path.group.is_empty()
        && path.version == "v1"
        && !path.watch
        && is_namespaced != path.namespace.is_empty()
}

/// The aggregated API that a URI path belongs to.
pub(crate) fn aggregated_api(registry: &Registry, path: &str) -> Option<Arc<Remote>> {
    let path = path.strip_prefix("/openapi/v3").unwrap_or(path).strip_prefix("/apis/")?;
    let mut segments = path.split('/');
    let (group, version) = (segments.next()?, segments.next()?);
    let served = registry.served();
    served
        .remotes()
        .values()
        .find(|remote| remote.group == group && remote.version == version)
        .cloned()
}

/// True for a path of `metrics.k8s.io`, if this server answers for it.
pub(crate) fn is_resource_metrics(state: &State, path: &str) -> bool {
    path.split('/').take(4).eq(["", "apis", own_metrics::GROUP, own_metrics::VERSION])
        && state.registry.served().has_own_metrics
}

pub(crate) fn is_restore(path: &Path) -> bool {
    matches!(path, Path::Resource(path) if path.group == HISTORY_GROUP && path.plural == "restores")
}
