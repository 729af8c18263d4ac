//! Rejection of pods whose affinity or spread rules are invalid.

use crate::cluster::PodInfo;
use crate::framework::Rejection;

/// Rejects such a pod: ignoring a rule could place it where it must not run. The API's validation
/// accepts none, so this is for objects that reached the store in some other way.
pub(super) fn check_rules(pod: &PodInfo) -> Result<(), Rejection> {
    match pod.rules.as_ref().and_then(|rules| rules.malformed.as_ref()) {
        Some(error) => Err(Rejection::final_(format!("parsing pod: {error}"))),
        None => Ok(()),
    }
}
