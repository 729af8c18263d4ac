//! The way from a reference in a route to its Service.

use std::sync::Arc;

use client::ObjectKey;
use proxy_http::transport::{Scheme, Way};

use super::build::Context;
use super::caches::Kind;
use super::conditions::{Flaw, flaw};
use super::front::Identity;
use super::grants::{Need, Referrer};
use super::policies::Policies;
use super::views::Ref;
use crate::edge::backend::Backend;

pub struct Reach {
    pub backend: Arc<Backend>,
    pub way: Way,
    pub needs: Box<[Need]>,
}

/// Resolves the references of one route for one Gateway.
pub struct Resolver<'a, 'b, 'c> {
    pub context: &'a mut Context<'b, 'c>,
    pub policies: &'a Policies,
    pub from: Referrer<'a>,
    pub identity: &'a Identity,
    /// True if the bytes are the client's own, to which no TLS is added.
    pub is_opaque: bool,
    /// The first flaw of a reference.
    pub unresolved: Option<Flaw>,
    /// Those that were found.
    pub services: Vec<ObjectKey>,
}

impl Resolver<'_, '_, '_> {
    /// The error is the cause for people. A flaw of the reference itself is also noted, with its `field`.
    pub fn reach(
        &mut self,
        reference: &Ref,
        field: impl FnOnce() -> String,
    ) -> Result<Reach, Box<str>> {
        let mut needs = Vec::new();
        let (key, backend, port) = self.service(reference, &mut needs).map_err(|flaw| {
            let cause = Box::<str>::from(&*flaw.message);
            self.unresolved.get_or_insert_with(|| flaw.at(field()));
            cause
        })?;
        let protocol = port.app_protocol.as_deref().unwrap_or_default().to_ascii_lowercase();
        let is_http = matches!(self.from.kind, Kind::Http | Kind::Grpc);
        let is_http2 = self.from.kind == Kind::Grpc
            || is_http && matches!(&*protocol, "kubernetes.io/h2c" | "grpc");
        self.services.push(key.clone());
        let trust = match self.policies.of(&key, &port.name).filter(|_| !self.is_opaque) {
            Some(None) => {
                return Err(format!("the BackendTLSPolicy of Service {key} is not valid").into());
            }
            policy => policy.flatten(),
        };
        let has_tls =
            trust.is_some() || is_http && matches!(&*protocol, "https" | "kubernetes.io/wss");
        let scheme = match (is_http2, has_tls) {
            (false, false) => Scheme::Http,
            (false, true) => Scheme::Https,
            (true, false) => Scheme::Grpc,
            (true, true) => Scheme::Grpcs,
        };
        let mut way = backend.way(scheme);
        // Without a policy the server is not verified, and must not see who the Gateway is.
        if trust.is_some() {
            let identity =
                self.identity.as_ref().map_err(|it| format!("the Gateway's {}", it.message))?;
            needs.extend(identity.iter().flat_map(|(_, needs)| needs.clone()));
            way.tls =
                Some(self.context.pass.keys.client(trust, identity.as_ref().map(|it| &*it.0))?);
            way.server_name = trust.map(|it| it.host.clone()).or(way.server_name);
        }
        Ok(Reach { backend, way, needs: needs.into() })
    }

    fn service(
        &mut self,
        reference: &Ref,
        needs: &mut Vec<Need>,
    ) -> Result<(ObjectKey, Arc<Backend>, crate::views::Port), Flaw> {
        if reference.kind_in("", "Service") != Some("Service") {
            return Err(flaw("InvalidKind", "only a Service can be a backend"));
        }
        let key = reference.key(self.from.namespace);
        self.context.objects.grants.check(self.from, ("Service", &key), needs)?;
        let found = self.context.pass.finder.find_port(&key, reference.port.unwrap_or_default());
        let (backend, port) = found.map_err(|why| flaw("BackendNotFound", why))?;
        Ok((key, backend, port))
    }
}
