//! Watches and logs over WebSocket, through the plain listener on loopback.

use std::net::SocketAddr;

use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

use crate::harness::{CONFIG_MAPS, TIMEOUT, World};
use crate::servers::loopback;

/// Headers that ask for a WebSocket.
pub const UPGRADE: &str = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n\
                       Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";

pub struct Connection(BufReader<TcpStream>);

impl Connection {
    /// Sends a GET and reads the head of the answer.
    pub async fn get(address: SocketAddr, path: &str, headers: &str) -> (String, Self) {
        let stream = TcpStream::connect(address).await.unwrap();
        let mut connection = Self(BufReader::new(stream));
        let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\n{headers}\r\n");
        connection.0.write_all(request.as_bytes()).await.unwrap();
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            head.push(connection.0.read_u8().await.unwrap());
        }
        (String::from_utf8(head).unwrap().to_ascii_lowercase(), connection)
    }

    /// First byte and payload of the next frame.
    pub async fn frame(&mut self) -> (u8, Vec<u8>) {
        let first = self.0.read_u8().await.unwrap();
        let length = match self.0.read_u8().await.unwrap() {
            126 => usize::from(self.0.read_u16().await.unwrap()),
            short => usize::from(short),
        };
        let mut payload = vec![0; length];
        self.0.read_exact(&mut payload).await.unwrap();
        (first, payload)
    }

    async fn event(&mut self) -> Value {
        let (first, payload) = self.frame().await;
        assert_eq!(first, 0x81, "an event is one text message");
        serde_json::from_slice(&payload).unwrap()
    }
}

/// Runs `client` against the plain listener of a new server, then stops it.
async fn with_server(client: impl AsyncFnOnce(SocketAddr, &World)) {
    let world = World::new().await;
    let (listener, address) = loopback().await;
    let cancel = CancellationToken::new();
    let client = async {
        client(address, &world).await;
        cancel.cancel();
    };
    let serving = world.server.serve_insecure(listener, cancel.clone());
    let both = async { tokio::join!(serving, client) };
    tokio::time::timeout(TIMEOUT, both).await.expect("the server stops").0.unwrap();
}

#[tokio::test]
async fn a_watch_streams_over_a_websocket() {
    with_server(async |address: SocketAddr, world: &World| {
        let initial = ["a", "also"];
        for name in initial {
            world.config_map(name, json!({})).await;
        }
        let path = format!("{CONFIG_MAPS}?watch=true&timeoutSeconds=30");
        let protocols = format!("{UPGRADE}Sec-WebSocket-Protocol: binary.k8s.io\r\n");
        let (head, mut connection) = Connection::get(address, &path, &protocols).await;
        assert!(head.starts_with("http/1.1 101 "), "{head}");
        for header in [
            "\r\nupgrade: websocket\r\n",
            "\r\nsec-websocket-accept: s3pplmbitxaq9kygzzhzrbk+xoo=\r\n",
            "\r\nsec-websocket-protocol: binary.k8s.io\r\n",
        ] {
            assert!(head.contains(header), "{header} in {head}");
        }
        for name in initial {
            assert_eq!(connection.event().await["object"]["metadata"]["name"], name);
        }
        world.config_map("b", json!({})).await;
        let event = connection.event().await;
        assert_eq!(event["type"], "ADDED");
        assert_eq!(event["object"]["kind"], "ConfigMap");
        connection.0.write_all(b"\x89\x81\0\0\0\0p").await.unwrap();
        assert_eq!(connection.frame().await, (0x8a, b"p".to_vec()));
        // The stop of the server closes it in order.
        let leave = async {
            assert_eq!(connection.frame().await, (0x88, vec![3, 232]));
            // The server would wait a minute for a client that stays.
            drop(connection);
        };
        tokio::join!(world.server.shutdown(), leave);
    })
    .await;
}

#[tokio::test]
async fn refusals_come_before_the_upgrade() {
    with_server(async |address: SocketAddr, world: &World| {
        let (path, bad) = (format!("{CONFIG_MAPS}?watch=true"), UPGRADE.replace("13", "7"));
        for (path, headers, code) in [
            (format!("{path}&resourceVersion=x"), UPGRADE, 400),
            (path.clone(), bad.as_str(), 400),
            ("/api/v1/nothing?watch=true".to_owned(), UPGRADE, 404),
            (path, "Origin: http://pages.example\r\n", 403),
        ] {
            let (head, _) = Connection::get(address, &path, headers).await;
            assert!(head.starts_with(&format!("http/1.1 {code} ")), "{path}: {head}");
        }
        // Without a connection of its own there is nothing to upgrade.
        let headers = UPGRADE.trim_end().split("\r\n").map(|line| line.split_once(": ").unwrap());
        let headers: Vec<_> = headers.map(|(name, value)| (name.parse().unwrap(), value)).collect();
        let uri = format!("{CONFIG_MAPS}?watch=true");
        world.ask(http::Method::GET, &uri, &headers, axum::body::Body::empty()).await.refusal(400);
    })
    .await;
}

#[tokio::test]
async fn a_message_past_the_limit_closes_the_websocket() {
    with_server(async |address: SocketAddr, _: &World| {
        let path = format!("{CONFIG_MAPS}?watch=true&labelSelector=none");
        let (_, mut connection) = Connection::get(address, &path, UPGRADE).await;
        let head = |bytes: u64| [&b"\x82\xff"[..], &bytes.to_be_bytes(), &[0; 4]].concat();
        let sent = [head(1 << 20), vec![0; 1 << 20], b"\x89\x81\0\0\0\0p".to_vec()].concat();
        connection.0.write_all(&sent).await.unwrap();
        assert_eq!(connection.frame().await, (0x8a, b"p".to_vec()));
        connection.0.write_all(&head((1 << 20) + 1)).await.unwrap();
        assert_eq!(connection.frame().await.0, 0x88);
    })
    .await;
}
