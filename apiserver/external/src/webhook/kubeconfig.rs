//! Webhooks that a kubeconfig describes.

use std::path::Path;
use std::sync::Arc;

use base::error::chain;
use certs::kubeconfig::{CurrentContext, User, decode_pem};
use certs::{Pair, ServerTrust, client_config_trusting};
use findings::Findings;
use objects::fields::items;
use serde_json::json;

use crate::config_file::file::{self, FileError, require};
use crate::outbound::{Credentials, Webhook};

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
    require(
        cluster.proxy_url.is_none(),
        "proxy-url is not supported: name a server that this host reaches",
    )?;
    require(
        cluster.tls_server_name.is_none(),
        "tls-server-name is not supported: use that name in server",
    )?;
    let Credentials { pair, token } = credentials(user, directory)?;
    let (data, file) = (cluster.certificate_authority_data, cluster.certificate_authority);
    let authority = content(directory, "certificate-authority-data", data, file)?;
    let url = cluster.server.unwrap_or_default();
    let trust = match (&authority, cluster.insecure_skip_tls_verify) {
        (Some(pem), _) => ServerTrust::Pem(pem),
        (None, Some(true)) => ServerTrust::Anyone,
        (None, _) => ServerTrust::System,
    };
    let tls = client_config_trusting(trust, pair.as_ref()).map_err(|error| chain(&error))?;
    Webhook::at_url(&url, Arc::new(tls), token).map_err(|error| chain(&error))
}

pub fn credentials(user: User, directory: &Path) -> Result<Credentials, String> {
    let mut findings = Findings::default();
    for (field, is_given) in [
        ("username", user.username.is_some()),
        ("exec", user.exec.is_some()),
        ("auth-provider", user.auth_provider.is_some()),
    ] {
        if is_given {
            findings.refuse(
                "",
                format!("{field} is not supported: give a client certificate or a token"),
            );
        }
    }
    findings.finish().map(drop).map_err(|refusals| refusals.to_string())?;
    let certificate = content(
        directory,
        "client-certificate-data",
        user.client_certificate_data,
        user.client_certificate,
    )?;
    let key = content(directory, "client-key-data", user.client_key_data, user.client_key)?;
    require(
        certificate.is_some() == key.is_some(),
        "client-certificate and client-key go together",
    )?;
    let pair = certificate.zip(key).map(|(certificate, key)| Pair { certificate, key });
    // An unusable pair fails the start, not the first call.
    client_config_trusting(ServerTrust::Anyone, pair.as_ref()).map_err(|error| chain(&error))?;
    let token = content(directory, "tokenFile", None, user.token_file)?.or(user.token);
    Ok(Credentials { pair, token: token.map(|token| token.trim().to_owned()) })
}

fn content(
    directory: &Path,
    field: &str,
    data: Option<String>,
    file: Option<String>,
) -> Result<Option<String>, String> {
    match (data, file) {
        (Some(data), _) => decode_pem(field, &data).map(Some),
        (None, Some(file)) => {
            base::textfile::read(&directory.join(file)).map(Some).map_err(|error| chain(&error))
        }
        (None, None) => Ok(None),
    }
}
