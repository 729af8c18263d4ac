//! The choice of the version of Kubernetes, by which feature gates are judged.
//!
//! A setting wins, then the version that the cluster has run as, then kind's node image.

use std::path::Path;

use findings::Findings;
use kubernetes::Minor;
use local::exit::Usage;

use super::node_image;
use super::sources::Resolved;
use crate::kinds::Kind;
use crate::kubernetes_version::KubernetesVersion;
use crate::{Record, Role, key};

impl Resolved {
    /// `former` is the data directory, if a cluster has run there.
    pub(super) fn settle_version(&mut self, former: Option<&Path>) -> Result<(), Usage> {
        let (role, images) = (self.record.role, std::mem::take(&mut self.images));
        let given = KubernetesVersion { kubernetes_version: self.record.version() };
        let given = if role == Role::Test { given.for_tests()? } else { given.kubernetes_version };
        let implied = match (former, role) {
            (Some(data_dir), _) => Record::former_version(data_dir),
            (None, Role::Up) => node_image::choose(&images, node_image::is_any_accepted())?,
            (None, Role::Test) => node_image::choose(&images, true)?,
            (None, Role::Server | Role::Agent) => None,
        };
        let version = given.or(implied).unwrap_or(Minor::NEWEST);
        // Without the flag, a cluster follows the releases of Coracle. Each start by an image has the same settings.
        if given.is_none() && version != Minor::NEWEST && !images.is_empty() {
            self.record.values.set(key!("kubernetes-version"), Kind::Plain, version);
        }
        if let Some(warning) = node_image::mismatch(&images, version) {
            eprintln!("warning: {warning}");
        }
        let mut findings = Findings::default();
        std::mem::take(&mut self.gates).judge(version, &mut findings);
        findings.finish().map(drop).map_err(|refusals| Usage(refusals.to_string()))
    }

    /// For the roles whose directory needs no choice of a cluster. [`Self::fit`] does it for `up`.
    pub(super) fn settle_own_version(&mut self) -> Result<(), Usage> {
        match self.record.role {
            Role::Up => Ok(()),
            Role::Test | Role::Agent => self.settle_version(None),
            Role::Server => self.settle_version(self.record.data_dir().ok().as_deref()),
        }
    }
}
