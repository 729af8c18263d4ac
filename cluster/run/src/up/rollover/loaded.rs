//! The check that a running control plane has acted on the last step of a rollover.

use std::path::Path;
use std::time::Duration;

use certs::Embedded;
use certs::cluster::{AuthorityKind, ClusterAuthority};
use certs::x509::Certificate;
use local::data_dir::Entry;

use crate::up::node_trust::signer;

/// Before a handshake, listeners and clients look at their files unless they have done so within this time.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// True if the control plane has certificates of the signing CA, and its next handshake uses the present files.
pub fn is_loaded(pki: &Path, kind: AuthorityKind) -> bool {
    let is_reissued = is_reissued(pki, kind).unwrap_or(false);
    // Files are replaced by renaming, which changes their directory.
    let changed =
        base::file::parent(&pki.join(kind.path())).metadata().and_then(|one| one.modified());
    is_reissued && !changed.is_ok_and(|at| at.elapsed().is_ok_and(|age| age < RELOAD_INTERVAL))
}

/// `None` if a file cannot be read.
fn is_reissued(pki: &Path, kind: AuthorityKind) -> Option<bool> {
    let authority = ClusterAuthority::read(pki, kind, &Default::default()).ok()??;
    if authority.is_external() {
        return Some(true);
    }
    let signer = signer(pki, kind)?;
    let names: &[&str] = match kind {
        AuthorityKind::Kubernetes => &["apiserver", "apiserver-kubelet-client", "kubelet-server"],
        AuthorityKind::Etcd => &["etcd/server", "etcd/peer"],
        AuthorityKind::FrontProxy => &["front-proxy-client"],
    };
    let mut leaves = Vec::new();
    for name in names {
        leaves.push(base::textfile::read(&pki.join(format!("{name}.crt"))).ok()?);
    }
    if kind == AuthorityKind::Kubernetes {
        let text = base::textfile::read(&Entry::Kubeconfig.at(base::file::parent(pki))).ok()?;
        let admin = Embedded::parse(&text).ok()?;
        if admin.authorities != authority.roots_pem() {
            return Some(false);
        }
        leaves.push(admin.pair.certificate);
    }
    Some(leaves.iter().all(|pem| {
        Certificate::from_pem(pem).is_ok_and(|leaf| leaf.verify_issued_by(&signer).is_ok())
    }))
}

#[cfg(test)]
mod tests {
    use certs::rotation::{Pace, Step, advance};

    use super::*;

    #[test]
    fn each_step_is_pending_until_the_control_plane_has_acted_on_it() -> anyhow::Result<()> {
        let scratch = tempfile::tempdir()?;
        let pki = scratch.path().join("pki");
        let kubeconfig = Entry::Kubeconfig.at(scratch.path());
        let act = || {
            let own = certs::ClusterPki::ensure(&pki, &Default::default())?;
            anyhow::Ok(own.ensure_admin_kubeconfig(&kubeconfig, "https://localhost:1")?)
        };
        act()?;
        let kind = AuthorityKind::Kubernetes;
        for step in Step::ALL {
            let now = time::OffsetDateTime::now_utc();
            advance(&pki, kind, &Default::default(), step, Some(Pace::ByHand), now)?;
            assert_eq!(is_reissued(&pki, kind), Some(false), "{step:?}");
            act()?;
            assert_eq!(is_reissued(&pki, kind), Some(true), "{step:?}");
        }
        Ok(())
    }
}
