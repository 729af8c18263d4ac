//! Objects that nothing in a simulated cluster serves.

use tests::{Up, until};

use crate::services::kubectl;

#[test]
fn an_ingress_gets_an_event_that_names_the_flag() {
    let cluster = &Up::hollow().start();
    kubectl(cluster, "create ingress web --rule web.local/*=web:80");
    until("an event about the Ingress", || {
        let events = kubectl(cluster, "get events --field-selector reason=NoController");
        if events.contains("--ingress") { Ok(()) } else { Err(events) }
    });
}
