//! Webhooks that a kubeconfig describes.

use std::path::Path;
use std::sync::Arc;

use api::resource::fields::items;
use certs::kubeconfig::{CurrentContext, decode_pem};
use certs::{Pair, ServerTrust, client_config_trusting};
use serde_json::json;

use super::file::{self, FileError, require};
use crate::outbound::Webhook;

pub fn webhook(path: &Path) -> Result<Webhook, FileError> {
    file::read(path, |text| parse(text, path.parent().unwrap_or(Path::new("."))))
}

/// Unlike a client's, this context often names no user.
fn current_context(text: &str) -> Result<CurrentContext, String> {
    let mut config = file::yaml(text)?;
    require(config.is_object(), "a kubeconfig is expected")?;
    config["users"] = [items(&config, "users"), &[json!({"name": ""})]].concat().into();
    CurrentContext::parse(&config.to_string()).map_err(|error| file::without_quotation(&error))
}

fn parse(text: &str, directory: &Path) -> Result<Webhook, String> {
    let CurrentContext { cluster, user } = current_context(text)?;
    for (is_absent, field) in [
        (cluster.proxy_url.is_none(), "proxy-url"),
        (cluster.tls_server_name.is_none(), "tls-server-name"),
        (user.username.is_none(), "username"),
        (user.exec.is_none(), "exec"),
        (user.auth_provider.is_none(), "auth-provider"),
    ] {
        require(is_absent, &format!("{field} is not supported"))?;
    }
    let content = |field: &str, data: Option<String>, file: Option<String>| match (data, file) {
        (Some(data), _) => decode_pem(field, &data).map(Some),
        (None, Some(file)) => {
            textfile::read(&directory.join(file)).map(Some).map_err(|error| error.to_string())
        }
        (None, None) => Ok(None),
    };
    let (data, file) = (cluster.certificate_authority_data, cluster.certificate_authority);
    let authority = content("certificate-authority-data", data, file)?;
    let certificate =
        content("client-certificate-data", user.client_certificate_data, user.client_certificate)?;
    let key = content("client-key-data", user.client_key_data, user.client_key)?;
    require(
        certificate.is_some() == key.is_some(),
        "client-certificate and client-key go together",
    )?;
    let pair = certificate.zip(key).map(|(certificate, key)| Pair { certificate, key });
    let url = cluster.server.unwrap_or_default();
    let trust = match (&authority, cluster.insecure_skip_tls_verify) {
        (Some(pem), _) => ServerTrust::Pem(pem),
        (None, Some(true)) => ServerTrust::Anyone,
        (None, _) => ServerTrust::System,
    };
    let tls = client_config_trusting(trust, pair.as_ref()).map_err(|error| error.to_string())?;
    let token = content("tokenFile", None, user.token_file)?.or(user.token);
    let token = token.map(|token| token.trim().to_owned());
    Webhook::at_url(&url, Arc::new(tls), token).map_err(|error| error.to_string())
}
