//! The URLs of routes and Services. Objects give the candidates, and `follow::reach` tries them from this machine.

use std::net::{IpAddr, SocketAddr};

use diagnosis::fields::{elements, namespace, text};
use diagnosis::published::web_scheme;
use diagnosis::{Kind, Reference};
use serde::Serialize;
use serde_json::Value;

use super::{id, nodes};
use crate::shared::Facts;

/// Of one object, and of one application.
pub const MAX_URLS: usize = 20;
const MAX_ADDRESSES: usize = 4;

/// The ways in which a listener may be reached.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Endpoint {
    /// The name that requests must have.
    pub host: Option<String>,
    /// From the status of objects.
    pub addresses: Vec<String>,
    /// True if the host of the API may have the port too, as the machine of isolated nodes has.
    pub is_on_servers: bool,
    /// The most likely first, and at least one.
    pub ports: Vec<u16>,
}

#[derive(Clone, Copy, Debug)]
pub enum Verdict {
    Opens(SocketAddr),
    /// The listener is there, but the name does not lead to it.
    LacksName(SocketAddr),
    /// The name leads out of the cluster, perhaps to a proxy in front of it.
    Elsewhere(IpAddr),
    Closed,
}

pub struct Location {
    pub endpoint: Endpoint,
    is_tls: bool,
    path: String,
}

#[derive(PartialEq, Serialize)]
pub struct Url {
    url: String,
    opens: Option<bool>,
    note: String,
}

impl Location {
    pub fn url(&self, verdict: Option<&Verdict>) -> Url {
        let Endpoint { host, addresses, ports, .. } = &self.endpoint;
        let name = host.as_ref().or(addresses.first()).map_or("localhost", String::as_str);
        let (url, opens, note) = match verdict {
            None => (self.at(name, ports[0]), None, String::new()),
            Some(Verdict::Opens(socket)) => {
                let host = host.clone().unwrap_or_else(|| socket.ip().to_string());
                (self.at(&host, socket.port()), Some(true), String::new())
            }
            Some(Verdict::LacksName(socket)) => {
                let note = if name.ends_with("localhost") {
                    format!(
                        "This name means your own machine. Forward its port {} to {socket}, as `ssh -L` does.",
                        socket.port()
                    )
                } else {
                    format!(
                        "The name does not lead to the cluster. Add `{} {name}` to /etc/hosts.",
                        socket.ip()
                    )
                };
                (self.at(name, socket.port()), Some(false), note)
            }
            Some(Verdict::Elsewhere(address)) => {
                let note = format!(
                    "The name leads to {address}, which the cluster does not list as its own."
                );
                (self.at(name, ports[0]), None, note)
            }
            Some(Verdict::Closed) => {
                let note = "This machine cannot connect to it. `kubectl port-forward` reaches the Service through the API.";
                (self.at(name, ports[0]), Some(false), note.to_owned())
            }
        };
        Url { url, opens, note }
    }

    fn at(&self, host: &str, port: u16) -> String {
        let (scheme, usual) = if self.is_tls { ("https", ":443") } else { ("http", ":80") };
        let authority = http_client::authority(host, port);
        format!("{scheme}://{}{}", authority.strip_suffix(usual).unwrap_or(&authority), self.path)
    }
}

pub fn locations(facts: &Facts, item: &Reference) -> Vec<Location> {
    let mut all = match (item.kind, facts.state.find(item)) {
        (Kind::Ingress, Some(ingress)) => of_ingress(facts, ingress),
        (Kind::HttpRoute, Some(route)) => of_route(facts, route),
        (Kind::Service, Some(service)) => of_service(facts, service),
        _ => Vec::new(),
    };
    // A wildcard is no URL.
    all.retain(|location| location.endpoint.host.as_deref().is_none_or(id::is_name));
    all.truncate(MAX_URLS);
    all
}

