//! Expiry of certificate requests.

use certs::x509::Certificate;
use jiff::{SignedDuration, Timestamp};
use objects::signing_request::{APPROVED, DENIED, FAILED};

use super::request::SigningRequest;

const COMPLETED_TTL: SignedDuration = SignedDuration::from_hours(1);
const PENDING_TTL: SignedDuration = SignedDuration::from_hours(24);

/// Time at which to delete the request: one hour after it was issued, denied or failed, or when its
/// certificate expires if that is earlier; 24 hours after its creation if it is still pending.
/// `None` if it is approved and not yet signed.
pub fn deletion_time(csr: &SigningRequest) -> Option<Timestamp> {
    let completed = [DENIED, FAILED]
        .into_iter()
        .chain(csr.certificate().is_some().then_some(APPROVED))
        .filter_map(|kind| csr.condition(kind)?.last_update_time.as_ref())
        .map(|at| base::time::add(at.0, COMPLETED_TTL));
    let made = csr.metadata.creation_timestamp.as_ref();
    let pending = made
        .filter(|_| csr.status.conditions.is_empty() && csr.certificate().is_none())
        .map(|at| base::time::add(at.0, PENDING_TTL));
    completed.chain(pending).chain(certificate_end(csr)).min()
}

fn certificate_end(csr: &SigningRequest) -> Option<Timestamp> {
    let issued = Certificate::from_pem(str::from_utf8(csr.certificate()?).ok()?).ok()?;
    Timestamp::from_second(issued.not_after().unix_timestamp()).ok()
}

#[cfg(test)]
mod tests {
    use certs::x509::{KeyAlgorithm, PrivateKey, Subject, Template, self_sign};
    use k8s_openapi::ByteString;
    use time::OffsetDateTime;

    use super::*;
    use crate::certificates::request::Condition;
    use crate::clock::stamp;
    use crate::fixtures::at;

    const CREATED: i64 = 1_000_000;
    const UPDATED: i64 = 1_000_500;

    fn deletion_time_with(kind: Option<&str>, certificate: Option<&str>) -> Option<i64> {
        let mut csr = SigningRequest::default();
        csr.metadata.creation_timestamp = Some(stamp(at(CREATED)));
        let condition = kind.map(|kind| Condition {
            type_: kind.to_owned(),
            status: "True".to_owned(),
            last_update_time: Some(stamp(at(UPDATED))),
            ..Condition::default()
        });
        csr.status.certificate = ByteString(certificate.unwrap_or_default().into());
        csr.status.conditions.extend(condition);
        deletion_time(&csr).map(Timestamp::as_second)
    }

    fn ending(second: i64) -> String {
        let time = |second| OffsetDateTime::from_unix_timestamp(second).expect("a time");
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).expect("a key");
        let template = Template::new(Subject::new("a", &[]), time(CREATED), time(second));
        self_sign(&template, &key).expect("a certificate").to_pem()
    }

    #[test]
    fn each_state_has_its_ttl() {
        assert_eq!(deletion_time_with(None, None), Some(CREATED + 24 * 3600));
        assert_eq!(deletion_time_with(Some("Denied"), None), Some(UPDATED + 3600));
        assert_eq!(deletion_time_with(Some("Failed"), None), Some(UPDATED + 3600));
        assert_eq!(deletion_time_with(Some("Approved"), None), None, "still to be signed");
        assert_eq!(
            deletion_time_with(Some("Approved"), Some(&ending(UPDATED + 9000))),
            Some(UPDATED + 3600)
        );
        assert_eq!(
            deletion_time_with(Some("Approved"), Some(&ending(UPDATED + 60))),
            Some(UPDATED + 60)
        );
        assert_eq!(deletion_time_with(Some("Approved"), Some("broken")), Some(UPDATED + 3600));
    }
}
