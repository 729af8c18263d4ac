//! The Service of a Gateway, and each server's EndpointSlice for it.

use std::net::IpAddr;
use std::sync::Arc;

use base::task::BoxFuture;
use client::ObjectKey;
use kube::api::ListParams;
use kube::{Api, Resource};
use serde_json::{Value, json};

use super::GROUP;
use super::caches::Kind;
use super::front::{Front, SERVICE_ENDING, own_door};
use super::publish::Publisher;
use super::views::Gateway;
use crate::edge::Config;
use crate::edge::writes::Write;
use crate::model::digest;
use crate::objects::{annotation, label, name, namespace};
use crate::sources::{SERVICE_NAME, Sources};
use crate::views::{EndpointSlice, Service};

const MANAGED_BY: (&str, &str) = ("endpointslice.kubernetes.io/managed-by", "gateway.coracle.io");
/// Annotation of a slice with its server's address among the endpoints of the API.
pub const SERVER_ADDRESS: &str = "coracle.io/server-address";
/// Annotation of a slice with the address of its node's own ports. Empty if those do not serve the Gateway.
pub const NODE_ADDRESS: &str = "coracle.io/node-address";
/// Annotation of a Service with the labels, annotations and address that it has from its Gateway, so that those
/// of others stay.
const INHERITED: &str = "coracle.io/from-gateway";

/// True for the Service of a Gateway, also if somebody has removed its owner.
pub fn leads_to_gateway(sources: &Sources, service: &Service) -> bool {
    let mut owners = service.metadata.owner_references.iter().flatten();
    name(service).ends_with(SERVICE_ENDING)
        && (owners.any(|it| it.kind == Kind::Gateway.name())
            || sources.slices_of(&ObjectKey::of(service)).iter().any(|slice| is_our_slice(slice)))
}

pub fn is_our_slice(slice: &EndpointSlice) -> bool {
    label(slice, MANAGED_BY.0) == Some(MANAGED_BY.1)
}

/// For a server that serves no Gateways: removes the endpoints that it had when it did.
pub fn withdraw<'a>(client: &'a kube::Client, node: &'a str) -> BoxFuture<'a, kube::Result<()>> {
    Box::pin(async move {
        let ours = ListParams::default().labels(&format!("{}={}", MANAGED_BY.0, MANAGED_BY.1));
        for slice in Api::<EndpointSlice>::all(client.clone()).list(&ours).await? {
            if server_of(&slice) == node {
                let api = Api::<EndpointSlice>::namespaced(client.clone(), namespace(&slice));
                api.delete(name(&slice), &Default::default()).await?;
            }
        }
        Ok(())
    })
}

pub fn belongs_to(service: &Service, gateway: &Gateway) -> bool {
    let mut owners = service.metadata.owner_references.iter().flatten();
    owners.any(|it| Some(&it.uid) == gateway.metadata.uid.as_ref())
}

pub fn server_of(slice: &EndpointSlice) -> &str {
    slice.endpoints.first().and_then(|it| it.node_name.as_deref()).unwrap_or_default()
}

fn owner(api_version: &str, kind: &str, object: &impl Resource) -> Value {
    let uid = &object.meta().uid;
    json!([{"apiVersion": api_version, "kind": kind, "name": name(object), "uid": uid, "controller": true}])
}

fn port_name(number: u16) -> String {
    format!("tcp-{number}")
}

