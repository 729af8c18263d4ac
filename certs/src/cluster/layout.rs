//! Paths of a cluster's certificates: the PKI directory, and the kubeconfigs beside it.

use std::path::{Path, PathBuf};

use super::authority::ClusterAuthority;
use super::files::Found;
use super::kubeconfigs::read;
use super::leaves::{LeafSpec, Place};
use crate::error::Error;
use crate::files::{Pair, write_pair, write_private};

/// The administrator's kubeconfig in a data directory; kubeadm's is `admin.conf`.
const ADMIN: &str = "admin.kubeconfig";

/// Path of the kubeconfig `name` of the leaf table, beside the PKI in `directory`.
pub fn kubeconfig_path(directory: &Path, name: &str) -> PathBuf {
    Layout::beside(directory).kubeconfig(name)
}

/// Directories of a cluster's certificates and kubeconfigs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    pub pki: PathBuf,
    pub kubeconfigs: PathBuf,
}

impl Layout {
    /// Kubeconfigs beside the PKI directory: in the data directory, or in `/etc/kubernetes`.
    pub fn beside(pki: &Path) -> Self {
        let kubeconfigs = match pki.parent() {
            Some(parent) if parent.as_os_str().is_empty() => Path::new(".").to_owned(),
            Some(parent) => parent.to_owned(),
            None => pki.to_owned(),
        };
        Self { pki: pki.to_owned(), kubeconfigs }
    }

    /// The administrator's is `admin.kubeconfig`, unless only kubeadm's `admin.conf` exists.
    pub fn kubeconfig(&self, name: &str) -> PathBuf {
        let (path, ours) = (self.kubeconfigs.join(name), self.kubeconfigs.join(ADMIN));
        let is_admin = name == LeafSpec::admin().name;
        if is_admin && (ours.exists() || !path.exists()) { ours } else { path }
    }

    /// Path of a leaf's certificate, or of the kubeconfig that contains it.
    pub fn of(&self, spec: &LeafSpec) -> PathBuf {
        match spec.place {
            Place::Pair(path) => self.pki.join(format!("{path}.crt")),
            Place::Kubeconfig(name) => self.kubeconfig(name),
        }
    }

    /// Reads the certificate and key of `spec`.
    pub(super) fn find(&self, spec: &LeafSpec) -> Result<Found, Error> {
        match spec.place {
            Place::Pair(path) => Found::read(&self.pki, path),
            Place::Kubeconfig(name) => {
                let embedded = read(&self.kubeconfig(name))?;
                let pair = embedded.map(|embedded| embedded.pair);
                let (certificate, key) = pair.map(|pair| (pair.certificate, pair.key)).unzip();
                Ok(Found { certificate, key })
            }
        }
    }

    /// Replaces the pair of `spec`. A kubeconfig must exist; the rest of its contents stays.
    pub(super) fn put(
        &self,
        spec: &LeafSpec,
        authority: &ClusterAuthority,
        pair: &Pair,
    ) -> Result<(), Error> {
        match spec.place {
            Place::Pair(path) => write_pair(&self.pki, path, pair),
            Place::Kubeconfig(name) => {
                let path = self.kubeconfig(name);
                let present = read(&path)?.ok_or_else(|| Error::not_found(&path))?;
                write_private(&path, present.replaced(pair, authority.roots_pem()).as_bytes())
            }
        }
    }
}
