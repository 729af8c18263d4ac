//! One request under the rule of an HTTPRoute or a GRPCRoute.

use std::sync::Arc;
use std::time::Duration;

use axum::response::{IntoResponse, Response};
use futures::future::OptionFuture;
use http::StatusCode;
use http::header::{HOST, ORIGIN};
use http_body_util::BodyExt;
use proxy_http::asked::{Asked, redirect};
use proxy_http::headers::begins_like;
use proxy_http::refusal::Refusal;
use tokio::sync::Semaphore;

use super::backends::Reach;
use super::cors::is_preflight;
use super::filters::{Filter, Redirect};
use super::grants::withdrawal;
use super::matches::is_grpc;
use super::ports::Hit;
use super::rules::Target;
use crate::edge::forward::{Call, Forwarder, Order};
use crate::edge::visit::Door;
use crate::edge::{HTTP, HTTPS, NodePort};
use crate::load_balancer::SUBSTITUTE_OFFSETS;

pub const CLOSED: Refusal = (
    StatusCode::INTERNAL_SERVER_ERROR,
    "the rule asks for what is not served; see the route's status\n",
);
pub const NO_BACKEND: Refusal =
    (StatusCode::INTERNAL_SERVER_ERROR, "the rule has no usable backend; see the route's status\n");
/// RFC 9440.
const CLIENT_CERT: &str = "client-cert";
/// Time for a request to a mirror, which then misses it.
const MIRROR_TIMEOUT: Duration = Duration::from_secs(30);

/// Running requests to all mirrors. Further ones are not sent.
static MIRRORS: Semaphore = Semaphore::const_new(256);

pub async fn serve(
    forwarder: &Arc<Forwarder>,
    hit: &Hit,
    door: &Door,
    call: &mut Call,
) -> Result<Response, Refusal> {
    let rule = &hit.matched.rule;
    let (kind, route) = &rule.route;
    call.record.set_route(kind.name(), route);
    let (target, is_grpc) = (rule.choose(), is_grpc(&call.head));
    let origin = call.head.headers.get(ORIGIN).cloned();
    let filters = rule.filters.iter().chain(target.into_iter().flat_map(|it| &it.filters));
    let cors =
        filters.clone().find_map(|it| if let Filter::Cors(cors) = it { Some(cors) } else { None });
    let outcome = match cors {
        _ if rule.closure.is_some() => Err(CLOSED),
        Some(cors) if is_preflight(&call.head) => {
            return Ok((StatusCode::NO_CONTENT, cors.preflight(&call.head.headers)).into_response());
        }
        _ => pass_on(forwarder, (hit, door), (target, filters.clone()), call).await,
    };
    let outcome = outcome.inspect_err(|refusal| call.record.set_refusal(*refusal));
    let mut answer = outcome.unwrap_or_else(|(code, text)| match code {
        // Its clients read that as UNAVAILABLE, which the API asks for.
        StatusCode::INTERNAL_SERVER_ERROR if is_grpc => {
            (StatusCode::SERVICE_UNAVAILABLE, text).into_response()
        }
        _ => (code, text).into_response(),
    });
    for filter in filters {
        match filter {
            Filter::Response(edits) => edits.apply(answer.headers_mut()),
            Filter::Cors(cors) => _ = cors.mark(origin.as_ref(), answer.headers_mut()),
            Filter::Request(_)
            | Filter::Redirect(_)
            | Filter::Rewrite { .. }
            | Filter::Mirror(..) => {}
        }
    }
    Ok(answer)
}

