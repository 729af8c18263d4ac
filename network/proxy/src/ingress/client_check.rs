//! The annotations `auth-tls-*`, which ask clients for certificates.
//!
//! The handshake only asks for a certificate, and proves that the client has its key. Each request is judged on its
//! own, because a connection outlives a table and can carry requests for other hosts.

use std::sync::{Arc, OnceLock};

use certs::x509::{Attribute, Certificate, Subject};
use http::{HeaderMap, HeaderValue, StatusCode};
use percent_encoding::utf8_percent_encode;
use proxy_http::refusal::Refusal;
use rustls::ServerConfig;

use super::annotations::{Annotations, NGINX, is_off};
use super::links::Linker;
use super::settings::{boolean, on_or_off, whole_number};
use super::variables::{NOT_IN_COMPONENT, Text};
use crate::edge::expression::{Expression, Steps};
use crate::edge::keys::{self, Checksum};
use crate::edge::visit::Visit;
use crate::gateway::clients::Clients;

pub const MATCH_SUBJECT: &str = "auth-tls-match-cn";
/// OpenSSL's names for the attributes of a subject.
const ATTRIBUTES: [(&str, &str); 10] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.5", "serialNumber"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("1.2.840.113549.1.9.1", "emailAddress"),
];

pub const NO_CERTIFICATE: Refusal =
    (StatusCode::BAD_REQUEST, "the Ingress asks for a valid client certificate\n");
const OTHER_SUBJECT: Refusal =
    (StatusCode::FORBIDDEN, "the Ingress does not allow this client certificate\n");
const OTHER_HANDSHAKE: Refusal = (
    StatusCode::MISDIRECTED_REQUEST,
    "this host asks for client certificates on a connection of its own\n",
);

pub struct ClientCheck {
    clients: Clients,
    /// Made for the first handshake.
    tls: OnceLock<Arc<ServerConfig>>,
    pub error_page: Option<Text>,
    demands: Demands,
    subject: Option<Arc<Expression>>,
    passes_certificate: bool,
}

#[derive(PartialEq)]
struct Demands {
    authorities: Checksum,
    mode: Mode,
    max_intermediates: usize,
    subject: Option<String>,
}

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Required,
    /// A client may have no certificate, but no invalid one.
    Optional,
    /// The backend decides.
    Unchecked,
}

impl PartialEq for ClientCheck {
    fn eq(&self, other: &Self) -> bool {
        self.demands == other.demands
    }
}

pub fn is_asked_for(annotations: Annotations<'_>) -> bool {
    let has = |name: &str| annotations.get(name).is_some();
    has(MATCH_SUBJECT)
        || annotations
            .get("auth-tls-verify-client")
            .map_or(has("auth-tls-secret"), |mode| !is_off(mode))
}

impl ClientCheck {
    pub fn read(linker: &mut Linker<'_, '_>) -> Result<Option<Self>, String> {
        let annotations = linker.annotations;
        if !is_asked_for(annotations) {
            return Ok(None);
        }
        let authorities = linker.authorities("auth-tls-secret")?;
        let clients = Clients::new(linker.keys, &authorities, false).ok_or_else(|| {
            format!("the Secret of the annotation {NGINX}auth-tls-secret has no usable authority")
        })?;
        let pattern = annotations.get(MATCH_SUBJECT);
        let subject = pattern.map(|text| linker.expressions.get(text)).transpose();
        Ok(Some(Self {
            clients,
            tls: OnceLock::new(),
            error_page: annotations.require("auth-tls-error-page", Text::parse)?,
            demands: Demands {
                authorities: authorities.checksum,
                mode: annotations
                    .require("auth-tls-verify-client", mode)?
                    .unwrap_or(Mode::Required),
                max_intermediates: annotations
                    .require("auth-tls-verify-depth", whole_number)?
                    .unwrap_or(1) as usize,
                subject: pattern.map(str::to_owned),
            },
            subject: subject.map_err(|why| {
                format!("the annotation {NGINX}{MATCH_SUBJECT}: {}", why.explain())
            })?,
            passes_certificate: annotations
                .require("auth-tls-pass-certificate-to-upstream", boolean)?
                == Some(true),
        }))
    }

