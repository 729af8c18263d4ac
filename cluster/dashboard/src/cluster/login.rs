//! The server and the credentials of a context, merged from kubeconfigs as kubectl does.

use std::path::Path;

use anyhow::{Context, ensure};
use certs::{Pair, ServerTrust};
use diagnosis::fields::{elements, text};
use history::Chosen;
use http::header::{AUTHORIZATION, USER_AGENT};
use http::{HeaderMap, HeaderValue};
use http_client::{Connector, Proxy, Versions};
use serde_json::Value;

use super::plugin::{self, Credential};

#[derive(Clone)]
pub struct Login {
    pub url: String,
    pub connector: Connector,
    /// True if only the cluster's own authority is trusted.
    pub is_pinned: bool,
    /// For every request.
    pub headers: HeaderMap,
    /// The credential from a plug-in.
    pub issued: Option<Credential>,
}

/// A context, a cluster or a user.
struct Entry<'a> {
    fields: &'a Value,
    /// That of its file, to which its paths are relative.
    folder: &'a Path,
}

impl Login {
    /// Reads the files anew. A plug-in runs only if `issued` is `None`.
    pub fn read(chosen: &Chosen, issued: Option<Credential>) -> anyhow::Result<Self> {
        let configs = chosen.files.iter().map(|file| local::kubeconfig::read(file));
        let configs = configs.collect::<anyhow::Result<Vec<_>>>()?;
        let current = configs.iter().find_map(|config| config["current-context"].as_str());
        let name = chosen.context.as_deref().or(current).filter(|name| !name.is_empty());
        let name =
            name.context("the kubeconfig has no current context; name one with --context")?;
        let context = Entry::find(chosen, &configs, "context", name)?;
        let cluster = Entry::find(chosen, &configs, "cluster", text(context.fields, "/cluster"))?;
        let user = match context.get("user") {
            Some(name) => Entry::find(chosen, &configs, "user", name)?,
            None => Entry { fields: &Value::Null, folder: context.folder },
        };
        let url = text(cluster.fields, "/server").trim_end_matches('/').to_owned();
        ensure!(
            url.starts_with("https://"),
            "the server {url:?} of the context {name:?} does not begin with https://"
        );
        let written = user.credential()?;
        let exec = &user.fields["exec"];
        let issued = match issued {
            _ if exec.is_null() || written.token.is_some() || written.pair.is_some() => None,
            None => Some(plugin::run(exec, user.folder, cluster.fields)?),
            kept => kept,
        };
        let credential = issued.as_ref().unwrap_or(&written);
        let connector = cluster.connector(credential.pair.as_ref())?;
        let headers = user.headers(credential, chosen.impersonated.as_deref())?;
        let is_pinned = cluster.pem("certificate-authority")?.is_some();
        Ok(Self { url, connector, is_pinned, headers, issued })
    }
}

impl<'a> Entry<'a> {
    /// The first file with the name counts.
    fn find(
        chosen: &'a Chosen,
        configs: &'a [Value],
        kind: &str,
        name: &str,
    ) -> anyhow::Result<Self> {
        let found = configs.iter().zip(&chosen.files).find_map(|(config, file)| {
            let entry =
                elements(&config[format!("{kind}s")]).iter().find(|entry| entry["name"] == name)?;
            Some(Self { fields: entry.get(kind)?, folder: file.parent()? })
        });
        found.with_context(|| {
            format!(
                "the kubeconfig has no {kind} {name:?}; `kubectl config get-{kind}s` lists them"
            )
        })
    }

    fn get(&self, field: &str) -> Option<&'a str> {
        self.fields.get(field)?.as_str().filter(|text| !text.is_empty())
    }

    fn file(&self, field: &str) -> anyhow::Result<Option<String>> {
        let read = self.get(field).map(|path| base::textfile::read(&self.folder.join(path)));
        read.transpose().with_context(|| format!("the kubeconfig's {field}"))
    }

    fn pem(&self, field: &str) -> anyhow::Result<Option<String>> {
        let inline = format!("{field}-data");
        match self.get(&inline) {
            Some(data) => {
                certs::kubeconfig::decode_pem(&inline, data).map(Some).map_err(anyhow::Error::msg)
            }
            None => self.file(field),
        }
    }

    fn credential(&self) -> anyhow::Result<Credential> {
        for field in ["username", "auth-provider", "as-user-extra"] {
            ensure!(
                self.fields[field].is_null(),
                "the kubeconfig's {field} is not supported; use a certificate, a token or a credential plug-in"
            );
        }
        let certificate = self.pem("client-certificate")?;
        let key = self.pem("client-key")?;
        ensure!(
            certificate.is_some() == key.is_some(),
            "the kubeconfig's user has only one of client certificate and key"
        );
        Ok(Credential {
            token: self.file("tokenFile")?.or_else(|| self.get("token").map(str::to_owned)),
            pair: certificate.zip(key).map(|(certificate, key)| Pair { certificate, key }),
            expires: None,
        })
    }

    fn connector(&self, pair: Option<&Pair>) -> anyhow::Result<Connector> {
        if let Some(proxy) = self.get("proxy-url") {
            let is_set = std::env::var("HTTPS_PROXY").is_ok_and(|set| set == proxy);
            ensure!(is_set, "the kubeconfig has a proxy-url; set HTTPS_PROXY to the same value");
        }
        let authority = self.pem("certificate-authority")?;
        let trust = match &authority {
            Some(pem) => ServerTrust::Pem(pem),
            None if self.fields["insecure-skip-tls-verify"] == true => ServerTrust::Anyone,
            None => ServerTrust::System,
        };
        let tls = certs::client_config_trusting(trust, pair)
            .context("cannot use the kubeconfig's certificates")?;
        let connector = Connector::new(Proxy::AllHosts).tls(&tls, Versions::Both);
        Ok(match self.get("tls-server-name") {
            Some(name) => connector.server_name(name.to_owned()),
            None => connector,
        })
    }

    fn headers(
        &self,
        credential: &Credential,
        impersonated: Option<&str>,
    ) -> anyhow::Result<HeaderMap> {
        let mut headers = HeaderMap::new();
        headers.insert(
            USER_AGENT,
            HeaderValue::from_static(concat!("coracle/", env!("CARGO_PKG_VERSION"))),
        );
        headers.insert(client::https::SERVERS_HEADER, HeaderValue::from_static("?"));
        if let Some(token) = &credential.token {
            let mut value = HeaderValue::try_from(format!("Bearer {}", token.trim()))
                .context("cannot use the token")?;
            value.set_sensitive(true);
            headers.insert(AUTHORIZATION, value);
        }
        let user = [
            ("impersonate-user", impersonated.or(self.get("as"))),
            ("impersonate-uid", self.get("as-uid")),
        ];
        let groups = elements(&self.fields["as-groups"])
            .iter()
            .map(|group| ("impersonate-group", group.as_str()));
        for (name, value) in user.into_iter().chain(groups) {
            if let Some(value) = value {
                headers.append(
                    name,
                    HeaderValue::from_str(value)
                        .with_context(|| format!("cannot act as {value:?}"))?,
                );
            }
        }
        Ok(headers)
    }
}
