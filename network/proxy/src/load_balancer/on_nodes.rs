//! Load balancers at the nodes' own addresses, as k3s has them.
//!
//! The control plane only writes the statuses. Each node's proxy then serves the addresses in them, and nothing has
//! to be announced.

use std::collections::{BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use base::order::CollectOrdered;
use base::task::BoxFuture;
use client::Cache;
use client::cache::Config as Selectors;
use client::light::Node;
use http_ports::{Owner, REPLACES};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::allocator::{ON_NODES, RETRY_PAUSE, Reach, allocated, is_on_nodes, publish, watch};
use super::kept;
use crate::Notices;
use crate::ingress::IngressClass;
use crate::ingress::classes::{is_packaged, next_owner};
use crate::notices::{Fault, Reported};
use crate::objects::{self, addresses, by_age, label, namespace, patch_status, port_number};
use crate::views::{EndpointSlice, Service};

/// Once a node has this label, only those on which it is `true` serve.
const ENABLED: &str = "svccontroller.k3s.cattle.io/enablelb";
/// A Service with this label gets only the nodes that have the same.
const POOL: &str = "svccontroller.k3s.cattle.io/lbpool";
const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";
/// SSH, the store and the kubelet; WireGuard and VXLAN.
const OF_HOSTS: [(&str, u16); 8] = [
    ("TCP", 22),
    ("TCP", 2379),
    ("TCP", 2380),
    ("TCP", 10250),
    ("UDP", 51820),
    ("UDP", 51821),
    ("UDP", 8472),
    ("UDP", 4789),
];

/// The user of the ports of `--ingress`, among the [`Reserved`] ones.
pub const INGRESS: &str =
    "the built-in proxy of --ingress and --gateway (k3s's `disable: traefik` turns off the first)";

/// Further TCP ports that the cluster itself uses, each with its user.
pub type Reserved = Vec<(u16, &'static str)>;

/// Serves the Services without a `loadBalancerClass` until `stop`.
pub fn allocate_on_nodes(
    client: kube::Client,
    notices: Notices,
    reserved: Reserved,
    reach: Reach,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(run_allocator(client, notices, reserved, reach, stop))
}

async fn run_allocator(
    client: kube::Client,
    notices: Notices,
    reserved: Reserved,
    reach: Reach,
    stop: CancellationToken,
) {
    // Its caches end with this call, also after a panic.
    let stop = stop.child_token();
    let _caches = stop.clone().drop_guard();
    let wake = Arc::<Notify>::default();
    let services = watch(&client, &wake, &stop);
    let prune =
        |node: &mut Node| (node.status.images, node.metadata.annotations) = (Vec::new(), None);
    let nodes = Cache::start_pruned(
        kube::Api::all(client.clone()),
        Selectors::default(),
        stop.clone(),
        prune,
    );
    let nodes = objects::waking(nodes, &wake);
    let classes: Cache<IngressClass> = objects::watch(&client, Selectors::default(), &wake, &stop);
    let (mut slices, mut reported) = (None::<Cache<EndpointSlice>>, Reported::default());
    stop.run_until_cancelled(async {
        tokio::join!(services.synced(), nodes.synced(), classes.synced())
    })
    .await;
    while !stop.is_cancelled() {
        let mut all = by_age(&services);
        all.retain(|service| service.spec.load_balancer_class.is_none());
        if all.iter().any(|service| service.spec.is_external_traffic_local()) {
            let cache = slices
                .get_or_insert_with(|| objects::watch(&client, Selectors::default(), &wake, &stop));
            stop.run_until_cancelled(cache.synced()).await;
        }
        let slices_of = |service: &Service| {
            slices.iter().flat_map(|all| all.list_namespace(namespace(service))).collect()
        };
        let (owner, listed) = (next_owner(&classes), by_age(&nodes));
        let (assigned, mut faults) = assign(&all, &listed, &slices_of, &reserved, &owner);
        faults.extend(
            all.iter().zip(&assigned).filter_map(|(service, own)| other_writer(service, own)),
        );
        reported.update(&notices, faults);
        let mut is_done = true;
        for (service, addresses) in all.iter().zip(&assigned).take_while(|_| !stop.is_cancelled()) {
            // The kept sockets come first, so that the Service never has them. Their write starts the next pass.
            let sockets = left_to_proxy(service, addresses, &listed, &reserved, &owner);
            is_done &= match kept::patch(service, &sockets) {
                Some(patch) => patch_status(&client, &**service, patch).await,
                None => publish(&client, service, ON_NODES, reach, addresses).await,
            };
        }
        tokio::select! {
            () = stop.cancelled() => {}
            () = wake.notified() => {}
            () = tokio::time::sleep(RETRY_PAUSE), if !is_done => {}
        }
    }
}

/// Takes back the addresses that an earlier start has given, which the proxies would go on serving.
pub fn release_nodes(client: kube::Client, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let caches = stop.child_token().drop_guard();
        let services = watch(&client, &Arc::default(), caches.token());
        let release = async {
            services.synced().await;
            // Once each: another server may still give them.
            for key in services.list().iter().map(|one| client::ObjectKey::of(&**one)) {
                while let Some(service) = services.get(&key).filter(|one| is_on_nodes(one))
                    && !publish(&client, &service, ON_NODES, Reach::Listed, &[]).await
                {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
            }
        };
        stop.run_until_cancelled(release).await;
    })
}

fn replaces_ingress(service: &Service) -> bool {
    namespace(service) == "kube-system" && label(service, REPLACES).is_some()
}

/// The servers' sockets among the `addresses` of Traefik's Service at which the built-in proxy listens.
fn left_to_proxy(
    service: &Service,
    addresses: &[IpAddr],
    nodes: &[Arc<Node>],
    reserved: &[(u16, &str)],
    owner: &Owner,
) -> Vec<SocketAddr> {
    if owner.is_traefik() || !replaces_ingress(service) {
        return Vec::new();
    }
    let is_wanted =
        |port: u16| service.spec.ports.iter().any(|one| port_number(one.port) == Some(port));
    let servers =
        nodes.iter().map(|node| &**node).filter(|node| label(*node, CONTROL_PLANE).is_some());
    let mut own = addresses_of(service, &servers.collect::<Vec<_>>());
    // With both families, the proxy listens at the first.
    let has_ipv4 = own.iter().any(IpAddr::is_ipv4);
    own.retain(|address| address.is_ipv4() == has_ipv4 && addresses.contains(address));
    let ports = reserved.iter().filter(|(port, user)| *user == INGRESS && is_wanted(*port));
    ports
        .flat_map(|(port, _)| own.iter().map(move |address| SocketAddr::new(*address, *port)))
        .collect()
}

/// The warning for an address that another load balancer has written, and that the next write erases.
fn other_writer(service: &Arc<Service>, own: &[IpAddr]) -> Option<Fault<Service>> {
    let is_foreign =
        |address: &IpAddr| !own.contains(address) && !allocated(service).contains(address);
    let marks = service.status.conditions.iter().filter(|one| one.type_ == ON_NODES);
    let written: Vec<IpAddr> =
        addresses(marks.filter_map(|one| one.message.as_deref()).flat_map(|list| list.split(',')));
    let address = service
        .status
        .published()
        .into_iter()
        .find(|address| is_foreign(address) && !written.contains(address))?;
    let message = format!(
        "another load balancer has given this Service {address}, which the built-in one takes back; to use the other, \
         set spec.loadBalancerClass, or restart with k3s's `disable: servicelb` or without --load-balancer-on-nodes"
    );
    Some(Fault { object: service.clone(), reason: "OtherLoadBalancer", message })
}

/// True if the Service has replaced the built-in Ingress at other ports than this one.
fn leaves_free(service: &Service, port: u16) -> bool {
    replaces_ingress(service)
        && !service.status.load_balancer.ingress.is_empty()
        && service.spec.ports.iter().all(|one| port_number(one.port) != Some(port))
}

/// The addresses of each Service. Of two that want a port of a node, the older has it.
fn assign(
    services: &[Arc<Service>],
    nodes: &[Arc<Node>],
    slices_of: &dyn Fn(&Service) -> Vec<Arc<EndpointSlice>>,
    reserved: &[(u16, &str)],
    owner: &Owner,
) -> (Vec<Vec<IpAddr>>, Vec<Fault<Service>>) {
    let is_chosen = nodes.iter().any(|node| label(&**node, ENABLED).is_some());
    let (mut taken, mut faults) = (HashMap::<_, &Arc<Service>>::new(), Vec::new());
    let assigned = services.iter().map(|service| {
        let mut refuse = |message: String| {
            faults.push(Fault { object: service.clone(), reason: "NoAddress", message });
            Vec::new()
        };
        let ports = service.spec.ports.iter();
        let ports = Vec::from_iter(ports.filter_map(|one| {
            Some((one.protocol.as_deref().unwrap_or("TCP"), port_number(one.port)?))
        }));
        // A Traefik that is held back gets an address only for the sake of its other ports, such as 53.
        let has_other_port = ports.iter().any(|port| user_of(*port, reserved) != Some(INGRESS));
        let is_held = matches!(owner, Owner::Held(_)) && !has_other_port;
        // The Service's rules come before the listeners of the built-in Ingress. No tenant may take those.
        let is_yielded = |user: &str, port: u16| {
            let is_free =
                || owner.is_traefik() && services.iter().any(|one| leaves_free(one, port));
            user == INGRESS && (replaces_ingress(service) && !is_held || is_free())
        };
        if let Some((port, user)) = ports.iter().find_map(|port| {
            Some((port.1, user_of(*port, reserved).filter(|user| !is_yielded(user, port.1))?))
        }) {
            let traefik = services.iter().find(|one| {
                replaces_ingress(one)
                    && !one.status.published().is_empty()
                    && !leaves_free(one, port)
            });
            return refuse(match (traefik.filter(|_| user == INGRESS), owner.problem()) {
                (_, Some(problem)) if user == INGRESS && replaces_ingress(service) => problem,
                (None, _) if user == INGRESS && is_packaged(&**service) => {
                    "the built-in proxy keeps the ports until Traefik has a ready pod".to_owned()
                }
                (Some(traefik), _) => taken_by(traefik, port),
                (None, _) => {
                    format!("the nodes' port {port} belongs to {user}; give the Service another")
                }
            });
        }
        let mut own = Vec::from_iter(nodes.iter().map(|node| &**node).filter(|node| {
            let is_in_pool =
                label(&**service, POOL).is_none_or(|pool| label(*node, POOL) == Some(pool));
            node.is_ready() && is_in_pool && (!is_chosen || label(*node, ENABLED) == Some("true"))
        }));
        let keys = |node: &Node| {
            Vec::from_iter(ports.iter().map(|port| (node.metadata.name.clone(), *port)))
        };
        let holder = own
            .iter()
            .flat_map(|node| keys(node))
            .find_map(|key| Some((key.1.1, *taken.get(&key)?)));
        own.retain(|node| keys(node).iter().all(|key| !taken.contains_key(key)));
        match (own.is_empty(), holder) {
            (false, _) => {
                taken.extend(own.iter().flat_map(|node| keys(node)).map(|key| (key, service)))
            }
            (true, Some((port, holder))) => return refuse(taken_by(holder, port)),
            (true, None) => {
                return refuse(format!("no ready node fits the labels {ENABLED} and {POOL}"));
            }
        }
        if service.spec.is_external_traffic_local() {
            let with_pods = nodes_with_endpoints(service, &slices_of(service));
            own.retain(|node| {
                node.metadata.name.as_ref().is_some_and(|name| with_pods.contains(name))
            });
        }
        addresses_of(service, &own)
    });
    (assigned.collect(), faults)
}

fn taken_by(holder: &Service, port: u16) -> String {
    format!(
        "the Service {} has the nodes' port {port}; give this one another",
        client::ObjectKey::of(holder)
    )
}

fn user_of<'a>(port: (&str, u16), reserved: &[(u16, &'a str)]) -> Option<&'a str> {
    let own = reserved.iter().find(|(number, _)| port == ("TCP", *number)).map(|(_, user)| *user);
    own.or(OF_HOSTS.contains(&port).then_some("the hosts themselves"))
}

