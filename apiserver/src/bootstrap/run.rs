//! Creation of the bootstrap objects at every start, and again after they were deleted.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use apiserver_core::flow_control::suggested;
use apiserver_core::kinds::service::ServiceNetwork;
use apiserver_core::registry::Registry;
use resources::Status;
use resources::resource::{flowcontrol, priority_class};
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use super::write::{Existing, ensure};
use super::{addresses, api_services, objects};

/// Interval of the repair, as for upstream's kubernetes Service. A round without changes costs a
/// few look-ups in caches.
const REPAIR_EVERY: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    #[error("cannot create {kind} {name}: {status}")]
    Create { kind: String, name: String, status: Status },
    #[error("the resource {0} is not in the table")]
    NoResource(String),
}

/// Repairs deleted objects and follows the advertised address until `stopping`. `on_change` is the policy
/// for objects with a former address.
pub async fn keep(
    registry: Arc<Registry>,
    mut advertise: watch::Receiver<SocketAddr>,
    on_change: Existing,
    network: ServiceNetwork,
    stopping: CancellationToken,
) {
    let mut looks = tokio::time::interval_at(Instant::now() + REPAIR_EVERY, REPAIR_EVERY);
    looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut endpoints = Existing::Keep;
    loop {
        tokio::select! {
            () = stopping.cancelled() => return,
            _ = looks.tick() => {}
            Ok(()) = advertise.changed() => endpoints = on_change,
        }
        let address = *advertise.borrow();
        registry.serve_at(address.to_string()).await;
        match run(&registry, address, &network, endpoints).await {
            Ok(()) => endpoints = Existing::Keep,
            Err(error) => tracing::warn!(%error, "the cluster's own objects are not complete"),
        }
    }
}

/// Creates missing objects. Namespaces come first, all at once, so that they share a write to disk.
/// `endpoints` is the policy for existing objects with the apiserver's address.
pub async fn run(
    registry: &Arc<Registry>,
    advertise: SocketAddr,
    network: &ServiceNetwork,
    endpoints: Existing,
) -> Result<(), BootstrapError> {
    let namespaces = objects::NAMESPACES
        .iter()
        .map(|name| ensure(registry, "", "namespaces", objects::namespace(name), Existing::Keep));
    let classes = priority_class::system_classes();
    let classes = classes.map(|class| (priority_class::GROUP, priority_class::PLURAL, class));
    let flow_control = flowcontrol::mandatory().into_iter().chain(suggested());
    let flow_control = flow_control.map(|(plural, object)| (flowcontrol::GROUP, plural, object));
    let fixed = classes.chain(flow_control);
    let fixed = fixed
        .map(|(group, plural, object)| ensure(registry, group, plural, object, Existing::Keep));
    tokio::try_join!(
        futures::future::try_join_all(namespaces),
        futures::future::try_join_all(fixed),
        api_services::create(registry),
        addresses::ensure_range(registry),
    )?;
    addresses::ensure_addresses(registry).await?;
    let service = objects::service(network.first(), advertise.port());
    if !objects::is_reachable(advertise.ip()) {
        tracing::debug!(%advertise, "pods cannot reach this address; the kubernetes Service has no endpoints");
        return ensure(registry, "", "services", service, Existing::Keep).await;
    }
    tokio::try_join!(
        ensure(registry, "", "services", service, Existing::Keep),
        ensure(registry, "", "endpoints", objects::endpoints(&[advertise]), endpoints),
        ensure(
            registry,
            "discovery.k8s.io",
            "endpointslices",
            objects::endpoint_slice(&[advertise]),
            endpoints
        ),
    )?;
    Ok(())
}
