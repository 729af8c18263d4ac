//! The handlers that this crate adds to the chain.

use apiserver_core::api_service::Remote;
use apiserver_core::auxiliary::AuxiliaryHandlers;
use apiserver_core::call::Call;
use apiserver_core::registry::Kind;
use apiserver_core::request::ResourcePath;
use apiserver_core::response::Reply;
use apiserver_core::state::State;
use axum::body::Body;
use base::task::BoxFuture;
use http::{Method, Request, Uri};
use objects::Identity;

use crate::{aggregation, connect, history, logs, resource_metrics};

pub struct Handlers;

impl AuxiliaryHandlers for Handlers {
    fn connect<'a>(
        &self,
        state: &'a State,
        path: &'a ResourcePath,
        identity: &'a Identity,
        request: Request<Body>,
    ) -> BoxFuture<'a, Reply> {
        Box::pin(connect::serve(state, path, identity, request))
    }

    fn logs<'a>(&self, call: &'a Call, pods: &'a Kind) -> BoxFuture<'a, Reply> {
        Box::pin(logs::serve(call, pods))
    }

    fn aggregated<'a>(
        &self,
        state: &'a State,
        remote: &'a Remote,
        identity: &'a Identity,
        request: Request<Body>,
    ) -> BoxFuture<'a, Reply> {
        Box::pin(aggregation::proxy(state, remote, identity, request))
    }

    fn resource_metrics<'a>(
        &self,
        state: &'a State,
        method: Method,
        uri: Uri,
    ) -> BoxFuture<'a, Reply> {
        Box::pin(resource_metrics::serve(state, method, uri))
    }

    fn history<'a>(&self, call: &'a Call, warnings: &'a mut Vec<String>) -> BoxFuture<'a, Reply> {
        Box::pin(history::serve(call, warnings))
    }
}
