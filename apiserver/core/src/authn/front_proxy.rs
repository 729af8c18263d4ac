//! Authentication by the headers of a proxy that has a certificate of the front-proxy authority.

use http::{HeaderMap, HeaderName};
use objects::Identity;
use percent_encoding::percent_decode_str;
use rustls::pki_types::CertificateDer;

use super::AuthorityFile;
use super::user::authenticated;

pub struct FrontProxy {
    pub authority: AuthorityFile,
    /// Common names of the proxies; empty for any.
    pub allowed_names: Vec<String>,
    pub username_headers: Vec<String>,
    pub uid_headers: Vec<String>,
    pub group_headers: Vec<String>,
    pub extra_prefixes: Vec<String>,
}

impl FrontProxy {
    pub(crate) fn is_proxy(&self, chain: &[CertificateDer<'_>]) -> bool {
        let name = chain.first().and_then(certs::common_name).unwrap_or_default();
        (self.allowed_names.is_empty() || self.allowed_names.contains(&name))
            && self.authority.has_signed(chain)
    }

    /// Removes the headers, which must reach no other server, and returns the user that they name.
    pub(crate) fn take_user(&self, headers: &mut HeaderMap) -> Option<Identity> {
        let mut all = |names: &[String]| -> Vec<String> {
            // Nearly no request has them, and a look-up by text has to parse the name.
            let is_named =
                |key: &HeaderName| names.iter().any(|name| key.as_str().eq_ignore_ascii_case(name));
            if !headers.keys().any(is_named) {
                return Vec::new();
            }
            names.iter().flat_map(|name| take(headers, name)).collect()
        };
        let mut identity = Identity {
            user: all(&self.username_headers).into_iter().next().unwrap_or_default(),
            uid: all(&self.uid_headers).into_iter().next().unwrap_or_default(),
            groups: all(&self.group_headers),
            ..Identity::default()
        };
        for prefix in &self.extra_prefixes {
            let has_prefix = |name: &&HeaderName| {
                name.as_str()
                    .get(..prefix.len())
                    .is_some_and(|start| start.eq_ignore_ascii_case(prefix))
            };
            let names: Vec<HeaderName> = headers.keys().filter(has_prefix).cloned().collect();
            for name in names.iter().map(HeaderName::as_str) {
                let key = percent_decode_str(&name[prefix.len()..]).decode_utf8_lossy();
                identity.extra.entry(key.into_owned()).or_default().extend(take(headers, name));
            }
        }
        (!identity.user.is_empty()).then(|| authenticated(identity))
    }
}

fn take(headers: &mut HeaderMap, name: &str) -> Vec<String> {
    let values = headers.get_all(name).iter().filter(|value| !value.is_empty());
    let values =
        values.filter_map(|value| String::from_utf8(value.as_bytes().into()).ok()).collect();
    headers.remove(name);
    values
}