impl Publisher<'_> {
    /// Its type is only chosen at its creation, and is then the user's.
    pub fn service(&self, front: &Front, stored: Option<&Service>) -> Option<Write> {
        let (gateway, numbers) = (&*front.gateway, &front.placement.ports);
        if numbers.is_empty() {
            return None;
        }
        let infrastructure = &gateway.spec.infrastructure;
        let is_of_pool =
            |wish: &&IpAddr| self.config.has_pool && !self.objects.is_of_server(self.config, wish);
        let wish = front.wishes.iter().find(is_of_pool);
        let mut inherited = json!({
            "metadata": {"labels": infrastructure.labels, "annotations": infrastructure.annotations},
            "spec": wish.map_or_else(|| json!({}), |wish| json!({"loadBalancerIP": wish})),
        });
        // A label's value is shorter than a name may be.
        if name(gateway).len() <= 63 {
            inherited["metadata"]["labels"][format!("{GROUP}/gateway-name")] = json!(name(gateway));
        }
        let (record, mut object) = (inherited.to_string(), inherited);
        object["metadata"]["annotations"][INHERITED] = json!(record);
        object["spec"]["ports"] =
            numbers.iter().map(|port| json!({"name": port_name(*port), "port": port})).collect();
        let Some(stored) = stored else {
            let resource = &self.objects.resources[&Kind::Gateway];
            (object["apiVersion"], object["kind"]) = (json!("v1"), json!("Service"));
            object["metadata"]["name"] = json!(*front.service_key().name);
            object["metadata"]["ownerReferences"] =
                owner(&resource.api_version, &resource.kind, gateway);
            object["spec"]["type"] =
                json!(if self.config.has_pool { "LoadBalancer" } else { "ClusterIP" });
            return Some(Write::create(Service::url_path(&(), Some(namespace(gateway))), &object));
        };
        let former = annotation(stored, INHERITED).unwrap_or_default();
        let has_ports = stored.spec.ports.iter().map(|it| (it.port, it.name.to_string()));
        if former == record
            && has_ports.eq(numbers.iter().map(|it| (i32::from(*it), port_name(*it))))
        {
            return None;
        }
        let former: Value = serde_json::from_str(former).unwrap_or_default();
        for place in ["/metadata/labels", "/metadata/annotations", "/spec"] {
            let keys = former
                .pointer(place)
                .and_then(Value::as_object)
                .into_iter()
                .flat_map(|it| it.keys());
            let now = object.pointer_mut(place).and_then(Value::as_object_mut)?;
            // The annotation can be edited, and must not make this controller remove other fields.
            for key in keys.filter(|key| place != "/spec" || *key == "loadBalancerIP") {
                now.entry(key).or_insert(Value::Null);
            }
        }
        Some(Write::patch(stored, &(), object))
    }

    pub fn slice(
        &self,
        front: &Front,
        service: &Service,
        all: &[Arc<EndpointSlice>],
    ) -> Option<Write> {
        let Config { node, address, server_address, bridge_address, .. } = self.config;
        let socket = |port: &u16| {
            Some((port_name(*port), i32::from((self.port_of)(&own_door(&front.gateway, *port))?)))
        };
        let ports = Vec::from_iter(front.placement.ports.iter().filter_map(socket));
        let own = format!("{}-{}", name(service), digest(node).to_ascii_lowercase());
        let address =
            if front.placement.is_on_node() { address.to_string() } else { String::new() };
        let bridge_address = bridge_address.to_string();
        let object = json!({
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": {
                "name": own,
                "labels": {SERVICE_NAME: name(service), MANAGED_BY.0: MANAGED_BY.1},
                "annotations": {NODE_ADDRESS: address, SERVER_ADDRESS: server_address},
                "ownerReferences": owner("v1", "Service", service),
            },
            "addressType": "IPv4",
            "endpoints": [{"addresses": [bridge_address], "nodeName": node, "conditions": {"ready": true}}],
            "ports": Vec::from_iter(ports.iter().map(|(name, port)| json!({"name": name, "port": port}))),
        });
        let Some(stored) = all.iter().find(|slice| name(&***slice) == own) else {
            // Not if another server would delete it again.
            let list = EndpointSlice::url_path(&(), Some(namespace(service)));
            let may_stay = self.servers.contains(server_address) || all.is_empty();
            return (self.is_up(node) && may_stay).then(|| Write::create(list, &object));
        };
        let is_current = stored.ports.iter().map(|it| (it.name.to_string(), it.port)).eq(ports)
            && annotation(&**stored, NODE_ADDRESS) == Some(&address)
            && annotation(&**stored, SERVER_ADDRESS) == Some(&server_address.to_string())
            && server_of(stored) == node
            && stored
                .endpoints
                .iter()
                .flat_map(|it| &it.addresses)
                .map(|it| &**it)
                .eq([&*bridge_address]);
        (!is_current).then(|| Write::patch(&**stored, &(), object))
    }
}
