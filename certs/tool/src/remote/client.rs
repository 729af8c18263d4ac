//! Client of CFSSL's API.

use std::path::PathBuf;
use std::time::Duration;

use certs::{Authorities, ClientConfigFiles, PairFiles, Protocol, TlsVersion, Trust};
use http::header::CONTENT_TYPE;
use http_client::{Client, Connector, Limits, Proxy, Versions};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use time::OffsetDateTime;

use super::{Address, AddressError, AuthKey, AuthenticatedRequest};
use crate::flag::{Flags, catalog};

/// The server may generate an RSA key of 8192 bits. A bundle with all its roots is far smaller.
const LIMITS: Limits = Limits { timeout: Duration::from_secs(120), response_bytes: 16 << 20 };

#[derive(Debug, thiserror::Error)]
pub enum RemoteError {
    #[error("-remote: {0}")]
    Address(#[from] AddressError),
    #[error("-mutual-tls-client-cert and -mutual-tls-client-key must be given together: name both")]
    HalfIdentity,
    #[error("cannot set up TLS for the remote CA server")]
    Tls(#[source] certs::Error),
    #[error("cannot reach the CA server at {address}: {reason}")]
    Unreachable { address: Address, reason: String },
    #[error("the CA server at {address} refused: {message} (code {code})")]
    Refused { address: Address, code: i64, message: String },
    #[error("the response of the CA server at {address} does not follow CFSSL's API: {reason}")]
    Answer { address: Address, reason: String },
}

/// A server's response about one of its profiles.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Info {
    pub certificate: String,
    /// `null` if the profile has none.
    pub usages: Option<Vec<String>>,
    #[serde(default)]
    pub expiry: String,
}

/// One or more equivalent CA servers, tried in order.
#[derive(Clone)]
pub struct Remote {
    addresses: Vec<Address>,
    connector: Connector,
}

/// TLS files for connections to remote servers.
#[derive(Clone, Debug, Default)]
pub struct RemoteFiles {
    /// `-tls-remote-ca`; none uses the system's authorities.
    pub authorities: Option<PathBuf>,
    /// `-mutual-tls-client-cert`
    pub certificate: Option<PathBuf>,
    /// `-mutual-tls-client-key`
    pub key: Option<PathBuf>,
}

impl RemoteFiles {
    pub(crate) fn from_flags(flags: &Flags) -> Self {
        let path = |flag| flags.text(flag).map(PathBuf::from);
        Self {
            authorities: path(catalog::TLS_REMOTE_CA),
            certificate: path(catalog::MUTUAL_TLS_CLIENT_CERT),
            key: path(catalog::MUTUAL_TLS_CLIENT_KEY),
        }
    }
}

impl Remote {
    /// `addresses` is comma-separated.
    pub fn new(addresses: &str, files: &RemoteFiles) -> Result<Self, RemoteError> {
        let addresses = Address::parse_list(addresses)?;
        let pair = match (&files.certificate, &files.key) {
            (None, None) => None,
            (Some(certificate), Some(key)) => {
                Some(PairFiles { certificate: certificate.clone(), key: key.clone() })
            }
            _ => return Err(RemoteError::HalfIdentity),
        };
        let authorities = files.authorities.clone().map(Authorities::All);
        let trust = authorities.map_or(Trust::System, Trust::Authorities);
        let protocol = Protocol::new(TlsVersion::Tls12, None, &[]).map_err(RemoteError::Tls)?;
        let tls = ClientConfigFiles::open("the remote CA server", pair, trust, protocol)
            .map_err(RemoteError::Tls)?;
        let connector = Connector::new(Proxy::PublicHosts).tls(&tls.current(), Versions::Http1);
        Ok(Self { addresses, connector })
    }

