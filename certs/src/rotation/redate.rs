//! Repair of an authority that the clock finds expired or not valid yet.
//!
//! It gets a new certificate for the same key and subject, so everything that it has signed, and every copy
//! of the former certificate, still fits. That also makes the repair harmless if the clock is wrong now: it
//! is repeated when the clock is right again. An authority of the user is never signed here.

use std::path::Path;

use time::OffsetDateTime;

use crate::cluster::{AuthorityKind, ClusterAuthority, Settings, Validity, template};
use crate::error::Error;
use crate::files::write_public;
use crate::x509::self_sign;

/// The caller holds the directory's lock.
pub(super) fn redate(
    directory: &Path,
    kind: AuthorityKind,
    settings: &Settings,
    now: OffsetDateTime,
) -> Result<(), Error> {
    let Some(authority) = ClusterAuthority::read(directory, kind, settings)? else { return Ok(()) };
    let former = authority.validity();
    let Some(issuer) = authority.issuer().filter(|_| !former.contains(now)) else { return Ok(()) };
    let validity = Validity::starting(now, settings.authority_lifetime);
    let fresh = self_sign(&template::of_authority(kind.common_name(), validity), issuer.key())
        .map_err(|error| Error::sign(kind.common_name(), error))?;
    let old = issuer.certificate();
    // Releases differ in the order of extensions.
    let was_made_here = old.is_self_signed()
        && old.subject() == fresh.subject()
        && old.extensions().len() == fresh.extensions().len()
        && fresh.extensions().iter().all(|extension| old.extensions().contains(extension));
    if !was_made_here {
        return Ok(());
    }
    let all = authority.bundle().certificates().iter();
    let pem: String = all.map(|one| if one == old { &fresh } else { one }.to_pem()).collect();
    write_public(authority.certificate_path(), pem.as_bytes())?;
    tracing::warn!(
        "CA {} was valid from {} to {}, and this host's clock says {now}: it has new dates \
         and the same key; copy the kubeconfig again if a copy is refused",
        kind.name(),
        former.not_before,
        former.not_after
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use time::Duration;

    use super::*;
    use crate::cluster::HostNames;
    use crate::rotation::{round, round_after};
    use crate::x509::{Certificate, KeyAlgorithm, PrivateKey};

    const OFFSETS: [Duration; 3] =
        [Duration::hours(2), Duration::days(20 * 365), Duration::days(-50 * 365)];

    fn host() -> HostNames {
        HostNames { node_name: "n".to_owned(), ..HostNames::default() }
    }

    #[test]
    fn a_pki_made_under_a_wrong_clock_becomes_valid_with_the_same_authority_keys() {
        let (settings, now) = (Settings::default(), OffsetDateTime::now_utc());
        for (offset, is_running) in OFFSETS.into_iter().flat_map(|one| [(one, false), (one, true)])
        {
            let directory = tempfile::tempdir().expect("temporary directory");
            let pki = directory.path().join("pki");
            let wrong = round(&pki, &host(), &settings, now + offset).expect("made");
            let right = match is_running {
                true => round_after(&wrong.pki, now),
                false => round(&pki, &host(), &settings, now),
            };
            let right = right.expect("repaired");
            assert_eq!(right.steps, [], "no rollover for {offset}");
            for expiry in &right.expiries {
                assert!(expiry.validity.contains(now), "{} after {offset}", expiry.name);
            }
            let leaf = Certificate::from_pem(&right.pki.apiserver.certificate).expect("a leaf");
            assert!(wrong.pki.ca.issued(&leaf), "the former certificate still verifies");
        }
    }

    #[test]
    fn an_authority_with_its_extensions_in_another_order_is_repaired() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let (path, now) = (directory.path().join("ca.crt"), OffsetDateTime::now_utc());
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).expect("a key");
        let validity = Validity::starting(now + Duration::WEEK, Duration::days(365));
        let mut template =
            template::of_authority(AuthorityKind::Kubernetes.common_name(), validity);
        template.extra_extensions =
            self_sign(&template, &key).expect("signed").extensions().to_vec();
        template.extra_extensions.swap(1, 2);
        std::fs::write(&path, self_sign(&template, &key).expect("signed").to_pem())
            .expect("written");
        std::fs::write(path.with_extension("key"), key.to_pem().expect("PEM")).expect("written");
        round(directory.path(), &host(), &Settings::default(), now).expect("repaired");
    }

    #[test]
    fn an_authority_of_the_user_stays_and_the_clock_is_named() {
        let now = OffsetDateTime::now_utc();
        for offset in OFFSETS {
            let directory = tempfile::tempdir().expect("temporary directory");
            let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).expect("a key");
            let validity = Validity::starting(now + offset, Duration::days(365));
            let own = self_sign(&template::of_authority("Example", validity), &key);
            let (pem, path) = (own.expect("signed").to_pem(), directory.path().join("ca.crt"));
            std::fs::write(&path, &pem).expect("written");
            std::fs::write(path.with_extension("key"), key.to_pem().expect("PEM"))
                .expect("written");
            let refusal = round(directory.path(), &host(), &Settings::default(), now);
            let refusal = refusal.err().expect("refused").to_string();
            assert!(refusal.contains("ca.crt") && refusal.contains("clock"), "{refusal}");
            assert_eq!(std::fs::read_to_string(&path).expect("there"), pem);
        }
    }
}
