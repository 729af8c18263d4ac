//! The way of one request through the table that a node would make of the present objects.

use std::net::{IpAddr, Ipv4Addr};

use base::task::BoxFuture;
use client::ObjectKey;
use client::light::Pod;
use http::header::HOST;
use http::request::Parts;
use http_server::Client;
use kube::Api;
use kube::api::ListParams;
use proxy_http::asked::Asked;
use proxy_http::host::wildcard;
use proxy_http::refusal::Refusal;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::backend::Backend;
use super::build::{Builder, Built};
use super::config::{Config, HTTP, HTTPS};
use super::inputs::{Inputs, Objects};
use super::table::{Found, Greeter};
use super::visit::{Door, Visit};
use crate::gateway::explain as of_gateways;
use crate::gateway::ports::{Family, Mode};
use crate::ingress::classes::{is_displaced, is_of_traefik};
use crate::ingress::{self, Ingress};
use crate::load_balancer::SUBSTITUTE_OFFSETS;
use crate::notices::DIFFERENT_DEFAULTS;

/// The text of a line may come from objects.
#[derive(Serialize)]
pub struct Explanation {
    /// The way of the request, and then those that it would take at the addresses of other Gateways.
    pub ways: Vec<Way>,
    /// The faults of the objects that name its host.
    pub faults: Vec<String>,
}

#[derive(Serialize)]
pub struct Way {
    /// From the entrance to the backends.
    pub steps: Vec<String>,
    /// False if the client gets an error.
    pub works: bool,
}

impl Way {
    pub(crate) fn failed(mut steps: Vec<String>, last: impl Into<String>) -> Self {
        steps.push(last.into());
        Self { steps, works: false }
    }

    pub(crate) fn refused(steps: Vec<String>, (code, text): Refusal) -> Self {
        Self::failed(steps, format!("{}: {}", code.as_u16(), text.trim_end()))
    }
}

/// The request, as each step of the search needs it.
pub(crate) struct Inquiry<'a> {
    pub asked: &'a Asked,
    pub head: &'a Parts,
    /// Those of the URL, which may have a name in place of an address.
    pub address: Option<IpAddr>,
    pub port: u16,
    pub config: &'a Config,
    pub built: &'a Built,
    pub objects: &'a Objects,
}

/// `request` has a whole URL. That names the server, and a `Host` header the site, also for TLS. It waits until the
/// user may list all that the controller reads.
pub fn explain(
    client: &kube::Client,
    request: http::Request<()>,
) -> BoxFuture<'_, kube::Result<Explanation>> {
    Box::pin(trace_request(client, request))
}

async fn trace_request(
    client: &kube::Client,
    mut request: http::Request<()>,
) -> kube::Result<Explanation> {
    let url = request.uri().clone();
    let (scheme, usual) =
        if url.scheme_str() == Some("https") { ("https", HTTPS) } else { ("http", HTTP) };
    let port = url.port_u16().unwrap_or(usual);
    let address = url.host().and_then(|host| host.trim_matches(['[', ']']).parse().ok());
    if let Some(target) = url.path_and_query().filter(|_| request.headers().contains_key(HOST)) {
        *request.uri_mut() = target.clone().into();
    }
    let asked = match Asked::of(&request, scheme) {
        Ok(asked) => asked,
        Err(refusal) => {
            return Ok(Explanation { ways: vec![Way::refused(vec![], refusal)], faults: vec![] });
        }
    };
    let (config, stop) = (config_of_node(client, address, port).await?, CancellationToken::new());
    let _caches = stop.clone().drop_guard();
    let mut inputs = Inputs::start(
        client,
        &Config { has_ingresses: true, has_gateways: true, ..config.clone() },
        &stop,
    );
    let mut objects = inputs.read().await;
    let mut faults = Vec::from_iter(of_gateways::obstacle(&config, &objects, &asked));
    objects.gateways.take_if(|_| !config.has_gateways);
    let built = Builder::default().build(&config, &objects);
    let head = &request.into_parts().0;
    let inquiry = Inquiry {
        asked: &asked,
        head,
        address,
        port,
        config: &config,
        built: &built,
        objects: &objects,
    };
    let door = door(&inquiry);
    let first = match &door {
        _ if is_for_traefik(&inquiry, door.as_ref()) => through_traefik(&inquiry, &inputs),
        Some(door) => way(&inquiry, door),
        None => closed(&inquiry),
    };
    faults.extend(objects.owner.problem());
    faults.extend(of_gateways::faults(&inquiry, door.as_ref(), first.works));
    let unserved = inputs.unserved_ingresses(&objects.owner, config.has_ingresses);
    let of_ingresses = built.faults.iter().filter(|fault| fault.reason != DIFFERENT_DEFAULTS);
    let of_ingresses = of_ingresses.map(|fault| (&fault.object, &fault.message));
    let of_ingresses = of_ingresses.chain(unserved.iter().map(|(ingress, why)| (ingress, why)));
    let of_ingresses = of_ingresses.filter(|(ingress, _)| names(ingress, &asked.host.name));
    faults.extend(of_ingresses.map(|(it, why)| format!("Ingress {}: {why}", ObjectKey::of(&**it))));
    let mut others = of_gateways::other_ways(&inquiry, door.as_ref());
    others.retain(|way| way.steps != first.steps);
    Ok(Explanation { ways: [first].into_iter().chain(others).collect(), faults })
}