    /// Sends `request` (the JSON of CFSSL's sign endpoint) to `sign`, or with a key to `authsign`.
    /// Returns the certificate's PEM.
    pub async fn sign(
        &self,
        request: &Value,
        key: Option<&AuthKey>,
        now: OffsetDateTime,
    ) -> Result<String, RemoteError> {
        let request = request.to_string().into_bytes();
        let (endpoint, body) = match key {
            None => ("sign", request),
            Some(key) => ("authsign", authenticated(request, key, now)),
        };
        self.first(endpoint, body, |result| match result.get("certificate") {
            Some(Value::String(certificate)) if !certificate.is_empty() => Ok(certificate.clone()),
            _ => Err("the result has no \"certificate\"".to_owned()),
        })
        .await
    }

    pub async fn info(&self, label: &str, profile: &str) -> Result<Info, RemoteError> {
        let body = json!({"label": label, "profile": profile}).to_string().into_bytes();
        self.first("info", body, |result| {
            serde_json::from_value(result).map_err(|error| error.to_string())
        })
        .await
    }

    /// The first response that `read` accepts, or the last error.
    async fn first<T>(
        &self,
        endpoint: &str,
        body: Vec<u8>,
        read: impl Fn(Value) -> Result<T, String>,
    ) -> Result<T, RemoteError> {
        let (path, mut last) = (format!("/api/v1/cfssl/{endpoint}"), None);
        for address in &self.addresses {
            let unread = |reason| RemoteError::Answer { address: address.clone(), reason };
            let result = self.post(address, &path, body.clone()).await;
            match result.and_then(|result| read(result).map_err(unread)) {
                Ok(read) => return Ok(read),
                Err(error) => {
                    crate::log::debug!("{error}");
                    last = Some(error);
                }
            }
        }
        Err(last.expect("a list of addresses has at least one"))
    }

    async fn post(
        &self,
        address: &Address,
        path: &str,
        body: Vec<u8>,
    ) -> Result<Value, RemoteError> {
        let address = address.clone();
        let exchange = async {
            let request = http::Request::post(format!("{address}{path}"));
            let request = request.header(CONTENT_TYPE, "application/json").body(body.into());
            let request = request.map_err(|_| http_client::Error::Url(address.to_string()))?;
            // A new connection: a request that fails on a stale one cannot be repeated safely.
            Client::new(self.connector.clone()).fetch(request, LIMITS).await
        };
        let (status, body) = match exchange.await {
            Ok(response) => (response.status(), response.into_body()),
            Err(error) => {
                let reason = base::error::chain(&error);
                return Err(RemoteError::Unreachable { address, reason });
            }
        };
        let answer: Answer = match serde_json::from_slice(&body) {
            Ok(answer) => answer,
            Err(_) if !status.is_success() => {
                let (code, message) = (status.as_u16().into(), status.to_string());
                return Err(RemoteError::Refused { address, code, message });
            }
            Err(error) => {
                return Err(RemoteError::Answer { address, reason: error.to_string() });
            }
        };
        match (answer.success && status.is_success(), answer.result) {
            (true, Some(result)) => Ok(result),
            _ => {
                let first = answer.errors.unwrap_or_default().into_iter().next();
                let message = first.unwrap_or_default();
                let (code, message) = (message.code, message.message);
                Err(RemoteError::Refused { address, code, message })
            }
        }
    }
}

fn authenticated(request: Vec<u8>, key: &AuthKey, now: OffsetDateTime) -> Vec<u8> {
    let authenticated = AuthenticatedRequest {
        timestamp: now.unix_timestamp(),
        remote_address: Vec::new(),
        token: key.token(&request),
        request,
    };
    serde_json::to_vec(&authenticated).expect("strings and a number are JSON")
}

#[derive(Deserialize)]
struct Answer {
    success: bool,
    result: Option<Value>,
    errors: Option<Vec<Message>>,
}

#[derive(Default, Deserialize)]
struct Message {
    #[serde(default)]
    code: i64,
    #[serde(default)]
    message: String,
}
