//! Content and validity of an issued certificate, from the request and its signer's rules.

use std::time::Duration;

use certs::x509::{self, Template, Usage};
use objects::signing_request::{APISERVER_CLIENT, APISERVER_CLIENT_KUBELET, KUBELET_SERVING};
use time::OffsetDateTime;

use super::kubelet::{Violation, check_client, check_serving};
use super::request::ParsedRequest;

/// Time by which the start of validity precedes now, for clients with slow clocks. At most a tenth
/// of the lifetime, so that a certificate valid for minutes keeps most of it.
const BACKDATE: Duration = Duration::from_secs(5 * 60);
const BACKDATE_PARTS: u32 = 10;
/// From this lifetime on, the backdated minutes are subtracted from the end.
const LONG_LIFETIME: Duration = Duration::from_secs(8 * 60 * 60);
/// Shortest lifetime that a request can ask for, as upstream.
const MIN_LIFETIME: Duration = Duration::from_secs(10 * 60);

/// Reason why a request is not signed.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error(transparent)]
    Unreadable(#[from] x509::Error),
    #[error(transparent)]
    Kubelet(#[from] Violation),
    #[error("no signer here is called {0}")]
    Signer(String),
    #[error("invalid usage for client certificate: {0}")]
    ClientUsage(String),
    #[error("missing required usage for client certificate: client auth")]
    NoClientAuth,
    #[error("the usage {0:?} is not known")]
    UnknownUsage(String),
    #[error("the authority's certificate ended at {0}")]
    AuthorityEnded(OffsetDateTime),
}

/// True if this controller signs for `signer`.
pub fn is_ours(signer: &str) -> bool {
    [APISERVER_CLIENT, APISERVER_CLIENT_KUBELET, KUBELET_SERVING].contains(&signer)
}

/// Checks the signer's rules. A request that breaks them is never signed.
pub fn check(parsed: &ParsedRequest<'_>) -> Result<(), Refusal> {
    match parsed.signer {
        APISERVER_CLIENT => check_client_usages(parsed),
        APISERVER_CLIENT_KUBELET => Ok(check_client(&parsed.request, &parsed.usages)?),
        KUBELET_SERVING => Ok(check_serving(&parsed.request, &parsed.usages)?),
        other => Err(Refusal::Signer(other.to_owned())),
    }
}

fn check_client_usages(parsed: &ParsedRequest<'_>) -> Result<(), Refusal> {
    const ALLOWED: [&str; 3] = ["client auth", "digital signature", "key encipherment"];
    if let Some(usage) = parsed.usages.iter().find(|usage| !ALLOWED.contains(usage)) {
        return Err(Refusal::ClientUsage((*usage).to_owned()));
    }
    if parsed.usages.contains("client auth") {
        return Ok(());
    }
    Err(Refusal::NoClientAuth)
}

/// Certificate template: subject (byte for byte), names and usages of the request. Never a CA
/// certificate; other extensions of the request are dropped.
///
/// The lifetime is the shortest of the requested one, `longest`, and the remaining validity of the
/// authority. An expired authority signs nothing.
pub fn template(
    parsed: &ParsedRequest<'_>,
    longest: Duration,
    authority_ends: OffsetDateTime,
    now: OffsetDateTime,
) -> Result<Template, Refusal> {
    if authority_ends <= now {
        return Err(Refusal::AuthorityEnded(authority_ends));
    }
    let lifetime = lifetime(parsed.seconds, longest.min(base::time::FOREVER));
    let backdate = BACKDATE.min(lifetime / BACKDATE_PARTS);
    let end = if lifetime < LONG_LIFETIME { now + lifetime } else { now + lifetime - backdate };
    let subject = parsed.request.subject().clone();
    let mut template = Template::new(subject, now - backdate, end.min(authority_ends));
    template.alternative_names = parsed.request.alternative_names().clone();
    for usage in &parsed.usages {
        match Usage::from_name(usage) {
            Some(Usage::Key(usage)) => template.key_usages |= usage,
            Some(Usage::Extended(usage)) => template.extended_key_usages.push(usage),
            None => return Err(Refusal::UnknownUsage((*usage).to_owned())),
        }
    }
    Ok(template)
}

fn lifetime(requested: Option<i32>, longest: Duration) -> Duration {
    let Some(seconds) = requested else { return longest };
    base::time::seconds(seconds).max(MIN_LIFETIME).min(longest)
}

#[cfg(test)]
mod tests {
    use certs::x509::{ExtendedKeyUsage, KeyUsage};

    use super::super::fixtures::csr;
    use super::*;

    const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);
    const MINUTE: Duration = Duration::from_secs(60);

    fn now() -> OffsetDateTime {
        OffsetDateTime::from_unix_timestamp(1_767_225_600).expect("a time")
    }

    fn validity(seconds: Option<i32>, longest: Duration, left: Duration) -> (Duration, Duration) {
        let mut csr = csr(APISERVER_CLIENT, "u", &[], "jane", &["a", "b"], &[], &["client auth"]);
        csr.spec.expiration_seconds = seconds;
        let parsed = ParsedRequest::read(&csr).expect("readable");
        let template = template(&parsed, longest, now() + left, now()).expect("signable");
        let unsigned = |time: time::Duration| Duration::try_from(time).expect("in order");
        (unsigned(now() - template.not_before), unsigned(template.not_after - now()))
    }

    #[test]
    fn the_shortest_lifetime_applies() {
        let five = 5 * MINUTE;
        assert_eq!(validity(None, YEAR, 10 * YEAR), (five, YEAR - five));
        assert_eq!(validity(Some(3600), YEAR, YEAR), (five, 60 * MINUTE));
        assert_eq!(validity(Some(600), YEAR, YEAR), (MINUTE, 10 * MINUTE));
        assert_eq!(validity(Some(1), YEAR, YEAR), (MINUTE, 10 * MINUTE));
        assert_eq!(validity(Some(86_400), 60 * MINUTE, YEAR), (five, 60 * MINUTE));
        assert_eq!(validity(None, Duration::MAX, YEAR), (five, YEAR));
        assert_eq!(validity(Some(i32::MAX), Duration::MAX, YEAR), (five, YEAR));
        assert_eq!(validity(None, YEAR, MINUTE), (five, MINUTE));
        assert_eq!(validity(Some(600), MINUTE, YEAR), (MINUTE / 10, MINUTE));
    }

    #[test]
    fn a_certificate_has_the_requested_content() {
        let usages = ["digital signature", "client auth"];
        let csr =
            csr(APISERVER_CLIENT, "u", &[], "jane", &["a", "b"], &["x.y", "10.0.0.1"], &usages);
        let parsed = ParsedRequest::read(&csr).expect("readable");
        let made = template(&parsed, YEAR, now() + YEAR, now()).expect("signable");
        assert_eq!(made.subject.organizations(), ["a", "b"]);
        assert_eq!(made.alternative_names.hosts, ["x.y"]);
        assert!(made.key_usages.contains(KeyUsage::DigitalSignature));
        assert_eq!(made.extended_key_usages, [ExtendedKeyUsage::ClientAuth]);
        assert_eq!(made.authority, None);
        assert!(
            template(&parsed, YEAR, now(), now())
                .is_err_and(|error| error.to_string().contains("ended"))
        );
    }

    #[test]
    fn each_signer_has_its_rules() {
        let check = |signer: &str, usages: &[&str]| {
            let csr = csr(signer, "u", &[], "jane", &["a"], &[], usages);
            super::check(&ParsedRequest::read(&csr).expect("readable"))
                .err()
                .map(|refusal| refusal.to_string())
                .unwrap_or_default()
        };
        assert_eq!(check(APISERVER_CLIENT, &["client auth", "key encipherment"]), "");
        assert!(check(APISERVER_CLIENT, &["client auth", "cert sign"]).contains("cert sign"));
        assert!(check(APISERVER_CLIENT, &["digital signature"]).contains("client auth"));
        assert!(check(APISERVER_CLIENT_KUBELET, &["client auth"]).contains("organization"));
        assert!(check(KUBELET_SERVING, &["server auth"]).contains("organization"));
        assert!(is_ours(KUBELET_SERVING) && !is_ours("example.com/s"));
    }
}