/// The settings of the node with this address, or else of one with the port. They serve nothing if no node does.
async fn config_of_node(
    client: &kube::Client,
    address: Option<IpAddr>,
    port: u16,
) -> kube::Result<Config> {
    let (pods, ours) = (
        Api::<Pod>::namespaced(client.clone(), client::built_in::NAMESPACE),
        ListParams::default(),
    );
    let pods = pods.list(&ours.labels("k8s-app=coracle-ingress")).await?;
    let lacks_port = |it: &Config| it.ports.iter().all(|own| own.bound != port);
    let found = pods
        .iter()
        .filter_map(Config::from_pod)
        .min_by_key(|it| (!address.is_some_and(|own| it.has(own)), lacks_port(it)));
    Ok(found.unwrap_or(Config {
        has_ingresses: false,
        has_gateways: false,
        node: String::new(),
        address: Ipv4Addr::UNSPECIFIED.into(),
        server_address: Ipv4Addr::UNSPECIFIED.into(),
        bridge_address: Ipv4Addr::UNSPECIFIED,
        ports: Vec::new(),
        has_pool: false,
        is_standby: false,
        status_addresses: Vec::new(),
        gateway_classes: Vec::new(),
        intake: Default::default(),
        own_flags: Vec::new(),
        has_balancer_on_nodes: false,
    }))
}

fn door(inquiry: &Inquiry<'_>) -> Option<Door> {
    let Inquiry { config, address, port, .. } = inquiry;
    let of_node = || {
        // Without root, the machine reaches a standby at substitutes of its ports.
        let is_relayed = config.is_standby && address.is_some_and(|it| it.is_loopback());
        let is_substitute = |own: u16| SUBSTITUTE_OFFSETS.contains(&port.saturating_sub(own));
        let found = config
            .ports
            .iter()
            .find(|own| own.bound == *port || is_relayed && is_substitute(own.bound));
        found.filter(|_| address.is_none_or(|it| config.has(it))).map(|it| Door::Node(it.usual))
    };
    of_gateways::door_at_address(inquiry)
        .or_else(of_node)
        .or_else(|| of_gateways::door_behind_name(inquiry))
}

fn is_for_traefik(
    Inquiry { asked, port, built, objects, .. }: &Inquiry<'_>,
    door: Option<&Door>,
) -> bool {
    if objects.owner.is_traefik() {
        door.map_or([HTTP, HTTPS].contains(port), Door::is_for_ingresses)
    } else {
        door.is_some_and(|door| built.table.traefik_for(door, &asked.host.name).is_some())
    }
}

/// Traefik's own routes are not traced, so the way fails only for a reason that is known here.
fn through_traefik(Inquiry { asked, objects, .. }: &Inquiry<'_>, inputs: &Inputs) -> Way {
    let owner = &objects.owner;
    let mut steps = vec![format!("the ports 80 and 443 belong to {owner}")];
    let mut named = inputs.foreign_ingresses(owner);
    named.retain(|ingress| names(ingress, &asked.host.name));
    let served = named.iter().filter(|ingress| is_of_traefik(ingress, &inputs.classes));
    steps.extend(served.map(|ingress| {
        format!("Ingress {} has this host, and Traefik serves it", ObjectKey::of(&**ingress))
    }));
    let works = steps.len() > 1
        || !named.iter().any(|ingress| is_displaced(ingress, &inputs.classes, owner));
    steps.push(
        "Traefik's rules are not traced; see `kubectl -n kube-system logs deployment/traefik`"
            .to_owned(),
    );
    Way { steps, works }
}

