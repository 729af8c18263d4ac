//! The union of revocation lists.
//!
//! Each server signs lists of its own, and a restored store brings back old ones. A revocation is permanent, so lists
//! are merged and never replaced.

use std::collections::HashSet;

use certs::x509::{decode_pem, encode_pem};
use x509_parser::prelude::{CertificateRevocationList, FromDer};

struct List {
    pem: String,
    /// The issuer's name and the serial number of each revoked certificate.
    entries: HashSet<[Vec<u8>; 2]>,
}

/// Skips what is damaged, so that a merge repairs it.
fn parse(pem: &str) -> Vec<List> {
    let mut lists = Vec::new();
    for block in decode_pem(pem).unwrap_or_default() {
        let Ok((_, list)) = CertificateRevocationList::from_der(&block.contents) else { continue };
        let issuer = list.issuer().as_raw();
        let revoked = list.iter_revoked_certificates();
        let entries = revoked.map(|one| [issuer.to_vec(), one.raw_serial().to_vec()]).collect();
        lists.push(List { pem: encode_pem("X509 CRL", &block.contents), entries });
    }
    lists
}

fn covers(lists: &[List], other: &List) -> bool {
    other.entries.iter().all(|entry| lists.iter().any(|list| list.entries.contains(entry)))
}

/// True if the lists in `known` revoke all that those in `other` do.
pub fn includes(known: &str, other: &str) -> bool {
    let known = parse(known);
    parse(other).iter().all(|list| covers(&known, list))
}

/// Adds the lists of `other` that revoke something new, and drops those that they supersede.
pub fn merge(known: &str, other: &str) -> String {
    let mut lists = parse(known);
    for list in parse(other) {
        if !covers(&lists, &list) {
            lists.retain(|former| !former.entries.is_subset(&list.entries));
            lists.push(list);
        }
    }
    lists.into_iter().map(|list| list.pem).collect()
}

#[cfg(test)]
mod tests {
    use certs::cluster::AuthorityKind;
    use certs::rotation::{REVOCATION_LISTS, revoke_serial};
    use certs::x509::Serial;

    use super::*;

    fn list(serials: &[u8]) -> String {
        let scratch = tempfile::tempdir().expect("temporary directory");
        let pki = scratch.path().join("pki");
        certs::ClusterPki::ensure(&pki, &Default::default()).expect("a PKI");
        for serial in serials {
            let serial = Serial::from_bytes(&[*serial]);
            let now = time::OffsetDateTime::now_utc();
            revoke_serial(&pki, AuthorityKind::Kubernetes, &serial, Default::default(), now)
                .expect("revoked");
        }
        std::fs::read_to_string(pki.join(REVOCATION_LISTS)).expect("a list")
    }

    #[test]
    fn a_merge_forgets_no_revocation_and_keeps_no_superseded_list() {
        let first = list(&[1]);
        let second = list(&[2]);
        let both = list(&[1, 2]);
        assert_eq!(merge(&first, &both), both);
        assert_eq!(merge(&both, &first), both);
        assert_eq!(merge(&first, ""), first);
        assert_eq!(merge("damaged", &first), first);
        assert_eq!(merge(&first, &list(&[1])), first, "servers would overwrite each other");
        assert!(includes(&merge(&first, &second), &both));
        assert!(!includes(&first, &both));
    }
}