fn nodes_with_endpoints(service: &Service, slices: &[Arc<EndpointSlice>]) -> BTreeSet<String> {
    let own = slices.iter().filter(|slice| {
        label(&***slice, "kubernetes.io/service-name") == service.metadata.name.as_deref()
    });
    let ready =
        own.flat_map(|slice| &slice.endpoints).filter(|one| one.conditions.ready != Some(false));
    ready.filter_map(|one| one.node_name.as_deref().map(str::to_owned)).collect_set()
}

/// External addresses come first. The internal ones stay, since a NAT delivers its packets there.
fn addresses_of(service: &Service, nodes: &[&Node]) -> Vec<IpAddr> {
    let mut all = Vec::new();
    for kind in ["ExternalIP", "InternalIP"] {
        let own =
            nodes.iter().flat_map(|node| &node.status.addresses).filter(|one| one.type_ == kind);
        for address in addresses::<IpAddr>(own.map(|one| &one.address)) {
            let family = if address.is_ipv4() { "IPv4" } else { "IPv6" };
            if service.spec.ip_families.iter().any(|own| &**own == family)
                && !all.contains(&address)
            {
                all.push(address);
            }
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::objects::of;

    const TRAEFIK: Owner = Owner::Traefik { conflict: None };

    fn node(number: u8, labels: Value, ready: &str) -> Arc<Node> {
        let addresses =
            [("InternalIP", format!("10.0.0.{number}")), ("InternalIP", format!("fd00::{number}"))];
        let addresses = addresses.map(|(kind, address)| json!({"type": kind, "address": address}));
        let status =
            json!({"addresses": addresses, "conditions": [{"type": "Ready", "status": ready}]});
        Arc::new(of(
            json!({"metadata": {"name": format!("n{number}"), "labels": labels}, "status": status}),
        ))
    }

    fn service(name: &str, port: u16, policy: &str, labels: Value) -> Arc<Service> {
        let spec = json!({"ports": [{"port": port}], "ipFamilies": ["IPv4"], "externalTrafficPolicy": policy});
        Arc::new(of(json!({"metadata": {"name": name, "labels": labels}, "spec": spec})))
    }

    fn outcome(services: &[Arc<Service>], nodes: &[Arc<Node>]) -> (Vec<String>, usize) {
        let slice = json!({"metadata": {"labels": {"kubernetes.io/service-name": "local"}}, "endpoints": [{"nodeName": "n2"}]});
        let (all, faults) = assign(
            services,
            nodes,
            &|_| vec![Arc::new(of(slice.clone()))],
            &[(6443, "the API")],
            &TRAEFIK,
        );
        (all.iter().map(|own| format!("{own:?}")).collect(), faults.len())
    }

    #[test]
    fn a_replacement_with_an_address_frees_the_ports_that_it_does_not_use() {
        for (port, addresses, expected) in [(8080, 1, true), (8080, 0, false), (80, 1, false)] {
            let own: Service = of(json!({
                "metadata": {"namespace": "kube-system", "labels": {REPLACES: "true"}},
                "spec": {"ports": [{"port": port}]},
                "status": {"loadBalancer": {"ingress": vec![json!({"ip": "192.0.2.1"}); addresses]}},
            }));
            assert_eq!(leaves_free(&own, 80), expected);
        }
    }

    #[test]
    fn only_a_replacement_in_kube_system_gets_the_ports_of_the_ingress() {
        for (namespace, port, faults) in
            [("kube-system", 80, 0), ("tenant", 80, 1), ("kube-system", 443, 1)]
        {
            let mut own = service("traefik", port, "", json!({REPLACES: "true"}));
            Arc::get_mut(&mut own).expect("not shared").metadata.namespace =
                Some(namespace.to_owned());
            let reserved = [(80, INGRESS), (443, "the API")];
            let found =
                assign(&[own], &[node(1, json!({}), "True")], &|_| Vec::new(), &reserved, &TRAEFIK);
            assert_eq!(found.1.len(), faults, "{namespace} {port}");
        }
    }

    #[test]
    fn traefik_is_named_as_the_holder_and_leaves_only_the_servers_sockets() {
        let traefik: Arc<Service> = Arc::new(of(json!({
            "metadata": {"namespace": "kube-system", "name": "traefik", "labels": {REPLACES: "true"}},
            "spec": {"ports": [{"port": 80}, {"port": 53}], "ipFamilies": ["IPv4"]},
            "status": {"loadBalancer": {"ingress": [{"ip": "10.0.0.1"}]}},
        })));
        let nodes = [node(1, json!({CONTROL_PLANE: "true"}), "True"), node(2, json!({}), "True")];
        let services = [traefik.clone(), service("late", 80, "", json!({}))];
        let reserved = [(80, INGRESS), (443, INGRESS)];
        for (owner, expected) in
            [(TRAEFIK, "[]"), (Owner::Shared(Default::default()), "[10.0.0.1:80]")]
        {
            let (assigned, faults) = assign(&services, &nodes, &|_| Vec::new(), &reserved, &owner);
            assert!(
                faults.len() == 1 && faults[0].message.contains("Service kube-system/traefik has")
            );
            let left = left_to_proxy(&traefik, &assigned[0], &nodes, &reserved, &owner);
            assert_eq!(format!("{left:?}"), expected);
        }
    }

    #[test]
    fn a_traefik_that_is_held_back_keeps_its_other_ports() {
        let owner = Owner::Held(Default::default());
        let nodes = [node(1, json!({CONTROL_PLANE: "true"}), "True")];
        let reserved = [(80, INGRESS), (443, INGRESS)];
        for (second_port, expected) in [(53, "[10.0.0.1] [10.0.0.1:80]"), (443, "[] []")] {
            let services: [Arc<Service>; 1] = [Arc::new(of(json!({
                "metadata": {"namespace": "kube-system", "labels": {REPLACES: "true"}},
                "spec": {"ports": [{"port": 80}, {"port": second_port}], "ipFamilies": ["IPv4"]},
            })))];
            let (assigned, _) = assign(&services, &nodes, &|_| Vec::new(), &reserved, &owner);
            let left = left_to_proxy(&services[0], &assigned[0], &nodes, &reserved, &owner);
            assert_eq!(format!("{:?} {left:?}", assigned[0]), expected);
        }
    }

    #[test]
    fn an_address_that_no_built_in_balancer_has_written_gets_a_warning() {
        for (published, expected) in [("10.0.0.1", false), ("10.0.0.2", false), ("192.0.2.9", true)]
        {
            let status = json!({
                "conditions": [{"type": ON_NODES, "message": "10.0.0.1, 10.0.0.2"}],
                "loadBalancer": {"ingress": [{"ip": published}]},
            });
            let service = Arc::new(of(json!({"metadata": {}, "spec": {}, "status": status})));
            assert_eq!(other_writer(&service, &[[10, 0, 0, 1].into()]).is_some(), expected);
        }
    }

    #[test]
    fn ready_nodes_serve_the_ports_that_are_free() {
        let nodes =
            [node(1, json!({}), "True"), node(2, json!({}), "True"), node(3, json!({}), "Unknown")];
        let services = [
            ("web", 80, ""),
            ("late", 80, ""),
            ("ssh", 22, ""),
            ("api", 6443, ""),
            ("local", 81, "Local"),
        ];
        let (all, faults) = outcome(
            &services.map(|(name, port, policy)| service(name, port, policy, json!({}))),
            &nodes,
        );
        assert_eq!(all, ["[10.0.0.1, 10.0.0.2]", "[]", "[]", "[]", "[10.0.0.2]"]);
        assert_eq!(faults, 3);
    }

    #[test]
    fn labels_choose_the_nodes_and_pools_share_a_port() {
        let pool = |name| json!({ENABLED: "true", POOL: name});
        let nodes =
            [node(1, pool("a"), "True"), node(2, pool("b"), "True"), node(3, json!({}), "True")];
        let services = [
            service("a", 80, "", pool("a")),
            service("b", 80, "", pool("b")),
            service("c", 81, "", json!({})),
        ];
        assert_eq!(
            outcome(&services, &nodes).0,
            ["[10.0.0.1]", "[10.0.0.2]", "[10.0.0.1, 10.0.0.2]"]
        );
    }
}
