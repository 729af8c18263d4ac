//! The annotations `proxy-ssl-*`: the check of a backend's certificate, and the certificate that the proxy shows it.

use std::sync::Arc;

use certs::AlternativeNames;
use proxy_http::BackendTls;
use proxy_http::transport::{Scheme, Way};
use rustls::pki_types::ServerName;

use super::annotations::{Annotations, NGINX, is_off};
use super::links::Linker;
use super::settings::on_or_off;
use crate::edge::keys::Trust;

const SECRET: &str = "proxy-ssl-secret";

pub struct TlsOptions {
    name: Option<Arc<str>>,
    tls: BackendTls,
    pub has_client_certificate: bool,
}

impl TlsOptions {
    /// True if a fault has to close the Ingress. ingress-nginx serves one that has nothing to verify against.
    pub fn is_guard(annotations: Annotations<'_>) -> bool {
        annotations.get("proxy-ssl-verify").is_some_and(|value| !is_off(value))
            && annotations.get(SECRET).or(annotations.get("proxy-ssl-name")).is_some()
    }

    pub fn read(linker: &mut Linker<'_, '_>) -> Result<Option<Self>, String> {
        let annotations = linker.annotations;
        let scheme = annotations.get("backend-protocol").and_then(|it| Scheme::parse(it).ok());
        if !scheme.is_some_and(Scheme::has_tls) {
            return Ok(None);
        }
        let name = annotations.require("proxy-ssl-name", server_name)?;
        let secret = annotations.get(SECRET).map(|_| linker.secret(SECRET)).transpose()?;
        let mut trust = None;
        if annotations.require("proxy-ssl-verify", on_or_off)? == Some(true) {
            let host = name.clone().ok_or_else(|| {
                format!("the annotation {NGINX}proxy-ssl-verify needs proxy-ssl-name, with a name in the backend's certificate")
            })?;
            let authorities = secret.as_ref().map(|_| linker.authorities(SECRET)).transpose()?;
            trust = Some(Trust { authorities, host, names: AlternativeNames::default() });
        }
        let identity = secret.as_deref().filter(|it| it.data.contains_key("tls.key"));
        if identity.is_some() {
            linker
                .keys
                .read(identity)
                .map_err(|why| format!("the Secret of the annotation {NGINX}{SECRET} {why}"))?;
        }
        let tls = linker.keys.client(trust.as_ref(), identity);
        let tls =
            tls.map_err(|why| format!("the annotations {NGINX}proxy-ssl-* cannot be used: {why}"))?;
        Ok(Some(Self { name, tls, has_client_certificate: identity.is_some() }))
    }

    pub fn apply(&self, way: &mut Way) {
        way.tls = Some(self.tls.clone());
        if self.name.is_some() {
            way.server_name.clone_from(&self.name);
        }
    }
}

fn server_name(text: &str) -> Result<Arc<str>, &'static str> {
    ServerName::try_from(text).map(|_| text.into()).map_err(|_| "a host name without variables")
}
