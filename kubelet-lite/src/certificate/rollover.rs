//! The renewals that a rollover of the cluster's CA makes necessary before a certificate is due.
//!
//! A node asks for a certificate as soon as a control plane reports that the successor signs. The signer may run on
//! another control plane that is behind, so the node asks again at growing intervals until it gets one of the successor.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use certs::x509::Certificate;
use tokio::sync::watch;

/// Interval at which `ca.crt` is read, and the shortest between two requests.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The longest interval between two requests, which is within the wait of `rotate-ca`.
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// The place of a certificate's issuer among the trusted authorities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Issuer {
    Newest,
    HasSuccessor,
    Absent,
}

impl Issuer {
    fn find(held: &Certificate, authorities: &[Certificate]) -> Self {
        let Some(at) = authorities.iter().rposition(|one| held.verify_issued_by(one).is_ok())
        else {
            return Self::Absent;
        };
        // Authorities with other names may stand side by side for good.
        if authorities[at + 1..].iter().any(|later| later.subject() == held.issuer()) {
            Self::HasSuccessor
        } else {
            Self::Newest
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    /// The successor signs.
    Switched,
    /// The cluster refuses the certificate.
    Retired,
}

pub(super) struct Rollover {
    authorities: PathBuf,
    switched: watch::Receiver<bool>,
    first_request: Option<Instant>,
    /// An issuer that was never in the file, such as an intermediate, has not been retired.
    was_trusted: bool,
}

impl Rollover {
    pub fn new(authorities: PathBuf, switched: watch::Receiver<bool>) -> Self {
        Self { authorities, switched, first_request: None, was_trusted: false }
    }

    /// Returns when `held` should be replaced.
    pub async fn until_due(&mut self, held: &Certificate) -> Cause {
        let begun = Instant::now();
        let pause = self
            .first_request
            .map_or(Duration::ZERO, |since| (since.elapsed() / 3).clamp(CHECK_INTERVAL, MAX_PAUSE));
        let mut has_successor = false;
        let mut seen = String::new();
        loop {
            if let Ok(pem) = std::fs::read_to_string(&self.authorities)
                && pem != seen
                && let Ok(authorities) = Certificate::all_from_pem(&pem)
            {
                seen = pem;
                let issuer = Issuer::find(held, &authorities);
                has_successor = issuer == Issuer::HasSuccessor;
                let was_trusted =
                    std::mem::replace(&mut self.was_trusted, issuer != Issuer::Absent);
                if was_trusted && issuer == Issuer::Absent {
                    return Cause::Retired;
                }
            }
            let is_switched = *self.switched.borrow_and_update();
            if !has_successor || !is_switched {
                self.first_request = None;
            } else if begun.elapsed() >= pause {
                self.first_request.get_or_insert_with(Instant::now);
                return Cause::Switched;
            }
            tokio::select! {
                () = tokio::time::sleep(CHECK_INTERVAL) => {}
                Ok(()) = self.switched.changed() => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_authority_of_the_same_name_is_a_successor() {
        let all = ["ca", "ca", "other"].map(|name| certs::Authority::generate(name).expect("a CA"));
        let parse = |pem: &str| Certificate::from_pem(pem).expect("a certificate");
        let held = all[0].issue(&certs::Leaf::client("node", None)).expect("a leaf");
        for (trusted, expected) in [
            ([0, 1], Issuer::HasSuccessor),
            ([1, 0], Issuer::Newest),
            ([0, 2], Issuer::Newest),
            ([1, 2], Issuer::Absent),
        ] {
            let authorities = trusted.map(|at: usize| parse(all[at].certificate_pem()));
            assert_eq!(Issuer::find(&parse(&held.certificate), &authorities), expected);
        }
    }
}
