//! Client of a server other than the API that takes and answers JSON, such as a scheduler extender.

use std::path::PathBuf;
use std::time::Duration;

use base::task::BoxFuture;
use certs::kubeconfig::decode_pem;
use certs::{Pair, ServerTrust, client_config_trusting};
use http::header::CONTENT_TYPE;
use http::{Request, StatusCode};
use http_client::{Client, Connector, Limits, Proxy, Versions};
use serde::Deserialize;
use serde_json::Value;
use tower::BoxError;

/// Largest response: an extender may return thousands of whole Nodes.
const LIMITS: Limits = Limits { timeout: Duration::MAX, response_bytes: 128 << 20 };

/// client-go's `TLSClientConfig`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct WebhookTls {
    insecure: bool,
    ca_file: Option<PathBuf>,
    ca_data: Option<String>,
    cert_file: Option<PathBuf>,
    cert_data: Option<String>,
    key_file: Option<PathBuf>,
    key_data: Option<String>,
}

#[derive(Debug)]
pub struct Webhook(Client);

impl Webhook {
    /// The error names the field.
    pub fn new(tls: WebhookTls) -> Result<Self, String> {
        let authority = pem("ca", tls.ca_data, tls.ca_file)?;
        let certificate = pem("cert", tls.cert_data, tls.cert_file)?;
        let pair = match (certificate, pem("key", tls.key_data, tls.key_file)?) {
            (Some(certificate), Some(key)) => Some(Pair { certificate, key }),
            (None, None) => None,
            _ => return Err("give both a certificate and its key, or neither".to_owned()),
        };
        let trust = match (&authority, tls.insecure) {
            (Some(_), true) => return Err("give an authority or insecure, not both".to_owned()),
            (Some(pem), false) => ServerTrust::Pem(pem),
            (None, true) => ServerTrust::Anyone,
            (None, false) => ServerTrust::System,
        };
        let tls =
            client_config_trusting(trust, pair.as_ref()).map_err(|error| error.to_string())?;
        Ok(Self(Client::new(Connector::new(Proxy::PublicHosts).tls(&tls, Versions::Http1))))
    }

    /// Has no timeout of its own.
    pub fn post<'a>(
        &'a self,
        url: &'a str,
        body: &'a Value,
    ) -> BoxFuture<'a, Result<Value, String>> {
        Box::pin(async move {
            self.exchange(url, body).await.map_err(|error| base::error::chain(&*error))
        })
    }

    async fn exchange(&self, url: &str, body: &Value) -> Result<Value, BoxError> {
        let request = Request::post(url).header(CONTENT_TYPE, "application/json");
        let response =
            self.0.fetch(request.body(serde_json::to_vec(body)?.into())?, LIMITS).await?;
        if response.status() != StatusCode::OK {
            return Err(format!("it answered with status {}", response.status()).into());
        }
        serde_json::from_slice(response.body())
            .map_err(|error| format!("its answer is no JSON: {error}").into())
    }
}

fn pem(field: &str, data: Option<String>, file: Option<PathBuf>) -> Result<Option<String>, String> {
    match (data, file) {
        (Some(data), _) => decode_pem(&format!("{field}Data"), &data).map(Some),
        (None, Some(file)) => {
            base::textfile::read(&file).map(Some).map_err(|error| format!("{field}File: {error}"))
        }
        (None, None) => Ok(None),
    }
}
