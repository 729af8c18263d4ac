//! Relay of a client's request to another server, with protocol upgrades.

use axum::body::Body;
use base::task::BoxFuture;
use http::header::{CONNECTION, HOST, UPGRADE};
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode, Uri, Version};
use http_client::{Connector, Proxy, Versions};
use http_server::Upgrade;
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;

use super::splice::splice;
use super::{Destination, Error, Tls, connector};

/// Headers that concern one connection only.
const HOP_BY_HOP: [&str; 8] = [
    "connection",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// Sends `request`, whose URI is a path and a query, on a connection of its own; bodies stream.
///
/// The client's credentials and claims of identity are removed, then `trusted` headers are added. If the
/// request has an [`Upgrade`] extension and the server answers 101, the two connections are joined.
pub fn relay(
    to: &Destination,
    mut request: Request<Body>,
    trusted: HeaderMap,
) -> BoxFuture<'_, Result<Response<Body>, Error>> {
    Box::pin(async move {
        let upgrade = request.extensions_mut().remove::<Upgrade>();
        *request.version_mut() = Version::HTTP_11;
        let headers = request.headers_mut();
        let protocol = headers.get(UPGRADE).filter(|_| upgrade.is_some()).cloned();
        remove_hop_by_hop(headers);
        remove_identity(headers);
        if let Some(protocol) = protocol {
            headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
            headers.insert(UPGRADE, protocol);
        }
        headers.insert(HOST, to.authority().try_into().map_err(|_| Error::Host(to.host.clone()))?);
        headers.extend(trusted);

        let (scheme, connector) = match &to.tls {
            None => ("http", connector(Proxy::Never)),
            Some(Tls { config, server_name, .. }) => {
                let connector = connector(Proxy::Never).tls(config, Versions::Http1);
                ("https", connector.server_name(server_name.clone()))
            }
        };
        let connector = connector.tunnels(to.tunnels.clone());
        let server = format!("{scheme}://{}", to.authority()).parse();
        let server = server.map_err(|_| Error::Host(to.host.clone()))?;
        let mut response = match to.tls.as_ref().and_then(|tls| tls.other_name.clone()) {
            None => Box::pin(connector.send_once(&server, request)).await?,
            Some(name) => {
                Box::pin(send_under_either_name(connector, name, &server, request)).await?
            }
        };
        if response.status() == StatusCode::SWITCHING_PROTOCOLS {
            let client = upgrade.ok_or(Error::UnaskedUpgrade)?;
            base::task::spawn(join(client, hyper::upgrade::on(&mut response)));
            return Ok(response.map(|_| Body::empty()));
        }
        remove_hop_by_hop(response.headers_mut());
        Ok(response.map(Body::new))
    })
}

/// Connects before it sends, because a request can be sent only once.
async fn send_under_either_name(
    connector: Connector,
    other_name: String,
    server: &Uri,
    request: Request<Body>,
) -> Result<Response<Incoming>, http_client::Error> {
    let first = connector.connect(server).await;
    let stream = match first {
        Err(error @ http_client::Error::Tls(_)) => {
            let connector = connector.server_name(other_name);
            connector.connect(server).await.map_err(|_| error)?
        }
        first => first?,
    };
    stream.send_once(request).await
}

/// Copies in both directions until both have ended, or the client's listener ends the connection.
async fn join(mut upgrade: Upgrade, server: OnUpgrade) {
    let (Ok(client), Ok(server)) = (upgrade.stream().await, server.await) else { return };
    tokio::select! {
        () = splice(client, TokioIo::new(server)) => {}
        () = upgrade.ended() => {}
    }
}

fn remove_hop_by_hop(headers: &mut HeaderMap) {
    let lists = headers.get_all(CONNECTION).iter().filter_map(|list| list.to_str().ok());
    let named: Vec<_> =
        lists.flat_map(|list| list.split(',')).map(|name| name.trim().to_owned()).collect();
    for name in named.iter().map(String::as_str).chain(HOP_BY_HOP) {
        headers.remove(name);
    }
}

fn remove_identity(headers: &mut HeaderMap) {
    let is_identity = |name: &str| {
        name == "authorization" || name.starts_with("impersonate-") || name.starts_with("x-remote-")
    };
    let names: Vec<_> = headers.keys().filter(|name| is_identity(name.as_str())).cloned().collect();
    for name in names {
        headers.remove(name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_and_headers_of_the_connection_stay_behind() {
        let mut headers = HeaderMap::new();
        headers.insert(CONNECTION, HeaderValue::from_static("close, X-Private"));
        for name in
            ["accept", "authorization", "impersonate-user", "x-remote-group", "x-private", "te"]
        {
            headers.insert(name, HeaderValue::from_static("x"));
        }
        remove_hop_by_hop(&mut headers);
        remove_identity(&mut headers);
        assert_eq!(headers.keys().collect::<Vec<_>>(), ["accept"]);
    }
}
