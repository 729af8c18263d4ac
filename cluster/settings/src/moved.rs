//! `pki/moved.json`: what a cluster from another distribution needs so that its credentials stay valid.
//!
//! It lies with the keys, so further servers and backups have it too.

use std::path::Path;

use certs::x509::Certificate;
use local::data_dir::Entry;
use local::files;
use serde::{Deserialize, Serialize};

pub const FILE: &str = "moved.json";
const SERVICE: &str = "kubernetes.default.svc.";

#[derive(Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default)]
pub struct Moved {
    /// Of service-account tokens. The first signs.
    pub issuers: Vec<String>,
    pub audiences: Vec<String>,
    /// In the API's certificate.
    pub names: Vec<String>,
}

impl Moved {
    /// Empty for a cluster that began here.
    pub fn read(pki: &Path) -> anyhow::Result<Self> {
        let path = pki.join(FILE);
        if path.exists() { files::read_json(&path) } else { Ok(Self::default()) }
    }

    /// The names and issuers in the API's former certificate. kubeadm and k3s name the issuer after the cluster's domain.
    pub fn of_certificate(certificate: &Certificate) -> Self {
        let all = certificate.alternative_names();
        let issuers = all.hosts.iter().filter(|host| host.starts_with(SERVICE));
        let addresses = all.addresses.iter().map(ToString::to_string);
        Self {
            issuers: issuers.map(|host| format!("https://{host}")).collect(),
            audiences: Vec::new(),
            names: all.hosts.iter().cloned().chain(addresses).collect(),
        }
    }

    pub fn text(&self) -> String {
        format!("{:#}\n", serde_json::json!(self))
    }

    /// As [`Self::read`]. Writes the file first if the directory has a restored store with kubeadm's keys.
    pub fn recall(data_dir: &Path) -> anyhow::Result<Self> {
        let pki = Entry::Pki.at(data_dir);
        // Coracle's own keys include the kubelet's.
        let is_foreign = Entry::Store.at(data_dir).exists()
            && pki.join("apiserver.crt").exists()
            && !pki.join("kubelet-server.crt").exists()
            && local::data_dir::node_name(data_dir).is_none();
        if is_foreign && !pki.join(FILE).exists() {
            let former = Certificate::from_pem(&base::textfile::read(&pki.join("apiserver.crt"))?)?;
            files::write(
                &pki.join(FILE),
                files::PRIVATE,
                Self::of_certificate(&former).text().as_bytes(),
            )?;
        }
        Self::read(&pki)
    }
}
