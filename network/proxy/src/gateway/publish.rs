//! The addresses of Gateways: their Services, the endpoints of those, and the statuses that name them.
//!
//! Each server writes an EndpointSlice with its own sockets. The first of those by name writes the Gateway's
//! Service and status, because servers may differ in their ports and would undo each other's writes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use client::ObjectKey;
use kube::api::ListParams;
use kube::{Api, Resource};
use serde_json::{Value, json};

use super::GROUP;
use super::build::is_ours;
use super::caches::{Kind, Objects};
use super::conditions::{Condition, Flaw, flaw, settle};
use super::front::{Front, SERVICE_ENDING, service_key};
use super::placement::Placement;
use super::views::{Address, Gateway, GatewayStatus};
use crate::edge::Config;
use crate::edge::visit::Door;
use crate::edge::writes::Write;
use crate::model::digest;
use crate::objects::{addresses, label, name, namespace};
use crate::sources::{SERVICE_NAME, Sources};
use crate::views::{EndpointSlice, Service};

const MANAGED_BY: (&str, &str) = ("endpointslice.kubernetes.io/managed-by", "gateway.coracle.io");
/// Annotation of a slice with its server's address among the endpoints of the API.
const SERVER_ADDRESS: &str = "coracle.io/server-address";
/// Annotation of a slice with the address of its node's own ports. Empty if those do not serve the Gateway.
const NODE_ADDRESS: &str = "coracle.io/node-address";
/// Annotation of a Service with the labels, annotations and address that it has from its Gateway, so that those
/// of others stay.
const INHERITED: &str = "coracle.io/from-gateway";

/// The API's limit.
const MAX_ADDRESSES: usize = 16;

pub struct Publisher<'a> {
    pub config: &'a Config,
    pub objects: &'a Objects,
    pub sources: &'a Sources,
    /// The endpoints of the API, which a server leaves within seconds of its loss.
    pub servers: &'a [IpAddr],
    /// The number of this server's socket.
    pub port_of: &'a dyn Fn(&Door) -> Option<u16>,
}

fn annotation<'a>(object: &'a impl Resource, key: &str) -> Option<&'a str> {
    object.meta().annotations.as_ref()?.get(key).map(String::as_str)
}

/// True for the Service of a Gateway, also if somebody has removed its owner.
pub fn leads_to_gateway(sources: &Sources, service: &Service) -> bool {
    let mut owners = service.metadata.owner_references.iter().flatten();
    name(service).ends_with(SERVICE_ENDING)
        && (owners.any(|it| it.kind == Kind::Gateway.name())
            || sources.slices_of(&ObjectKey::of(service)).iter().any(|slice| is_our_slice(slice)))
}

fn is_our_slice(slice: &EndpointSlice) -> bool {
    label(slice, MANAGED_BY.0) == Some(MANAGED_BY.1)
}

/// For a server that serves no Gateways: removes the endpoints that it had when it did.
pub async fn withdraw(client: kube::Client, node: String) -> kube::Result<()> {
    let ours = ListParams::default().labels(&format!("{}={}", MANAGED_BY.0, MANAGED_BY.1));
    for slice in Api::<EndpointSlice>::all(client.clone()).list(&ours).await? {
        if server_of(&slice) == node {
            let api = Api::<EndpointSlice>::namespaced(client.clone(), namespace(&slice));
            api.delete(name(&slice), &Default::default()).await?;
        }
    }
    Ok(())
}

fn belongs_to(service: &Service, gateway: &Gateway) -> bool {
    let mut owners = service.metadata.owner_references.iter().flatten();
    owners.any(|it| Some(&it.uid) == gateway.metadata.uid.as_ref())
}

fn server_of(slice: &EndpointSlice) -> &str {
    slice.endpoints.first().and_then(|it| it.node_name.as_deref()).unwrap_or_default()
}

fn owner(api_version: &str, kind: &str, object: &impl Resource) -> Value {
    let uid = &object.meta().uid;
    json!([{"apiVersion": api_version, "kind": kind, "name": name(object), "uid": uid, "controller": true}])
}

