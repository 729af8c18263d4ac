//! Expiry of a PKI's certificates, and those that need manual renewal.

use std::path::Path;

use time::OffsetDateTime;

use super::phase::Next;
use super::rollover::Rollover;
use crate::cluster::{AuthorityKind, Layout, Settings, Validity, expirations};
use crate::error::Error;

/// Expiry of one certificate of the PKI.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// Its name in `check-expiration`.
    pub name: &'static str,
    pub validity: Validity,
    /// True if this cluster renews it automatically.
    pub renewable: bool,
}

impl Expiry {
    /// True if it is due and is not renewed automatically.
    pub fn needs_manual_renewal(&self, now: OffsetDateTime) -> bool {
        !self.renewable && self.validity.is_due(now)
    }
}

/// Expiry of all readable certificates in `directory`.
pub fn expiries(
    directory: &Path,
    settings: &Settings,
    now: OffsetDateTime,
) -> Result<Vec<Expiry>, Error> {
    let found = expirations(&Layout::beside(directory), now);
    let mut expiries = Vec::new();
    for leaf in found.leaves {
        let Some(validity) = leaf.validity else { continue };
        expiries.push(Expiry { name: leaf.name, validity, renewable: !leaf.external });
    }
    for kind in AuthorityKind::ALL {
        let Some(rollover) = Rollover::read(directory, kind, settings, now)? else { continue };
        let (name, validity) = (kind.name(), rollover.validity());
        // During a rollover that proceeds by command it is not replaced automatically either.
        let renewable = rollover.next(now) != Next::Never;
        expiries.push(Expiry { name, validity, renewable });
    }
    Ok(expiries)
}
