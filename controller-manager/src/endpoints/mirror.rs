//! EndpointSlices that mirror the Endpoints of Services without a selector.

use std::collections::BTreeMap;

use client::ObjectKey;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::json;

use super::backends::Family;
use super::handlers::namesake;
use super::objects::{Address, Conditions, Endpoint, EndpointSlice, Endpoints, Port};
use super::slices::{MANAGED_BY, SERVICE_NAME, canonical, ports_key};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session, owner};
use crate::objects::{Light, Service};

const MANAGER: &str = "endpointslicemirroring-controller.k8s.io";

/// Endpoints in one slice: the API's limit.
const CAPACITY: usize = 1000;

/// Runs until cancelled.
pub async fn run(context: Context) {
    let controller =
        Controller::new(&context, Mirror).owns::<EndpointSlice>().watches::<Service>(namesake);
    controller.run().await;
}

struct Mirror;

impl Reconciler for Mirror {
    type Object = Endpoints;
    const ACCOUNT: &'static str = "endpointslicemirroring-controller";

    /// The API server writes its own slice.
    fn concerns(endpoints: &Endpoints) -> bool {
        (endpoints.namespace(), endpoints.name()) != ("default", "kubernetes")
    }

    async fn reconcile(&self, api: &Session, endpoints: &Endpoints) -> Result<Requeue> {
        let service = api.cache::<Service>().get(&ObjectKey::of(endpoints));
        let is_mirrored = service.is_some_and(|service| service.spec.selector.is_empty())
            && !endpoints.is_terminating()
            && endpoints.label("endpointslice.kubernetes.io/skip-mirror") != Some("true");
        let mut existing = api.controlled::<EndpointSlice>(endpoints);
        existing
            .retain(|slice| slice.label(MANAGED_BY.0) == Some(MANAGER) && !slice.is_terminating());
        for wanted in if is_mirrored { slices(endpoints) } else { Vec::new() } {
            let best = (0..existing.len())
                .filter(|index| existing[*index].address_type == wanted.address_type)
                .max_by_key(|index| {
                    (
                        existing[*index].ports == wanted.ports,
                        existing[*index].endpoints == wanted.endpoints,
                    )
                });
            let Some(old) = best.map(|index| existing.swap_remove(index)) else {
                api.create::<EndpointSlice>(endpoints.namespace(), json!(wanted)).await?;
                continue;
            };
            let ObjectMeta { labels, annotations, .. } = wanted.metadata;
            let new = EndpointSlice {
                metadata: ObjectMeta { labels, annotations, ..old.metadata.clone() },
                ..wanted
            };
            if new != *old {
                api.replace(&new).await?;
            }
        }
        for unused in existing {
            api.delete(&*unused).await?;
        }
        Ok(None)
    }
}

/// One slice for each address family and set of ports.
fn slices(endpoints: &Endpoints) -> Vec<EndpointSlice> {
    let mut groups = BTreeMap::new();
    for subset in &endpoints.subsets {
        let ports = subset
            .ports
            .iter()
            .cloned()
            .map(|port| Port { name: Some(port.name.unwrap_or_default()), ..port });
        let ports: Vec<Port> = ports.collect();
        let ready = subset.addresses.iter().map(|address| (address, true));
        let unready = subset.not_ready_addresses.iter().map(|address| (address, false));
        for (address, ready) in ready.chain(unready) {
            let key = (Family::of(&address.ip), ports_key(&ports));
            let conditions = Conditions { ready: Some(ready), ..Default::default() };
            groups
                .entry(key)
                .or_insert_with(|| (ports.clone(), Vec::new()))
                .1
                .push(Endpoint { conditions, ..endpoint(address) });
        }
    }
    let slices = groups.iter().flat_map(|((family, _), (ports, members))| {
        members.chunks(CAPACITY).map(|members| EndpointSlice {
            address_type: family.as_str().to_owned(),
            endpoints: members.to_vec(),
            metadata: metadata(endpoints),
            ports: ports.clone(),
        })
    });
    slices.collect()
}

fn endpoint(address: &Address) -> Endpoint {
    let Address { hostname, ip, node_name, target_ref } = address.clone();
    Endpoint {
        addresses: vec![canonical(&ip)],
        hostname,
        node_name,
        target_ref,
        ..Endpoint::default()
    }
}

fn metadata(endpoints: &Endpoints) -> ObjectMeta {
    let mut labels = endpoints.metadata.labels.clone().unwrap_or_default();
    labels.insert(SERVICE_NAME.to_owned(), endpoints.name().to_owned());
    labels.insert(MANAGED_BY.0.to_owned(), MANAGER.to_owned());
    let mut annotations = endpoints.metadata.annotations.clone().unwrap_or_default();
    annotations.remove("kubectl.kubernetes.io/last-applied-configuration");
    annotations.remove("endpoints.kubernetes.io/last-change-trigger-time");
    ObjectMeta {
        generate_name: Some(format!("{}-", endpoints.name())),
        labels: Some(labels),
        annotations: (!annotations.is_empty()).then_some(annotations),
        owner_references: Some(vec![owner::reference(endpoints)]),
        ..ObjectMeta::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mirrored_address_is_canonical() {
        for (ip, expected) in [("FD00:0::1", "fd00::1"), ("192.0.2.1", "192.0.2.1")] {
            let address: Address = serde_json::from_value(json!({"ip": ip})).unwrap();
            assert_eq!(endpoint(&address).addresses, [expected]);
        }
    }
}
