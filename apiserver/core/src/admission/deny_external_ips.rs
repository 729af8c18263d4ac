//! DenyServiceExternalIPs: no new `externalIPs`, with which a Service can take any address's traffic.

use objects::fields::items;
use resources::Status;

use super::{Lister, Request};

pub fn admit(request: &mut Request<'_>, _lister: &dyn Lister) -> Result<(), Status> {
    let Some(service) = request.object.as_deref().filter(|_| request.is("", "services")) else {
        return Ok(());
    };
    let held = request.old.map(|old| items(old, "spec.externalIPs")).unwrap_or_default();
    if items(service, "spec.externalIPs").iter().all(|address| held.contains(address)) {
        return Ok(());
    }
    Err(request.forbid("Use of external IPs is denied by admission control"))
}
