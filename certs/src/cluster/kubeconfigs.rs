//! Client certificates inside kubeconfigs: reading, renewing and writing them.

use std::path::Path;

use time::OffsetDateTime;

use super::authority::ClusterAuthority;
use super::condition::Condition;
use super::ensure::ClusterPki;
use super::layout::Layout;
use super::leaves::LeafSpec;
use crate::error::Error;
use crate::files::{Pair, read_optional, write_private};
use crate::kubeconfig::{Credentials, Embedded, Kubeconfig};
use crate::leaf::Leaf;

/// Reads a kubeconfig; `None` if it does not exist.
pub(super) fn read(path: &Path) -> Result<Option<Embedded>, Error> {
    let Some(text) = read_optional(path)? else { return Ok(None) };
    let embedded = Embedded::parse(&text)
        .map_err(|reason| Error::malformed(path, "kubeconfig with a certificate inside", reason))?;
    Ok(Some(embedded))
}

/// Checks the pair inside a kubeconfig.
pub(super) fn examine(
    path: &Path,
    authority: &ClusterAuthority,
    leaf: &Leaf,
    now: OffsetDateTime,
) -> (Condition, Option<Embedded>) {
    match read(path) {
        Ok(None) => (Condition::Missing, None),
        Ok(Some(embedded)) => (authority.condition(&embedded.pair, leaf, now), Some(embedded)),
        Err(error) => (Condition::Unreadable(base::error::chain(&error)), None),
    }
}

/// Updates an existing kubeconfig: renews a certificate that is due and replaces the trusted
/// authorities. A kubeconfig of another user, or without an embedded certificate, stays as it is.
pub(super) fn update(
    layout: &Layout,
    spec: &LeafSpec,
    authority: &ClusterAuthority,
    leaf: &Leaf,
    now: OffsetDateTime,
) -> Result<(), Error> {
    let path = layout.of(spec);
    let (condition, Some(present)) = examine(&path, authority, leaf, now) else { return Ok(()) };
    let renew = matches!(
        condition,
        Condition::Due
            | Condition::Superseded
            | Condition::Expired
            | Condition::NotYetValid
            | Condition::UnknownIssuer
    );
    if !renew && condition != Condition::Valid {
        return Ok(());
    }
    let roots = authority.roots_pem();
    let pair = match renew && !authority.is_external() {
        true => authority.issue(leaf)?,
        false if present.authorities.is_empty() || present.authorities == roots => return Ok(()),
        false => present.pair.clone(),
    };
    write_private(&path, present.replaced(&pair, roots).as_bytes())
}

impl ClusterPki {
    /// Writes the administrator's kubeconfig for `server` to `path`, unless the present one is valid
    /// and for the same server and authority.
    pub fn ensure_admin_kubeconfig(&self, path: &Path, server: &str) -> Result<(), Error> {
        let name = &self.settings().cluster_name;
        self.write_kubeconfig(LeafSpec::admin(), path, server, name, name)
    }

    /// As [`Self::ensure_admin_kubeconfig`] for any kubeconfig of the table, with kubeadm's names of
    /// user and context.
    pub fn ensure_kubeconfig(
        &self,
        spec: &LeafSpec,
        path: &Path,
        server: &str,
    ) -> Result<(), Error> {
        let user = spec.leaf(self.host()).common_name;
        let context = format!("{user}@{}", self.settings().cluster_name);
        self.write_kubeconfig(spec, path, server, &user, &context)
    }

    fn write_kubeconfig(
        &self,
        spec: &LeafSpec,
        path: &Path,
        server: &str,
        user: &str,
        context: &str,
    ) -> Result<(), Error> {
        let leaf = spec.leaf(self.host());
        let (condition, present) = examine(path, &self.ca, &leaf, OffsetDateTime::now_utc());
        let present = present.filter(|_| condition == Condition::Valid);
        if present.as_ref().is_some_and(|present| {
            present.server == server && present.authorities == self.ca.roots_pem()
        }) {
            return Ok(());
        }
        let pair: Pair = match present {
            Some(present) => present.pair,
            None if spec == LeafSpec::admin() => self.issue_admin()?,
            None => self.ca.issue(&leaf)?,
        };
        let kubeconfig = Kubeconfig {
            cluster: &self.settings().cluster_name,
            user,
            context,
            server,
            authorities: self.ca.roots_pem(),
            credentials: Credentials::Certificate(&pair),
        };
        let text = kubeconfig.render();
        // An expired certificate that only an external authority can renew stays as it is.
        if read_optional(path).is_ok_and(|present| present.as_ref() == Some(&text)) {
            return Ok(());
        }
        write_private(path, text.as_bytes())
    }
}