fn of_ingress(facts: &Facts, ingress: &Value) -> Vec<Location> {
    let spec = &ingress["spec"];
    let class = facts.state.get(Kind::IngressClass, "", text(spec, "/ingressClassName"));
    let owner = diagnosis::owner_of_ports(&facts.state);
    let has_our_class =
        class.is_none_or(|class| class["spec"]["controller"] == "coracle.io/ingress");
    let is_built_in = has_our_class && !owner.is_traefik()
        || owner.takes(namespace(ingress), text(ingress, "/metadata/name"));
    let location = |host: Option<&str>, path: &str| {
        let mut secured = elements(&spec["tls"])
            .iter()
            .flat_map(|tls| elements(&tls["hosts"]))
            .filter_map(Value::as_str);
        let is_tls = host.is_some_and(|host| secured.any(|pattern| covers(pattern, host)));
        let usual = if is_tls { 443 } else { 80 };
        let mut ports = proxy_ports(facts, usual);
        if !is_built_in {
            ports.insert(0, usual);
            // As in kind's guide, where the controller has the node's ports.
            if let Some(published) = facts.published.iter().find(|it| it.node_port == usual) {
                ports.insert(0, published.socket.port());
            }
        }
        let addresses = addresses(&ingress["status"]["loadBalancer"]["ingress"]);
        let endpoint =
            Endpoint { host: host.map(str::to_owned), addresses, is_on_servers: true, ports };
        Location { endpoint, is_tls, path: literal(path) }
    };
    let mut all = Vec::new();
    for rule in elements(&spec["rules"]).iter().take(MAX_URLS) {
        let host = rule["host"].as_str().filter(|host| !host.is_empty());
        all.extend(
            elements(&rule["http"]["paths"])
                .iter()
                .take(MAX_URLS)
                .map(|path| location(host, text(path, "/path"))),
        );
    }
    if all.is_empty() {
        all.push(location(spec["rules"][0]["host"].as_str(), "/"));
    }
    all
}

fn of_route(facts: &Facts, route: &Value) -> Vec<Location> {
    // For a user who may not read the Gateway.
    let assumed = serde_json::json!({"spec": {"listeners": [{"protocol": "HTTP", "port": 80}]}});
    let path = literal(text(route, "/spec/rules/0/matches/0/path/value"));
    let mut all = Vec::new();
    for parent in elements(&route["spec"]["parentRefs"]) {
        let Some(kind) = Kind::from_name(parent["kind"].as_str().unwrap_or("Gateway")) else {
            continue;
        };
        let named = Reference::new(
            kind,
            parent["namespace"].as_str().unwrap_or(namespace(route)),
            text(parent, "/name"),
        );
        if facts.state.lacks(&named) || all.len() >= MAX_URLS {
            continue;
        }
        let gateway = facts.state.find(&named).unwrap_or(&assumed);
        for listener in elements(&gateway["spec"]["listeners"])
            .iter()
            .filter(|listener| attaches(parent, listener))
        {
            let Some(port) = port(&listener["port"]) else { continue };
            for host in hostnames(route, listener) {
                let addresses = addresses(&gateway["status"]["addresses"]);
                let endpoint = Endpoint {
                    host,
                    addresses,
                    is_on_servers: true,
                    ports: proxy_ports(facts, port),
                };
                all.push(Location {
                    endpoint,
                    is_tls: listener["protocol"] == "HTTPS",
                    path: path.clone(),
                });
            }
        }
    }
    all
}

fn attaches(parent: &Value, listener: &Value) -> bool {
    let agree = |wanted: &Value, own: &Value| wanted.is_null() || own.is_null() || wanted == own;
    text(listener, "/protocol").starts_with("HTTP")
        && agree(&parent["sectionName"], &listener["name"])
        && agree(&parent["port"], &listener["port"])
}

/// The names that both accept. `None` stands for any.
fn hostnames(route: &Value, listener: &Value) -> Vec<Option<String>> {
    let own = listener["hostname"].as_str();
    let wanted = elements(&route["spec"]["hostnames"]);
    if wanted.is_empty() {
        return vec![own.map(str::to_owned)];
    }
    let common = wanted.iter().filter_map(Value::as_str).filter_map(|host| match own {
        Some(own) if !covers(own, host) => covers(host, own).then_some(own),
        _ => Some(host),
    });
    common.map(|host| Some(host.to_owned())).collect()
}

