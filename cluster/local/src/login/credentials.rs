//! The credentials that a kubeconfig's user has in the file.

use std::process::{Command, Stdio};

use anyhow::{Context, bail, ensure};
use certs::Pair;
use data_encoding::{BASE64, BASE64URL_NOPAD};
use jiff::Timestamp;
use serde_json::Value;

use super::connection::Selection;
use super::files::Entry;
use crate::kubernetes::text;

const ID_TOKEN: &str = "/auth-provider/config/id-token";

/// Not `Debug`, since all of it is secret.
#[derive(Clone, Default)]
pub struct Credential {
    /// The value of the header.
    pub(super) authorization: Option<String>,
    pub(super) pair: Option<Pair>,
    pub(super) expires: Option<Timestamp>,
}

impl Credential {
    pub fn has_expired(&self) -> bool {
        self.expires.is_some_and(|time| time < Timestamp::now())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.authorization.is_none() && self.pair.is_none()
    }
}

pub(super) fn bearer(token: &str) -> String {
    format!("Bearer {}", token.trim())
}

pub(super) fn read(selection: &Selection, user: &Entry<'_>) -> anyhow::Result<Credential> {
    let certificate = user.pem("client-certificate")?;
    let key = user.pem("client-key")?;
    ensure!(
        certificate.is_none() || key.is_some(),
        "the kubeconfig's user has a client certificate, but no client-key"
    );
    Ok(Credential {
        authorization: authorization(selection, user)?,
        pair: certificate.zip(key).map(|(certificate, key)| Pair { certificate, key }),
        expires: None,
    })
}

fn authorization(selection: &Selection, user: &Entry<'_>) -> anyhow::Result<Option<String>> {
    // The file is newer than the token beside it, which stands in if the file is gone.
    let token = match (user.file("tokenFile"), user.get("token")) {
        (Ok(None) | Err(_), Some(token)) => Some(token.to_owned()),
        (from_file, _) => from_file?,
    };
    if let Some(token) = token {
        return Ok(Some(bearer(&token)));
    }
    if let Some(name) = user.get("username") {
        let pair = format!("{name}:{}", text(user.fields, "/password"));
        return Ok(Some(format!("Basic {}", BASE64.encode(pair.as_bytes()))));
    }
    match text(user.fields, "/auth-provider/name") {
        "" => Ok(None),
        "oidc" => Ok(Some(bearer(&id_token(selection, user)?))),
        name => bail!("kubectl has no auth-provider {name:?} any more; use its credential plug-in"),
    }
}

/// The token of the provider `oidc`. A renewal uses up the refresh token and rewrites the kubeconfig, so it is left to
/// kubectl.
fn id_token(selection: &Selection, user: &Entry<'_>) -> anyhow::Result<String> {
    let token = text(user.fields, ID_TOKEN);
    if expiry(token).is_some_and(|time| time > Timestamp::now()) {
        return Ok(token.to_owned());
    }
    let context = selection.context_name().unwrap_or_default();
    let mut kubectl = Command::new("kubectl");
    kubectl.env("KUBECONFIG", std::env::join_paths(selection.configs.paths())?);
    kubectl.args(["--context", context, "get", "--raw", "/version"]).stdin(Stdio::null());
    crate::process::output(&mut kubectl)
        .context("the kubeconfig's id-token has expired, and kubectl has not renewed it")?;
    let configs = selection.configs.reread()?;
    let name = text(configs.require("context", context)?.fields, "/user");
    Ok(text(configs.require("user", name)?.fields, ID_TOKEN).to_owned())
}

/// The claim `exp` of a JWT.
fn expiry(token: &str) -> Option<Timestamp> {
    let claims = BASE64URL_NOPAD.decode(token.split('.').nth(1)?.as_bytes()).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    Timestamp::from_second(claims["exp"].as_i64()?).ok()
}
