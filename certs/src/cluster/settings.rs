//! Key algorithm and lifetimes of a PKI, with kubeadm's defaults.

use time::{Duration, OffsetDateTime};

use crate::leaf::BACKDATE;
use crate::x509::{Certificate, KeyAlgorithm};

/// Settings for new certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Algorithm of new keys. Existing certificates keep their key until they are renewed.
    pub key_algorithm: KeyAlgorithm,
    pub leaf_lifetime: Duration,
    pub authority_lifetime: Duration,
    /// Name of the cluster in kubeconfigs; in the administrator's also of user and context.
    pub cluster_name: String,
    /// Further DNS names and addresses in the API's certificate, as kubeadm's `certSANs`.
    pub api_names: Vec<String>,
    /// True if other hosts may have the same authorities. No rollover begins by itself then: each host
    /// would make another successor.
    pub shares_authorities: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            key_algorithm: KeyAlgorithm::default(),
            leaf_lifetime: Duration::days(365),
            authority_lifetime: Duration::days(3650),
            cluster_name: "coracle".to_owned(),
            api_names: Vec::new(),
            shares_authorities: false,
        }
    }
}

/// Validity period of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    pub not_before: OffsetDateTime,
    pub not_after: OffsetDateTime,
}

impl Validity {
    pub fn of(certificate: &Certificate) -> Self {
        Self { not_before: certificate.not_before(), not_after: certificate.not_after() }
    }

    /// From `now` for `lifetime`. It starts slightly in the past to allow for clock skew: by at most a
    /// tenth of a short lifetime, so that the renewal time stays in the future.
    pub fn starting(now: OffsetDateTime, lifetime: Duration) -> Self {
        Self { not_before: now - BACKDATE.min(lifetime / 10), not_after: now + lifetime }
    }

    /// Renewal time: two thirds of the lifetime.
    pub fn renewal(&self) -> OffsetDateTime {
        self.not_before + (self.not_after - self.not_before) * 2 / 3
    }

    pub fn contains(&self, time: OffsetDateTime) -> bool {
        (self.not_before..self.not_after).contains(&time)
    }

    pub fn is_due(&self, now: OffsetDateTime) -> bool {
        now >= self.renewal()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renewal_is_due_after_two_thirds_of_the_lifetime() {
        let now = OffsetDateTime::UNIX_EPOCH + Duration::days(20_000);
        for seconds in [3, 10, 60, 3600, 86_400, 365 * 86_400] {
            let lifetime = Duration::seconds(seconds);
            let validity = Validity::starting(now, lifetime);
            assert!(!validity.is_due(now + lifetime / 2), "{lifetime}");
            assert!(validity.is_due(now + lifetime * 2 / 3), "{lifetime}");
            assert!(validity.not_before < now, "{lifetime}");
        }
    }
}