fn of_service(facts: &Facts, service: &Value) -> Vec<Location> {
    let balancers = addresses(&service["status"]["loadBalancer"]["ingress"]);
    let locations = elements(&service["spec"]["ports"]).iter().filter_map(|entry| {
        let number = port(&entry["port"]).filter(|_| entry["protocol"] == "TCP")?;
        // A database would log each try as a failed login.
        let scheme = web_scheme(entry)?;
        let published = facts.published.iter().find(|it| it.leads_to(&facts.state, service, entry));
        let endpoint = if let Some(socket) = published.map(|it| it.socket) {
            Endpoint {
                host: None,
                addresses: vec![socket.ip().to_string()],
                is_on_servers: false,
                ports: vec![socket.port()],
            }
        } else if balancers.is_empty() {
            let ports = vec![port(&entry["nodePort"])?];
            let addresses = facts
                .state
                .all(Kind::Node)
                .flat_map(nodes::addresses)
                .take(MAX_ADDRESSES)
                .collect();
            Endpoint { host: None, addresses, is_on_servers: true, ports }
        } else {
            Endpoint {
                host: None,
                addresses: balancers.clone(),
                is_on_servers: false,
                ports: vec![number],
            }
        };
        Some(Location { endpoint, is_tls: scheme == "https", path: "/".to_owned() })
    });
    locations.collect()
}

/// The ports that stand for `usual` on the servers. A user who may not read them gets those that a start tries.
fn proxy_ports(facts: &Facts, usual: u16) -> Vec<u16> {
    let Some(proxies) = &facts.proxies else {
        return if matches!(usual, 80 | 443) { vec![usual, 8000 + usual] } else { vec![usual] };
    };
    let mut listed = proxies.iter().flat_map(|proxy| elements(&proxy["ports"]));
    vec![listed.find(|it| it["usual"] == usual).and_then(|it| port(&it["bound"])).unwrap_or(usual)]
}

fn addresses(listed: &Value) -> Vec<String> {
    let all = elements(listed).iter().filter_map(|entry| {
        ["ip", "hostname", "value"].into_iter().find_map(|field| entry[field].as_str())
    });
    all.filter(|it| id::is_name(it) || it.parse::<IpAddr>().is_ok())
        .take(MAX_ADDRESSES)
        .map(str::to_owned)
        .collect()
}

fn port(number: &Value) -> Option<u16> {
    number.as_u64()?.try_into().ok()
}

fn covers(pattern: &str, host: &str) -> bool {
    pattern.strip_prefix('*').map_or(pattern == host, |ending| host.ends_with(ending))
}

/// The beginning of a path, up to where it may be a regular expression.
fn literal(path: &str) -> String {
    let plain = path
        .split(|letter: char| !letter.is_ascii_alphanumeric() && !"/-_.~%".contains(letter))
        .next();
    format!("/{}", plain.unwrap_or_default().trim_start_matches('/').trim_end_matches('.'))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_published_node_port_has_the_url_of_the_machine() {
        let socket = SocketAddr::from(([127, 0, 0, 1], 8080));
        let published = vec![diagnosis::published::Published { socket, node_port: 30080 }];
        let facts = Facts { published, ..Facts::default() };
        let service =
            json!({"spec": {"ports": [{"port": 80, "nodePort": 30080, "protocol": "TCP"}]}});
        assert_eq!(of_service(&facts, &service)[0].url(None).url, "http://127.0.0.1:8080/");
    }

    #[test]
    fn a_rule_gets_the_scheme_and_the_port_that_serve_it() {
        let proxy = json!({"ports": [{"usual": 80, "bound": 8080}, {"usual": 443, "bound": 443}]});
        let mut facts = Facts { proxies: Some(vec![proxy]), ..Facts::default() };
        for (host, path, expected) in [
            ("a.localhost", "/api(/|$)(.*)", Some("http://a.localhost:8080/api")),
            ("a.shop.test", "/.*", Some("https://a.shop.test/")),
            ("a.test", "@b.test", Some("http://a.test:8080/")),
            ("", "/", Some("http://[2001:db8::1]:8080/")),
            ("*.shop.test", "/", None),
        ] {
            let ingress = json!({
                "metadata": {"namespace": "shop", "name": "web"},
                "spec": {"tls": [{"hosts": ["*.shop.test"]}], "rules": [{"host": host, "http": {"paths": [{"path": path}]}}]},
                "status": {"loadBalancer": {"ingress": [{"ip": "2001:db8::1"}]}},
            });
            facts.state.insert(Kind::Ingress, ingress);
            let found = locations(&facts, &Reference::new(Kind::Ingress, "shop", "web"));
            assert_eq!(found.first().map(|it| it.url(None).url).as_deref(), expected);
        }
    }
}
