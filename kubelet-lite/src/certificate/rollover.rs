//! The renewals that a rollover of the cluster's CA makes necessary before a certificate is due.
//!
//! A node sees in its `ca.crt` that a successor is announced, but not when the successor begins to sign. It
//! therefore asks for a certificate at growing intervals until it gets one of the successor. Each interval is a
//! third of the time since the announcement, so a request falls between switch and retirement at any pace.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use certs::x509::Certificate;

/// Interval at which `ca.crt` is read, and the shortest between two requests.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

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
    /// The successor may sign by now.
    Announced,
    /// The cluster refuses the certificate.
    Retired,
}

pub(super) struct Rollover {
    authorities: PathBuf,
    announced: Option<Instant>,
    /// An issuer that was never in the file, such as an intermediate, has not been retired.
    was_trusted: bool,
}

impl Rollover {
    pub fn new(authorities: PathBuf) -> Self {
        Self { authorities, announced: None, was_trusted: false }
    }

    /// Returns when `held` should be replaced.
    pub async fn until_due(&mut self, held: &Certificate) -> Cause {
        let begun = Instant::now();
        let pause = self.announced.map_or(Duration::ZERO, |since| since.elapsed() / 3);
        let mut seen = String::new();
        loop {
            if let Ok(pem) = std::fs::read_to_string(&self.authorities)
                && pem != seen
                && let Ok(authorities) = Certificate::all_from_pem(&pem)
            {
                seen = pem;
                let issuer = Issuer::find(held, &authorities);
                let since = self.announced.unwrap_or_else(Instant::now);
                self.announced = (issuer == Issuer::HasSuccessor).then_some(since);
                let was_trusted =
                    std::mem::replace(&mut self.was_trusted, issuer != Issuer::Absent);
                if was_trusted && issuer == Issuer::Absent {
                    return Cause::Retired;
                }
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
            if self.announced.is_some() && begun.elapsed() >= pause {
                return Cause::Announced;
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