fn closed(Inquiry { config, address, port, objects, .. }: &Inquiry<'_>) -> Way {
    let balancer = objects.sources.services.list().into_iter().find(|service| {
        let published = service.status.published();
        service.spec.ports.iter().any(|own| own.port == i32::from(*port))
            && !crate::gateway::service::leads_to_gateway(&objects.sources, service)
            && address.map_or(!published.is_empty(), |address| published.contains(&address))
    });
    if let Some(service) = balancer {
        let key = ObjectKey::of(&*service);
        return Way::failed(
            Vec::new(),
            format!("the Service {key} has port {port}, and its pods' rules are not traced"),
        );
    }
    let open = Vec::from_iter(config.ports.iter().map(|port| port.bound.to_string())).join(", ");
    let cause = match address.filter(|it| !config.has(*it)) {
        _ if open.is_empty() => {
            "no node serves Ingresses or Gateways; add --ingress or --gateway to the cluster's flags (`coracle cluster set -- --ingress`)"
                .to_owned()
        }
        Some(address) => format!(
            "neither a Gateway nor a node that serves any is known by {address}; if it leads to such a node, write localhost"
        ),
        None => format!("the node has the ports {open} for Ingresses and Gateways, and not {port}"),
    };
    Way::failed(Vec::new(), cause)
}

/// Takes the steps of a connection and of its request.
fn way(inquiry: &Inquiry<'_>, door: &Door) -> Way {
    let (Inquiry { asked, head, port, .. }, table) = (inquiry, &inquiry.built.table);
    let (host, has_tls) = (&*asked.host.name, asked.scheme == "https");
    let greeter = match (table.family(door), has_tls) {
        (None, _) => return Way::failed(vec![], format!("no listener has port {port} there")),
        (Some(Family::Http), true) => {
            return Way::failed(vec![], format!("port {port} is for http://"));
        }
        (Some(Family::Tls), false) => {
            return Way::failed(vec![], format!("port {port} is for https://"));
        }
        (Some(Family::Http), false) => None,
        (Some(Family::Tls | Family::Tcp), _) => match table.greeter(door, host) {
            None => {
                return Way::failed(
                    vec![],
                    "no listener has this host, so the connection is closed",
                );
            }
            greeter => greeter,
        },
    };
    if let Some(Greeter::Passthrough(rule)) = greeter {
        return ingress::explain::passthrough(rule);
    }
    if let Some(Greeter::Gateway(listener)) = greeter
        && !matches!(listener.mode, Mode::Https(..))
    {
        return of_gateways::way(inquiry, door, listener);
    }
    let client = Client {
        address: None,
        announced: None,
        certificates: None,
        server_name: has_tls.then(|| host.into()),
    };
    // A listener that has not made the handshake has no part in the answer.
    let listener = table.ports.get(door).and_then(|port| port.listener(host));
    let listener = listener.filter(|it| {
        !matches!(greeter, Some(Greeter::Ingresses(_))) || matches!(it.mode, Mode::Https(_, None))
    });
    let is_claimed = table
        .ingresses
        .as_ref()
        .is_some_and(|all| door.is_for_ingresses() && all.routes.claims(host, &asked.path));
    match (table.find(&Visit::new(door.clone(), client), asked, head), listener) {
        (Ok(Found::Ingress(rule)), _) => ingress::explain::way(&rule, asked),
        (Ok(Found::Root(url)), _) => {
            Way { steps: vec![format!("an Ingress's app-root redirects to {url}")], works: true }
        }
        (Ok(Found::Traefik(backend)), _) => {
            let (line, works) = backend.describe();
            Way { steps: vec![line], works }
        }
        (Ok(Found::Gateway(hit)), _) => of_gateways::way(inquiry, door, &hit.listener),
        (Err(_), Some(listener)) if !is_claimed => of_gateways::way(inquiry, door, listener),
        (Err(refusal), _) => Way::refused(vec![], refusal),
    }
}

fn names(ingress: &Ingress, host: &str) -> bool {
    let is_for_host =
        |own: &String| own.is_empty() || own == host || Some(own) == wildcard(host).as_ref();
    ingress.spec.default_backend.is_some()
        || ingress.spec.rules.iter().any(|rule| is_for_host(&rule.host))
}

impl Backend {
    /// A line about it, and whether it can answer.
    pub(crate) fn describe(&self) -> (String, bool) {
        match (&self.external, self.endpoints().len()) {
            (Some(_), _) => (format!("{}, outside the cluster", self.name), true),
            (None, _) if self.name.is_empty() => {
                ("503: the backend is not valid".to_owned(), false)
            }
            (None, 0) => (
                format!(
                    "503: {} has no ready endpoints; check its selector and its pods",
                    self.name
                ),
                false,
            ),
            (None, count) => (
                format!("{}, {count} endpoint{}", self.name, if count == 1 { "" } else { "s" }),
                true,
            ),
        }
    }
}