    /// A configuration that shows the certificates of `usual`, and asks for the client's.
    pub fn tls(&self, usual: &ServerConfig) -> &Arc<ServerConfig> {
        self.tls.get_or_init(|| {
            let mut config = keys::server(Arc::new(self.clients.clone()));
            config.cert_resolver = usual.cert_resolver.clone();
            Arc::new(config)
        })
    }

    pub fn is_required(&self) -> bool {
        self.demands.mode == Mode::Required
    }

    /// Returns the headers that describe the client to the backend.
    pub fn judge(&self, visit: &Visit, host: &str) -> Result<HeaderMap, Refusal> {
        let named = visit.client.server_name.as_deref().unwrap_or_default().trim_end_matches('.');
        if !named.is_empty() && !named.eq_ignore_ascii_case(host) {
            return Err(OTHER_HANDSHAKE);
        }
        let chain = visit.client.certificates.iter().flat_map(|all| all.0.iter());
        let chain: Result<Vec<_>, _> = chain.map(|der| Certificate::from_der(der)).collect();
        let chain = chain.map_err(|_| NO_CERTIFICATE)?;
        let intermediates = chain.iter().skip(1).filter(|it| it.subject() != it.issuer()).count();
        let is_valid = intermediates <= self.demands.max_intermediates
            && self.clients.certificate(visit).is_some();
        let verdict = match (chain.first(), self.demands.mode) {
            (Some(_), _) if is_valid => "SUCCESS",
            (Some(_), Mode::Unchecked) => "FAILED:unable to verify the certificate",
            (None, Mode::Optional | Mode::Unchecked) => "NONE",
            (_, Mode::Required) | (Some(_), Mode::Optional) => return Err(NO_CERTIFICATE),
        };
        let subject =
            chain.first().map(|leaf| distinguished_name(leaf.subject())).unwrap_or_default();
        if let Some(expression) = &self.subject
            && !(is_valid && expression.is_match(subject.as_bytes(), &mut Steps::default()))
        {
            return Err(OTHER_SUBJECT);
        }
        let mut headers = HeaderMap::new();
        headers.insert("ssl-client-verify", HeaderValue::from_static(verdict));
        if let Some(leaf) = chain.first() {
            let value =
                |text: String| HeaderValue::try_from(text.into_bytes()).map_err(|_| NO_CERTIFICATE);
            headers.insert("ssl-client-subject-dn", value(subject)?);
            headers.insert("ssl-client-issuer-dn", value(distinguished_name(leaf.issuer()))?);
            if self.passes_certificate {
                let pem = utf8_percent_encode(&leaf.to_pem(), NOT_IN_COMPONENT).to_string();
                headers.insert("ssl-client-cert", value(pem)?);
            }
        }
        Ok(headers)
    }
}

fn mode(text: &str) -> Result<Mode, &'static str> {
    match text {
        "optional" => Ok(Mode::Optional),
        "optional_no_ca" => Ok(Mode::Unchecked),
        _ if on_or_off(text) == Ok(true) => Ok(Mode::Required),
        _ => Err("on, optional or optional_no_ca"),
    }
}

/// The form of RFC 2253, in which no value can pass for a further attribute.
fn distinguished_name(subject: &Subject) -> String {
    let escape = |byte: u8| match byte {
        b',' | b'+' | b'"' | b'\\' | b'<' | b'>' | b';' => format!("\\{}", char::from(byte)),
        b' '..=b'~' if byte != b'=' => char::from(byte).to_string(),
        _ => format!("\\{byte:02X}"),
    };
    let write = |attribute: &Attribute| {
        let kind = attribute.kind.to_string();
        let name = ATTRIBUTES
            .iter()
            .find(|(known, _)| *known == kind)
            .map_or(kind.as_str(), |(_, name)| *name);
        format!("{name}={}", attribute.text.bytes().map(escape).collect::<String>())
    };
    let mut all: Vec<_> = subject.attributes().map(write).collect();
    all.reverse();
    all.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_pass_for_an_attribute() {
        let subject = Subject::new("é\n", &["a,CN=admin"]);
        assert_eq!(distinguished_name(&subject), r"CN=\C3\A9\0A,O=a\,CN\3Dadmin");
    }
}
