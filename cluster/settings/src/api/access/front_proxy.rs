//! Flags of authentication by a proxy's headers.

use std::path::{Path, PathBuf};

use anyhow::Context;
use apiserver::access::{Authentication, AuthorityFile, FrontProxy};
use axum::http::HeaderName;
use certs::Authorities;

use crate::declaration::Declared;

#[derive(Clone, Debug, Declared)]
#[group(requires = "requestheader_client_ca_file")]
#[setting(scope = EachNode, topic = Access)]
pub struct FrontProxyOptions {
    /// CA certificates that verify proxies that name the user in headers
    #[arg(long, value_name = "FILE")]
    requestheader_client_ca_file: Option<PathBuf>,
    /// Common names of these proxies [default: any]
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    requestheader_allowed_names: Vec<String>,
    /// Headers with the user's name, usually X-Remote-User
    #[arg(long, value_name = "HEADERS", value_delimiter = ',', value_parser = header)]
    requestheader_username_headers: Vec<String>,
    /// Headers with its uid, usually X-Remote-Uid
    #[arg(long, value_name = "HEADERS", value_delimiter = ',', value_parser = header)]
    requestheader_uid_headers: Vec<String>,
    /// Headers with its groups, usually X-Remote-Group
    #[arg(long, value_name = "HEADERS", value_delimiter = ',', value_parser = header)]
    requestheader_group_headers: Vec<String>,
    /// Prefixes of headers with further attributes, usually X-Remote-Extra-
    #[arg(long, value_name = "PREFIXES", value_delimiter = ',', value_parser = header)]
    requestheader_extra_headers_prefix: Vec<String>,
}

fn header(text: &str) -> Result<String, &'static str> {
    HeaderName::try_from(text)
        .map(|_| text.to_owned())
        .map_err(|_| "the name of a header is expected")
}

impl FrontProxyOptions {
    pub fn open(&self) -> anyhow::Result<Option<FrontProxy>> {
        let Some(path) = self.requestheader_client_ca_file.clone() else { return Ok(None) };
        let names = self.requestheader_allowed_names.iter().filter(|name| !name.is_empty());
        Ok(Some(FrontProxy {
            authority: AuthorityFile::open(&Authorities::All(path))
                .context("--requestheader-client-ca-file")?,
            allowed_names: names.cloned().collect(),
            username_headers: self.requestheader_username_headers.clone(),
            uid_headers: self.requestheader_uid_headers.clone(),
            group_headers: self.requestheader_group_headers.clone(),
            extra_prefixes: self.requestheader_extra_headers_prefix.clone(),
        }))
    }
}

/// Sets what extension servers need to know of a cluster with kubeadm's PKI.
pub fn of_cluster(pki: &Path, settings: &mut Authentication) -> anyhow::Result<()> {
    let authority = |name: &str| AuthorityFile::open(&Authorities::Signers(pki.join(name)));
    let one = |text: &str| vec![text.to_owned()];
    settings.clients = Some(authority("ca.crt")?);
    settings.front_proxy = Some(FrontProxy {
        authority: authority("front-proxy-ca.crt")?,
        allowed_names: one("front-proxy-client"),
        username_headers: one("X-Remote-User"),
        uid_headers: one("X-Remote-Uid"),
        group_headers: one("X-Remote-Group"),
        extra_prefixes: one("X-Remote-Extra-"),
    });
    Ok(())
}
