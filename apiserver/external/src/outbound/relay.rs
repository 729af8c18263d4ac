//! Relay of a client's request to another server, with protocol upgrades.

use axum::body::Body;
use base::task::BoxFuture;
use http::header::{CONNECTION, HOST, UPGRADE};
use http::{HeaderMap, HeaderValue, Request, Response, StatusCode, Uri, Version};
use http_client::{Connector, Proxy, Versions};
use http_server::Upgrade;
use http_server::handover::Offer;
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;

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
    request: Request<Body>,
    trusted: HeaderMap,
) -> BoxFuture<'_, Result<Response<Body>, Error>> {
    exchange(to, request, trusted, None)
}

/// As [`relay`], for an upgrade at a kubelet. One in this process takes the client's connection over.
pub fn relay_stream(
    kubelet: &Destination,
    request: Request<Body>,
) -> BoxFuture<'_, Result<Response<Body>, Error>> {
    let mut trusted = HeaderMap::new();
    let offer = Offer::new(&mut trusted);
    exchange(kubelet, request, trusted, Some(offer))
}

fn exchange(
    to: &Destination,
    mut request: Request<Body>,
    trusted: HeaderMap,
    offer: Option<Offer>,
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
            let server = hyper::upgrade::on(&mut response);
            let unclaimed = match offer {
                Some(offer) => offer.hand_over(client).err(),
                None => Some(client),
            };
            if let Some(client) = unclaimed {
                base::task::spawn(join(client, server));
            }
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
    let mut client = relay::Buffered::new(client);
    let mut server = relay::Buffered::new(TokioIo::new(server));
    tokio::select! {
        _ = relay::relay_lingering(&mut client, &mut server) => {}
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
    use axum::Router;
    use http_server::handover::Claim;
    use http_server::{Client, Limits, Security};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use tokio_util::sync::CancellationToken;

    use super::*;

    async fn listen(router: Router, stop: &CancellationToken) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let service = move |_: &Client| router.clone();
        let limits = Limits::DEFAULT;
        tokio::spawn(http_server::serve(listener, Security::Plain, limits, service, stop.clone()));
        port
    }

    /// A kubelet that sends its input back. One in another process finds no offer.
    fn echo(is_in_process: bool) -> Router {
        Router::new().fallback(move |mut request: Request<Body>| async move {
            let mut upgrade = request.extensions_mut().remove::<Upgrade>().unwrap();
            let claim = is_in_process.then(|| Claim::take(request.headers()).expect("an offer"));
            tokio::spawn(async move {
                if let Some(claim) = claim {
                    upgrade = claim.redeem(upgrade).await.expect("the offer stands");
                }
                let (mut reader, mut writer) = tokio::io::split(upgrade.stream().await.unwrap());
                tokio::select! {
                    _ = tokio::io::copy(&mut reader, &mut writer) => {}
                    () = upgrade.ended() => {}
                }
            });
            (StatusCode::SWITCHING_PROTOCOLS, [(CONNECTION, "Upgrade"), (UPGRADE, "echo")])
        })
    }

    fn proxy(port: u16) -> Router {
        Router::new().fallback(move |request: Request<Body>| async move {
            let to = Destination { host: "127.0.0.1".into(), port, tls: None, tunnels: Vec::new() };
            relay_stream(&to, request).await.unwrap()
        })
    }

    #[tokio::test]
    async fn a_stream_is_handed_over_or_relayed_and_ends_with_either_listener() {
        for (is_in_process, stopped) in [(true, 0), (true, 1), (false, 0), (false, 1)] {
            let stops = [CancellationToken::new(), CancellationToken::new()];
            let kubelet = listen(echo(is_in_process), &stops[0]).await;
            let port = listen(proxy(kubelet), &stops[1]).await;
            let mut client = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
            // The client's own ticket is replaced, and its first input comes with the request.
            let request = "GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\
                X-Coracle-Handover: 1\r\n\r\nearly";
            client.write_all(request.as_bytes()).await.unwrap();
            let mut answer = Vec::new();
            while !answer.ends_with(b"\r\n\r\nearly") {
                answer.push(client.read_u8().await.unwrap());
            }
            assert!(answer.starts_with(b"HTTP/1.1 101 "));
            client.write_u8(7).await.unwrap();
            assert_eq!(client.read_u8().await.unwrap(), 7);

            stops[stopped].cancel();
            assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
        }
    }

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
