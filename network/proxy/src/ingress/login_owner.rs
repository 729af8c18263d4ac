//! The namespaces that may answer an `auth-url` which leads back to the proxy.

use std::sync::Arc;

use proxy_http::path::Path;

use super::annotations::{Annotations, words};
use super::auth_url::{AuthUrl, Server};
use super::routes::{MAX_EVENTS, Routes, Warning};
use super::tenants::Tenants;
use super::views::Ingress;
use crate::edge::backend::Backend;
use crate::https::local::is_local;
use crate::objects::namespace;

/// On a guarded Ingress, the further namespaces that it trusts with its logins.
const LOGIN_NAMESPACES: &str = "coracle.io/login-namespaces";

/// The namespaces that a guarded Ingress names in [`LOGIN_NAMESPACES`].
#[derive(PartialEq)]
pub struct Approvers(Vec<String>);

impl Approvers {
    pub fn from_ingress(ingress: &Ingress) -> Self {
        let list = ingress.metadata.annotations.as_ref().and_then(|all| all.get(LOGIN_NAMESPACES));
        let named = words(list.map_or("", String::as_str));
        Self(named.map(str::to_owned).collect())
    }

    /// Any namespace can claim a path, or give the guarded host an alias, and would then approve every request. So
    /// one that is neither guarded nor named needs a named host to itself.
    pub fn allow(&self, tenants: &Tenants, approver: &str, guarded: &str, server: &Server) -> bool {
        approver == guarded
            || self.0.iter().any(|named| named == approver)
            || matches!(server, Server::Named { host, .. } if tenants.is_alone(approver, host))
    }
}

/// Tells the annotation to set if the `auth-url` of an Ingress leads to a namespace that may not approve.
pub fn warning(routes: &Routes<Arc<Backend>>, ingress: &Ingress) -> Option<Warning> {
    let url = Annotations(ingress).get("auth-url")?;
    let server = AuthUrl::parse(url).ok()?.server;
    let target = format!("/{}", url.splitn(4, '/').nth(3).unwrap_or_default());
    let path = Path::parse(target.split(['?', '$']).next()?)?;
    let mut own_hosts = ingress.spec.rules.iter().map(|rule| rule.host.as_str());
    let hosts: Vec<&str> = match &server {
        Server::Requested => own_hosts.take(MAX_EVENTS).collect(),
        Server::Named { host, port, .. } => {
            let is_own = matches!(*port, 80 | 443) && own_hosts.any(|own| own == host.as_str());
            Vec::from_iter((is_own || is_local(host)).then_some(host.as_str()))
        }
    };
    let approvers = Approvers::from_ingress(ingress);
    let rule = hosts
        .into_iter()
        .filter(|host| routes.claims(host, &path))
        .filter_map(|host| routes.find(host, &path).ok())
        .find(|rule| {
            !approvers.allow(&routes.tenants, &rule.ingress.namespace, namespace(ingress), &server)
        })?;
    let approver = &rule.ingress.namespace;
    let named: String = approvers.0.iter().flat_map(|one| [one.as_str(), ","]).collect();
    let message = format!(
        "clients get 500, because auth-url leads to an Ingress of the namespace {approver}; if you trust it, \
         set the annotation {LOGIN_NAMESPACES}={named}{approver}"
    );
    Some(("UnenforcedRestriction", message))
}
