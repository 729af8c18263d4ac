//! The way to the server of a context, and the headers of each request to it.

use std::path::Path;

use anyhow::{Context, ensure};
use certs::{Pair, ServerTrust};
use http::header::{AUTHORIZATION, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue};
use http_client::{Connector, Proxy, Versions};
use serde_json::Value;

use super::credentials::{self, Credential};
use super::files::{Entry, Kubeconfigs};
use super::plugin;
use crate::data_dir;
use crate::kubernetes::{elements, text};

const AGENT: &str = concat!("coracle/", env!("CARGO_PKG_VERSION"));

/// Kubeconfigs, with the values of kubectl's `--context` and `--as`.
#[derive(Clone, Default)]
pub struct Selection {
    pub configs: Kubeconfigs,
    /// `None` for the current one.
    pub context: Option<String>,
    pub impersonated: Option<String>,
}

/// All that a request to a cluster needs: its server, a connector with the certificates, and headers.
///
/// A login is a snapshot of the kubeconfigs. It connects to nothing and renews nothing: a caller that outlasts
/// [`Self::issued`] makes a new one, as the client of [`Selection::client`] does.
#[derive(Clone)]
pub struct Login {
    /// Without a slash at the end.
    pub url: String,
    pub connector: Connector,
    /// True if only the cluster's own authority is trusted.
    pub is_pinned: bool,
    /// For every request.
    pub headers: HeaderMap,
    /// The credential from a plug-in.
    pub issued: Option<Credential>,
}

impl Selection {
    /// The current context of one file, which has to exist.
    pub fn from_file(path: &Path) -> anyhow::Result<Self> {
        std::fs::metadata(path).with_context(crate::files::cannot("read", path))?;
        Ok(Self { configs: Kubeconfigs::read(&[path.to_owned()])?, ..Self::default() })
    }

    pub fn reread(&self) -> anyhow::Result<Self> {
        Ok(Self { configs: self.configs.reread()?, ..self.clone() })
    }

    pub fn context_name(&self) -> Option<&str> {
        self.context.as_deref().or(self.configs.current_context())
    }

    /// A plug-in runs only if `issued` is `None`.
    pub fn log_in(&self, issued: Option<Credential>) -> anyhow::Result<Login> {
        let name = self.context_name().context(
            "the kubeconfig has no current context; choose one with `kubectl config use-context`",
        )?;
        let context = self.configs.require("context", name)?;
        let cluster = self.configs.require("cluster", text(context.fields, "/cluster"))?;
        // For kubectl, a user that is missing is the anonymous one.
        let user = self.configs.find("user", text(context.fields, "/user"));
        let user = user.unwrap_or(Entry { fields: &Value::Null, folder: context.folder });
        let authority = cluster.pem("certificate-authority")?;
        let url = server_url(&cluster, &user).with_context(|| format!("the context {name:?}"))?;
        // As kubectl, send no credentials without TLS.
        let is_secure = url.starts_with("https://");
        let written =
            if is_secure { credentials::read(self, &user)? } else { Credential::default() };
        let exec = &user.fields["exec"];
        let issued = match issued {
            _ if !is_secure || exec.is_null() || !written.is_empty() => None,
            None => Some(plugin::run(exec, user.folder, cluster.fields)?),
            kept => kept,
        };
        let credential = issued.as_ref().unwrap_or(&written);
        let connector = connector(&cluster, authority.as_deref(), credential.pair.as_ref())?;
        let mut headers = impersonation(&user, self.impersonated.as_deref())?;
        headers.insert(USER_AGENT, HeaderValue::from_static(AGENT));
        if let Some(authorization) = &credential.authorization {
            let mut value = HeaderValue::from_str(authorization).context("cannot use the token")?;
            value.set_sensitive(true);
            headers.insert(AUTHORIZATION, value);
        }
        Ok(Login { url, connector, is_pinned: is_secure && authority.is_some(), headers, issued })
    }
}

/// A server without a scheme has TLS if the context has any setting for it.
fn server_url(cluster: &Entry<'_>, user: &Entry<'_>) -> anyhow::Result<String> {
    let server = cluster.get("server").context("its cluster has no server")?.trim_end_matches('/');
    if let Some((scheme, _)) = server.split_once("://") {
        ensure!(matches!(scheme, "http" | "https"), "its server {server:?} is no URL of HTTP");
        return Ok(server.to_owned());
    }
    let has_tls = cluster.fields["insecure-skip-tls-verify"] == true
        || cluster.pem("certificate-authority")?.is_some()
        || user.pem("client-certificate")?.is_some();
    Ok(format!("{}://{server}", if has_tls { "https" } else { "http" }))
}

fn connector(
    cluster: &Entry<'_>,
    authority: Option<&str>,
    pair: Option<&Pair>,
) -> anyhow::Result<Connector> {
    let trust = match authority {
        Some(pem) => ServerTrust::Pem(pem),
        None if cluster.fields["insecure-skip-tls-verify"] == true => ServerTrust::Anyone,
        None => ServerTrust::System,
    };
    let route = match cluster.get("proxy-url") {
        // The URL may have a password.
        Some(proxy) => Connector::through_proxy(proxy)
            .context("the kubeconfig's proxy-url is no URL with http, https or socks5")?,
        // The kubeconfig of a data directory leads to this host, at whichever address.
        None if data_dir::exists(cluster.folder) => Connector::new(Proxy::Never),
        None => Connector::new(Proxy::AllHosts),
    };
    let tls = certs::client_config_trusting(trust, pair)
        .context("cannot use the kubeconfig's certificates")?;
    let connector = route.tls(&tls, Versions::Both);
    Ok(match cluster.get("tls-server-name") {
        Some(name) => connector.server_name(name.to_owned()),
        None => connector,
    })
}

/// The headers for a user's fields `as…`. `flag` replaces the name.
fn impersonation(user: &Entry<'_>, flag: Option<&str>) -> anyhow::Result<HeaderMap> {
    let mut headers = HeaderMap::new();
    let mut add = |name: &str, values: &mut dyn Iterator<Item = &str>| {
        let name = HeaderName::try_from(format!("impersonate-{name}"))?;
        for value in values {
            let header = HeaderValue::from_bytes(value.as_bytes());
            headers.append(&name, header.with_context(|| format!("cannot act as {value:?}"))?);
        }
        anyhow::Ok(())
    };
    add("user", &mut flag.or(user.get("as")).into_iter())?;
    add("uid", &mut user.get("as-uid").into_iter())?;
    add("group", &mut elements(&user.fields["as-groups"]).iter().filter_map(Value::as_str))?;
    for (key, values) in user.fields["as-user-extra"].as_object().into_iter().flatten() {
        let key = percent_encoding::utf8_percent_encode(key, percent_encoding::NON_ALPHANUMERIC);
        add(&format!("extra-{key}"), &mut elements(values).iter().filter_map(Value::as_str))?;
    }
    Ok(headers)
}
