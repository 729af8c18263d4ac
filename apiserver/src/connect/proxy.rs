//! `pods/proxy`, `services/proxy` and `nodes/proxy`.

use std::net::IpAddr;
use std::sync::Arc;

use apiserver_core::kubelet::kubelet_address;
use apiserver_core::request::ResourcePath;
use apiserver_core::response::Reply;
use apiserver_core::state::State;
use apiserver_external::outbound::{Destination, ServicePort, Tls, relay};
use axum::body::Body;
use axum::response::IntoResponse;
use certs::{ServerTrust, client_config_trusting};
use futures::StreamExt;
use http::header::{LOCATION, UPGRADE};
use http::{HeaderMap, Method, Request, StatusCode};
use objects::fields::{at, items, number, text};
use rand::seq::SliceRandom;
use resources::Status;
use serde_json::Value;

use super::links;
use super::serve::redirected;

/// Names the node for a kubelet's server that has several.
pub const NODE_HEADER: &str = "x-coracle-node";

/// `[scheme:]name[:port]`, the name in the path.
#[derive(Debug, PartialEq, Eq)]
struct Target<'a> {
    is_https: bool,
    name: &'a str,
    port: &'a str,
}

pub async fn serve(state: &State, path: &ResourcePath, request: Request<Body>) -> Reply {
    let uri = request.uri().clone();
    let (prefix, rest) = split_path(uri.path(), path.rest.len());
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    let target = Target::parse(&path.name).ok_or_else(|| {
        Status::bad_request(format!(
            "invalid request {:?}: expected [scheme:]name[:port]",
            path.name
        ))
    })?;
    let mut trusted = HeaderMap::new();
    trusted.extend(header("x-forwarded-uri", uri.path()));
    let destination = match path.plural.as_str() {
        "pods" => {
            of_pod(&state.registry.read_core("pods", &path.namespace, target.name).await?, &target)?
        }
        "services" => of_service(state, &path.namespace, &target).await?,
        _ => {
            trusted.extend(header(NODE_HEADER, target.name));
            of_node(state, &target).await?
        }
    };
    let reads = matches!(*request.method(), Method::GET | Method::HEAD);
    if rest.is_empty() && reads && !request.headers().contains_key(UPGRADE) {
        // Relative links of the page need the slash. A header takes the UTF-8 of a query only as bytes.
        let location = format!("/{}/{query}", prefix.trim_start_matches('/'));
        return Ok(
            (StatusCode::MOVED_PERMANENTLY, [(LOCATION, location.into_bytes())]).into_response()
        );
    }
    let rest = if rest.is_empty() { "/" } else { rest };
    let request = redirected(request, &format!("{rest}{query}"));
    let response = async { relay(&destination, request?, trusted).await }.await;
    let response = response
        .map_err(|error| Status::unavailable(format!("error trying to reach service: {error}")))?;
    let stopping = state.stopping.clone().cancelled_owned();
    let response =
        response.map(|body| Body::from_stream(body.into_data_stream().take_until(stopping)));
    links::rewrite(response, prefix, &destination.authority()).await
}

fn header(name: &'static str, value: &str) -> Option<(http::HeaderName, http::HeaderValue)> {
    Some((
        http::HeaderName::from_static(name),
        http::HeaderValue::from_bytes(value.as_bytes()).ok()?,
    ))
}

/// The path up to `proxy`, and its last `segments` as the client has written them.
fn split_path(path: &str, segments: usize) -> (&str, &str) {
    let mut prefix = path.trim_end_matches('/');
    for _ in 0..segments {
        prefix = prefix.trim_end_matches(|letter| letter != '/').trim_end_matches('/');
    }
    path.split_at(prefix.len())
}

impl<'a> Target<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (is_https, name, port) = match *text.split(':').collect::<Vec<_>>() {
            [name] => (false, name, ""),
            [name, port] | ["" | "http", name, port] => (false, name, port),
            ["https", name, port] => (true, name, port),
            _ => return None,
        };
        (!name.is_empty()).then_some(Self { is_https, name, port })
    }

    fn port_number(&self) -> Result<Option<i64>, Status> {
        let port = Some(self.port).filter(|port| !port.is_empty()).map(str::parse).transpose();
        port.map_err(|_| Status::bad_request(format!("port {:?} is no number", self.port)))
    }

    /// As upstream, a pod's certificate is not verified, and it is shown none.
    fn at(&self, address: &str, port: i64) -> Result<Destination, Status> {
        if !address.parse().is_ok_and(is_global_unicast) {
            return Err(Status::bad_request("address not allowed"));
        }
        let port =
            u16::try_from(port).map_err(|_| Status::bad_request(format!("invalid port {port}")))?;
        let config = self.is_https.then(|| client_config_trusting(ServerTrust::Anyone, None));
        let config = config.transpose().map_err(|error| Status::internal(error.to_string()))?;
        let tls = config.map(|config| Tls {
            config: Arc::new(config),
            server_name: address.to_owned(),
            other_name: None,
        });
        Ok(Destination { host: address.to_owned(), port, tls, tunnels: Vec::new() })
    }
}