async fn pass_on<'a>(
    forwarder: &Arc<Forwarder>,
    (hit, door): (&Hit, &Door),
    (target, filters): (Option<&Target>, impl Iterator<Item = &'a Filter>),
    call: &mut Call,
) -> Result<Response, Refusal> {
    call.prepare();
    let claims =
        Vec::from_iter(call.head.headers.keys().filter(|it| begins_like(it, CLIENT_CERT)).cloned());
    claims.iter().for_each(|name| _ = call.head.headers.remove(name));
    if let Some(certificate) = &hit.client_certificate {
        call.head.headers.insert(CLIENT_CERT, certificate.clone());
    }
    let (mut path, mut mirrors) = (None, Vec::new());
    for filter in filters {
        match filter {
            Filter::Request(edits) => edits.apply(&mut call.head.headers),
            Filter::Redirect(to) => {
                let front_port = call.visitor.is_proxied.then_some(call.visitor.port);
                let machine_port = network::isolation::is_inside().then_some(call.visitor.port);
                let ports = client_ports(door, &forwarder.ports, machine_port);
                return redirect(to.code, &location(to, hit, &call.asked, &ports, front_port));
            }
            Filter::Rewrite { host, path: new } => {
                if let Some(host) = host {
                    call.head.headers.insert(HOST, host.clone());
                }
                let new = new
                    .as_ref()
                    .map(|it| it.apply(&call.asked.path.normal, hit.matched.prefix_segments()));
                path = new.or(path);
            }
            Filter::Mirror(to, share) => {
                mirrors.extend((rand::random::<f64>() < *share).then_some(to))
            }
            Filter::Response(_) | Filter::Cors(_) => {}
        }
    }
    let reach = target.and_then(|it| it.reach.as_ref().ok()).ok_or(NO_BACKEND)?;
    call.set_target(call.asked.with_query(path.unwrap_or_else(|| call.asked.path.normal.clone())))?;
    mirrors.into_iter().for_each(|to| mirror(forwarder.clone(), to.clone(), call));
    let mut order = Order::granted(&reach.backend, &reach.way);
    if let Some(timeout) = hit.matched.rule.timeout {
        (order.timeouts.send, order.timeouts.read) = (base::time::FOREVER, base::time::FOREVER);
        order.deadline = Some(timeout).filter(|time| !time.is_zero());
    }
    order.needs = hit.listener.needs.iter().chain(&reach.needs).cloned().collect();
    forwarder.forward(call, order).await
}

/// The ports that a client of this door uses in place of the listeners' own. `machine_port` is the port in its URL,
/// if it may have come through the machine of isolated nodes, which has substitutes for 80 and 443 without root.
pub fn client_ports(door: &Door, of_node: &[NodePort], machine_port: Option<u16>) -> Vec<NodePort> {
    match door {
        Door::Node(_) => of_node.to_vec(),
        Door::Own(_, own @ (HTTP | HTTPS)) => SUBSTITUTE_OFFSETS
            .into_iter()
            .filter(|offset| machine_port == Some(*own + *offset))
            .flat_map(|offset| [HTTP, HTTPS].map(|usual| NodePort { usual, bound: usual + offset }))
            .collect(),
        Door::Own(..) => Vec::new(),
    }
}

/// A redirect to the same host names one of the [`client_ports`], unless the client has come to `front_port` of a
/// trusted proxy.
pub fn location(
    to: &Redirect,
    hit: &Hit,
    asked: &Asked,
    ports: &[NodePort],
    front_port: Option<u16>,
) -> String {
    let usual = |scheme: &str| if scheme == "https" { HTTPS } else { HTTP };
    let (scheme, host) =
        (to.scheme.unwrap_or(asked.scheme), to.host.as_deref().unwrap_or(&asked.host.name));
    let listed = to.port.or(to.scheme.map(usual)).or(front_port).unwrap_or(hit.listener.port);
    let port = if to.host.is_none() && front_port.is_none() {
        NodePort::bound_for(ports, listed)
    } else {
        listed
    };
    let port = if port == usual(scheme) { String::new() } else { format!(":{port}") };
    let path = &asked.path.normal;
    let path = to
        .path
        .as_ref()
        .map_or_else(|| path.clone(), |it| it.apply(path, hit.matched.prefix_segments()));
    format!("{scheme}://{host}{port}{}", asked.with_query(path))
}

/// Sends a copy of the request, whose answer nobody sees.
fn mirror(forwarder: Arc<Forwarder>, to: Arc<Reach>, call: &Call) {
    let Ok(turn) = MIRRORS.try_acquire() else { return };
    let Some(slot) = forwarder.room_of(to.backend.namespace.as_ref()).try_take() else { return };
    let (head, upload, from) = (call.head.clone(), call.upload.mirror(), call.from);
    tokio::spawn(async move {
        let (_held, order) = ((turn, slot), Order::granted(&to.backend, &to.way));
        let exchange = async {
            let mut body =
                forwarder.exchange(&head, &upload, from, &order).await.ok()?.0.into_body();
            while let Some(Ok(_)) = body.frame().await {}
            Some(())
        };
        tokio::select! {
            biased;
            Some(_) = OptionFuture::from(withdrawal(&forwarder.grants, to.needs.to_vec())) => {}
            _ = tokio::time::timeout(MIRROR_TIMEOUT, exchange) => {}
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_of_a_substitute_port_is_sent_to_the_substitute_for_https() {
        for (listener, machine_port, expected) in
            [(80, Some(8080), 8443), (80, Some(80), 443), (80, None, 443), (8080, Some(8080), 443)]
        {
            let ports = client_ports(&Door::Own("uid".into(), listener), &[], machine_port);
            assert_eq!(NodePort::bound_for(&ports, HTTPS), expected, "{listener} {machine_port:?}");
        }
    }
}
