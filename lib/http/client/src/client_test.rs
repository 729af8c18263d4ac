//! The client against servers and proxies on loopback.

use std::sync::Arc;
use std::time::Duration;

use base::error::chain;
use bytes::Bytes;
use certs::{ServerTrust, client_config_trusting};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::proxy::Proxies;
use super::*;

const LIMITS: Limits = Limits { timeout: Duration::from_secs(60), response_bytes: 2 };
const OK: &str = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";

async fn listen() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    (listener, address)
}

/// Reads the head of a request, answers, and returns the head.
async fn answer(stream: &mut TcpStream, response: &str) -> String {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await.unwrap().into());
    }
    stream.write_all(response.as_bytes()).await.unwrap();
    head.to_lowercase()
}

async fn get(client: &Client, url: &str) -> Result<Bytes, Error> {
    let request = http::Request::get(url).body(Bytes::new()).unwrap();
    Ok(client.fetch(request, LIMITS).await?.into_body())
}

#[tokio::test]
async fn a_proxy_forwards_http_and_tunnels_https() {
    let (listener, address) = listen().await;
    let tls = client_config_trusting(ServerTrust::Anyone, None).unwrap();
    let mut connector = Connector::new(Proxy::Never).tls(&tls, Versions::Http1);
    let variable = |name: &str| (name == "ALL_PROXY").then(|| format!("http://u:p@{address}"));
    connector.proxies = Arc::new(Proxies::read(Proxy::AllHosts, variable));
    let client = Client::new(connector);
    let refused = format!("proxy {address}: tunnel error: proxy authorization required");
    let not_tls = Error::NotTls.to_string();
    for (url, line, response, expected) in [
        ("http://a.test/b", "get http://a.test/b ", OK, Ok("ok".into())),
        ("https://a.test/b", "connect a.test:443 ", "HTTP/1.1 407 No\r\n\r\n", Err(refused)),
        ("https://a.test/b", "connect a.test:443 ", "HTTP/1.1 200 OK\r\n\r\n", Err(not_tls)),
    ] {
        let proxy = async {
            let mut stream = listener.accept().await.unwrap().0;
            let head = answer(&mut stream, response).await;
            // The first byte of TLS, in the tunnel.
            if response != OK && stream.read_u8().await.is_ok() {
                stream.write_all(OK.as_bytes()).await.unwrap();
            }
            (head, stream)
        };
        let (found, (head, _stream)) = tokio::join!(get(&client, url), proxy);
        assert!(head.starts_with(line) && head.contains("authorization: basic dtpw"), "{head}");
        assert_eq!(found.map_err(|error| chain(&error)), expected);
    }
}

#[tokio::test]
async fn failures_are_told_apart() {
    let (listener, address) = listen().await;
    let (client, url) = (Client::new(Connector::new(Proxy::Never)), format!("http://{address}"));
    let serve = async |response| answer(&mut listener.accept().await.unwrap().0, response).await;
    let (long, _) = tokio::join!(get(&client, &url), serve("HTTP/1.0 200 OK\r\n\r\nlong"));
    assert!(matches!(long, Err(Error::TooLarge(2))), "{long:?}");
    let (closed, _) = tokio::join!(get(&client, &url), serve(""));
    assert!(matches!(closed, Err(Error::Pooled(_))), "{closed:?}");

    let twice = async { (get(&client, &url).await, get(&client, &url).await) };
    let once = async {
        let mut stream = listener.accept().await.unwrap().0;
        answer(&mut stream, OK).await;
        answer(&mut stream, "").await;
    };
    let (results, ()) = tokio::join!(twice, once);
    assert!(matches!(results, (Ok(_), Err(Error::Stale(_)))), "{results:?}");

    drop(listener);
    let refused = chain(&get(&client.fresh(), &url).await.unwrap_err());
    assert_eq!(refused, format!("dial tcp {address}: connect: connection refused"));
}
