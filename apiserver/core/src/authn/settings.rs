//! The configured ways to authenticate.

use apiserver_external::oidc::{Anonymous, Providers};
use rustls::pki_types::CertificateDer;

use super::{AuthorityFile, FrontProxy, TokenFile, TokenWebhook};
use crate::tokens::Issuer;

#[derive(Default)]
pub struct Authentication {
    /// Authorities of users' certificates. They and the front proxy are published for extension servers.
    pub clients: Option<AuthorityFile>,
    pub front_proxy: Option<FrontProxy>,
    /// True if front proxies may also call this server. These two authorities then replace a listener's
    /// own verification of clients.
    pub accepts_proxies: bool,
    pub token_file: Option<TokenFile>,
    /// True for `--enable-bootstrap-token-auth=false`.
    pub refuses_bootstrap_tokens: bool,
    pub issuer: Issuer,
    pub providers: Option<Providers>,
    pub webhook: Option<TokenWebhook>,
    pub anonymous: Anonymous,
}

impl Authentication {
    pub(crate) fn is_user(&self, chain: &[CertificateDer<'_>]) -> bool {
        self.clients.as_ref().is_some_and(|clients| clients.has_signed(chain))
    }

    pub(crate) fn is_proxy(&self, chain: &[CertificateDer<'_>]) -> bool {
        self.accepts_proxies && self.front_proxy.as_ref().is_some_and(|proxy| proxy.is_proxy(chain))
    }
}