/// False for addresses of the apiserver's own host and link, which an object's status must not open up.
fn is_global_unicast(address: IpAddr) -> bool {
    let address = address.to_canonical();
    let is_local = match address {
        IpAddr::V4(address) => address.is_link_local() || address.is_broadcast(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    !(is_local || address.is_loopback() || address.is_unspecified() || address.is_multicast())
}

/// Without a port, the first that a container declares.
fn of_pod(pod: &Value, target: &Target<'_>) -> Result<Destination, Status> {
    let declared = items(pod, "spec.containers").iter().find_map(|one| items(one, "ports").first());
    let port = target.port_number()?.or(declared.map(|port| number(port, "containerPort")));
    target.at(text(pod, "status.podIP"), port.unwrap_or(if target.is_https { 443 } else { 80 }))
}

async fn of_node(state: &State, target: &Target<'_>) -> Result<Destination, Status> {
    let node = state.registry.read_core("nodes", "", target.name).await?;
    let kubelet = state.kubelets.of(&node)?;
    match target.port_number()?.filter(|port| *port != i64::from(kubelet.port)) {
        // The kubelet of a closed cluster is dialled on loopback, whose other ports stay out of reach.
        Some(port) => {
            target.at(&kubelet_address(&node).map_or(kubelet.host, |(host, _)| host), port)
        }
        None => Ok(kubelet),
    }
}

/// A random ready endpoint that is a pod of the namespace: endpoints that users write lead nowhere else.
async fn of_service(
    state: &State,
    namespace: &str,
    target: &Target<'_>,
) -> Result<Destination, Status> {
    let service = state.registry.read_core("services", namespace, target.name).await?;
    let port_name = port_name(&service, target)?;
    let reference =
        ServicePort { namespace: namespace.to_owned(), name: target.name.to_owned(), port: 0 };
    let slices = state.registry.endpoint_slices(&reference)?;
    let mut endpoints = Vec::new();
    for slice in &slices {
        let port = items(slice, "ports").iter().find(|port| text(port, "name") == port_name);
        let ready = items(slice, "endpoints")
            .iter()
            .filter(|endpoint| at(endpoint, "conditions.ready") != Some(&Value::Bool(false)));
        endpoints.extend(ready.filter_map(|endpoint| Some((endpoint, number(port?, "port")))));
    }
    endpoints.shuffle(&mut rand::rng());
    for (endpoint, port) in endpoints {
        let address = endpoint["addresses"][0].as_str().unwrap_or_default();
        let pod =
            state.registry.read_core("pods", namespace, text(endpoint, "targetRef.name")).await;
        if pod.is_ok_and(|pod| items(&pod, "status.podIPs").iter().any(|own| own["ip"] == address))
        {
            return target.at(address, port);
        }
    }
    Err(Status::unavailable(format!("no endpoints available for service {:?}", target.name)))
}

fn port_name<'a>(service: &'a Value, target: &Target<'a>) -> Result<&'a str, Status> {
    let Ok(wanted) = target.port.parse::<i64>() else { return Ok(target.port) };
    let port = items(service, "spec.ports").iter().find(|port| number(port, "port") == wanted);
    port.map(|port| text(port, "name")).ok_or_else(|| {
        Status::unavailable(format!("no service port {wanted} found for service {:?}", target.name))
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_rest_of_the_path_is_kept_as_written() {
        assert_eq!(split_path("/p/proxy", 0), ("/p/proxy", ""));
        assert_eq!(split_path("/p/proxy/", 0), ("/p/proxy", "/"));
        assert_eq!(split_path("/proxy/proxy/proxy//a%2Fb/", 2), ("/proxy/proxy", "/proxy//a%2Fb/"));
    }

    #[test]
    fn destinations_of_pods() {
        for (name, address, expected) in [
            ("p", "10.0.0.2", Some((8080, false))),
            ("p:81", "10.0.0.2", Some((81, false))),
            ("https:p:", "fd00::2", Some((8080, true))),
            ("ftp:p:81", "10.0.0.2", None),
            ("p:web", "10.0.0.2", None),
            ("p:70000", "10.0.0.2", None),
            ("p", "", None),
            ("p", "::ffff:127.0.0.1", None),
            ("p", "fe80::1", None),
        ] {
            let containers = json!([{}, {"ports": [{"containerPort": 8080}]}]);
            let pod = json!({"spec": {"containers": containers}, "status": {"podIP": address}});
            let found = Target::parse(name).and_then(|target| of_pod(&pod, &target).ok());
            assert_eq!(found.map(|to| (to.port, to.tls.is_some())), expected, "{name} {address}");
        }
    }
}