impl Publisher<'_> {
    pub fn writes(&self, fronts: &[Front]) -> Vec<Write> {
        let mut writes = Vec::from_iter(fronts.iter().flat_map(|front| self.writes_for(front)));
        // Gateways that were ours, as their Service shows.
        for gateway in &self.objects.gateways {
            let service = self.sources.services.get(&service_key(gateway));
            let Some(service) = service.filter(|it| belongs_to(it, gateway)) else { continue };
            match self.objects.class_of(gateway) {
                Some(class) => writes.extend((!is_ours(class)).then(|| Write::delete(&*service))),
                None => writes.extend(self.status_without_class(gateway)),
            }
        }
        writes
    }

    fn writes_for(&self, front: &Front) -> Vec<Write> {
        let (found, node) = (self.sources.services.get(&front.service_key()), &*self.config.node);
        let service = found.as_deref().filter(|it| belongs_to(it, &front.gateway));
        let mut slices =
            service.map(|_| self.sources.slices_of(&front.service_key())).unwrap_or_default();
        slices.retain(|slice| is_our_slice(slice));
        let is_gone = |it: &mut Arc<EndpointSlice>| server_of(it) != node && self.is_gone(it);
        let mut writes =
            Vec::from_iter(slices.extract_if(.., is_gone).map(|it| Write::delete(&*it)));
        let first = slices.iter().map(|slice| server_of(slice)).min();
        let is_first = first.map_or_else(|| self.is_first_server(), |first| first == node);
        if front.gateway.metadata.deletion_timestamp.is_none()
            && found.is_some() == service.is_some()
        {
            writes.extend(self.service(front, service).filter(|_| is_first));
            writes.extend(service.and_then(|service| self.slice(front, service, &slices)));
        }
        writes.extend(
            is_first.then(|| self.status(front, (service, found.is_some()), &slices)).flatten(),
        );
        writes
    }

    /// Its Service stays, with its addresses, for when the class is back.
    fn status_without_class(&self, gateway: &Gateway) -> Option<Write> {
        let lack = flaw(
            "Pending",
            format!("there is no GatewayClass {}", gateway.spec.gateway_class_name),
        );
        let wanted = ["Accepted", "Programmed"].map(|name| Condition::unless(name, Some(&lack)));
        let conditions = settle(wanted, &gateway.status.conditions, gateway.metadata.generation);
        self.status_write(gateway, &GatewayStatus { conditions, ..GatewayStatus::default() })
    }

    fn status_write(&self, gateway: &Gateway, status: &GatewayStatus) -> Option<Write> {
        let resource = &self.objects.resources[&Kind::Gateway];
        (*status != gateway.status)
            .then(|| Write::status(gateway, resource, json!({"status": status})))
    }

    /// Only a server that is among the API's endpoints itself judges another by those.
    fn is_gone(&self, slice: &EndpointSlice) -> bool {
        let address = annotation(slice, SERVER_ADDRESS).and_then(|text| text.parse().ok());
        let has_left = address.is_some_and(|it| !self.servers.contains(&it));
        !self.is_up(server_of(slice))
            || has_left && self.servers.contains(&self.config.server_address)
    }

    fn is_up(&self, node: &str) -> bool {
        self.objects.nodes.find("", node).is_some_and(|node| node.is_ready())
    }

    /// True unless another Gateway shows that a server before this one serves Gateways.
    fn is_first_server(&self) -> bool {
        let slices =
            self.objects.gateways.iter().flat_map(|it| self.sources.slices_of(&service_key(it)));
        let mut ours = slices.filter(|slice| is_our_slice(slice));
        ours.all(|slice| server_of(&slice) >= self.config.node.as_str() || self.is_gone(&slice))
    }

    /// Its type is only chosen at its creation, and is then the user's.
    fn service(&self, front: &Front, stored: Option<&Service>) -> Option<Write> {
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
            "spec": BTreeMap::from_iter(wish.map(|wish| ("loadBalancerIP", wish))),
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

    fn slice(&self, front: &Front, service: &Service, all: &[Arc<EndpointSlice>]) -> Option<Write> {
        let Config { node, address, server_address, bridge_address, .. } = self.config;
        let uid: Arc<str> = front.gateway.metadata.uid.as_deref()?.into();
        let socket = |port: &u16| {
            Some((port_name(*port), i32::from((self.port_of)(&Door::Own(uid.clone(), *port))?)))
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

    /// The flag beside the Service tells whether one with its name exists.
    fn status(
        &self,
        front: &Front,
        service: (Option<&Service>, bool),
        slices: &[Arc<EndpointSlice>],
    ) -> Option<Write> {
        let gateway = &*front.gateway;
        let mut nodes = BTreeSet::from_iter(addresses(
            slices.iter().filter_map(|it| annotation(&**it, NODE_ADDRESS)),
        ));
        nodes.extend(front.placement.is_on_node().then_some(self.config.address));
        if slices.is_empty() && front.placement.is_on_node() {
            // Each server may take itself for the first, and must not remove the others.
            let stored = addresses(gateway.status.addresses.iter().map(|it| &it.value));
            nodes
                .extend(stored.into_iter().filter(|it| self.objects.is_of_server(self.config, it)));
        }
        let mut all = reached_at(front, service.0.filter(|_| !slices.is_empty()), nodes);
        let unusable = front.wishes.iter().find(|wish| !all.contains(wish)).map(|wish| {
            flaw(
                "AddressNotUsable",
                format!(
                    "{wish} is neither a server's address nor a free one of --load-balancer-pool"
                ),
            )
        });
        all.retain(|address| front.wishes.is_empty() || front.wishes.contains(address));
        let unassigned = all.is_empty().then(|| no_address(front, service));
        let obstacle = front.obstacle.clone().or(unusable).or(unassigned);
        let programmed = Condition::unless("Programmed", obstacle.as_ref())
            .noting(remark(front, service.0).as_deref());
        let wanted = front.conditions.iter().cloned().chain([programmed]);
        let address =
            |ip: &IpAddr| Address { type_: Some("IPAddress".into()), value: ip.to_string().into() };
        let status = GatewayStatus {
            conditions: settle(wanted, &gateway.status.conditions, gateway.metadata.generation),
            listeners: front.listeners.clone(),
            addresses: all.iter().map(address).take(MAX_ADDRESSES).collect(),
            // Definitions without ListenerSets drop the field.
            attached_listener_sets: self
                .objects
                .resources
                .contains_key(&Kind::Set)
                .then_some(front.sets),
        };
        self.status_write(gateway, &status)
    }
}

fn port_name(number: u16) -> String {
    format!("tcp-{number}")
}

/// The load balancer's addresses. Without one, or if it asks for some: those of the nodes, unless a listener has lost
/// its port there; and the cluster IP, unless the nodes have all ports.
fn reached_at(front: &Front, service: Option<&Service>, nodes: BTreeSet<IpAddr>) -> Vec<IpAddr> {
    let placement = &front.placement;
    let service = service.filter(|_| !placement.ports.is_empty());
    let mut all = service.map(|it| it.status.published()).unwrap_or_default();
    if !all.is_empty() && front.wishes.is_empty() {
        return all;
    }
    all.extend(nodes);
    if all.is_empty() || placement.on_node.len() < placement.ports.len() {
        all.extend(addresses::<IpAddr>(
            service.into_iter().flat_map(|it| it.spec.cluster_ips.first()),
        ));
    }
    all
}

fn no_address(front: &Front, (service, exists): (Option<&Service>, bool)) -> Flaw {
    let key = front.service_key();
    let message = match service {
        None if exists => format!("Service {key} is another's; remove it, or rename the Gateway"),
        _ => format!("Service {key} is not ready; if that lasts, see `coracle logs ingress`"),
    };
    flaw("AddressNotAssigned", message)
}

/// Tells of each port that is not at the same number on the nodes.
fn remark(front: &Front, service: Option<&Service>) -> Option<String> {
    let Placement { ports, on_node, lost, .. } = &front.placement;
    let of_port = |port: &u16| match on_node.get(port) {
        _ if lost.contains(port) => Some(format!(
            "on the nodes, port {port} is taken: by an older listener with some of these hosts, or by another protocol"
        )),
        Some(bound) if bound == port => None,
        Some(bound) => Some(format!("port {port} is port {bound} of the nodes")),
        None if front.wishes.is_empty() => Some(format!(
            "port {port} is only at Service {}, without --gateway-port {port}",
            front.service_key().name
        )),
        None => None,
    };
    let is_pending = service
        .is_some_and(|it| &*it.spec.type_ == "LoadBalancer" && it.status.published().is_empty());
    let pending = is_pending.then(|| {
        format!("Service {} waits for an address; see its events", front.service_key().name)
    });
    let all = Vec::from_iter(pending.into_iter().chain(ports.iter().filter_map(of_port)));
    (!all.is_empty()).then(|| all.join("; "))
}
