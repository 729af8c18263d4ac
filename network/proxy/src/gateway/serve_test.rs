//! Tests of Gateways between a client and backends on loopback, while their objects change.

use std::net::SocketAddr;
use std::sync::Arc;

use certs::{Authority, Leaf, Pair, Usage};
use data_encoding::BASE64;
use http_client::{Connector, Proxy, Stream, Versions};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::build_test::{GRANT, WEB, World};
use super::grants::Grants;
use crate::edge::forward::Forwarder;
use crate::edge::forward_test::{bind, head, open};
use crate::edge::table::Table;
use crate::edge::visit::Door;
use crate::policy::Gate;

const GET: &str = "GET / HTTP/1.1\r\nhost: h.test\r\n\r\n";
const TO_A: &str = "HTTPRoute ns/r {rules: [{backendRefs: [{name: a, port: 80}]}]}";
const SECURE: &str = "Gateway ns/web {listeners: [{name: l, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: key}]}}]}";

struct Proxied {
    world: World,
    table: watch::Sender<Table>,
    grants: watch::Sender<Grants>,
    address: SocketAddr,
}

impl Proxied {
    async fn start(world: World, port: u16) -> Self {
        let (table, grants) =
            (watch::Sender::new(world.build().table), watch::Sender::new(world.grants()));
        let forwarder = Forwarder {
            grants: grants.subscribe(),
            ..Forwarder::new(table.subscribe(), Gate::open(), vec![])
        };
        Self {
            world,
            table,
            grants,
            address: open(Arc::new(forwarder), Door::Own("web".into(), port)).await,
        }
    }

    fn change(&mut self, change: impl FnOnce(&mut World)) {
        change(&mut self.world);
        self.table.send_replace(self.world.build().table);
        self.grants.send_replace(self.world.grants());
    }

    async fn send(&self, request: &str) -> TcpStream {
        let mut client = TcpStream::connect(self.address).await.unwrap();
        client.write_all(request.as_bytes()).await.unwrap();
        client
    }

    async fn connect(
        &self,
        authority: &Authority,
        identity: Option<&Pair>,
    ) -> Result<Stream, http_client::Error> {
        let tls = certs::client_config(authority.certificate_pem(), identity).unwrap();
        let connector = Connector::new(Proxy::Never)
            .tls(&tls, Versions::Http1)
            .server_name("h.test".to_owned());
        connector.connect(&format!("https://{}", self.address).parse().unwrap()).await
    }
}

async fn backend(world: &mut World, service: &str) -> TcpListener {
    let listener = bind().await;
    world.serve(service, listener.local_addr().unwrap());
    listener
}

async fn accept(listener: &TcpListener) -> (TcpStream, String) {
    let mut server = listener.accept().await.unwrap().0;
    let seen = head(&mut server).await;
    (server, seen)
}

fn remove(kind: &'static str) -> impl FnOnce(&mut World) {
    move |world| world.0.retain(|it| it["kind"] != kind)
}

/// Gives the Secret `key` a certificate of a new authority.
fn new_certificate(world: &mut World) -> Authority {
    let authority = Authority::generate("test").unwrap();
    let leaf = Leaf {
        usage: Usage::Server,
        dns_names: vec!["h.test".to_owned()],
        ..Leaf::client("h", None)
    };
    let pair = authority.issue(&leaf).unwrap();
    let [certificate, key] = [pair.certificate, pair.key].map(|pem| BASE64.encode(pem.as_bytes()));
    remove("Secret")(world);
    world.add("Secret ns/key {}")["data"] = json!({"tls.crt": certificate, "tls.key": key});
    authority
}

/// The status of the proxy's own answer to a GET, or `None` if the connection fails.
async fn status(client: &mut Stream) -> Option<String> {
    client.write_all(GET.replace("GET", "HEAD").as_bytes()).await.ok()?;
    let mut answer = Vec::new();
    while !answer.ends_with(b"\r\n\r\n") {
        answer.push(client.read_u8().await.ok()?);
    }
    Some(String::from_utf8_lossy(&answer[9..12]).into_owned())
}

#[tokio::test]
async fn a_running_response_outlives_its_route_but_not_its_grant() {
    let upgrade = "connection: upgrade\r\nupgrade: websocket\r\n\r\n";
    for (request, answer) in [
        (GET.to_owned(), "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n".to_owned()),
        (
            GET.replace("\r\n\r\n", &format!("\r\n{upgrade}")),
            format!("HTTP/1.1 101 OK\r\n{upgrade}"),
        ),
    ] {
        let mut world =
            World::of(&[WEB, GRANT, &TO_A.replace("port: 80", "port: 80, namespace: other")]);
        let back = backend(&mut world, "other/a").await;
        let mut proxy = Proxied::start(world, 80).await;
        let mut client = proxy.send(&request).await;
        let (mut server, _) = accept(&back).await;
        server.write_all(answer.as_bytes()).await.unwrap();
        head(&mut client).await;
        proxy.change(remove("HTTPRoute"));
        server.write_all(b"x").await.unwrap();
        assert_eq!(client.read_u8().await.unwrap(), b'x');
        proxy.change(remove("ReferenceGrant"));
        assert!(client.read_u8().await.is_err() && server.read_u8().await.is_err());
    }
}

#[tokio::test]
async fn a_withdrawn_grant_counts_before_the_next_pass() {
    let mut world =
        World::of(&[WEB, GRANT, &TO_A.replace("port: 80", "port: 80, namespace: other")]);
    let _back = backend(&mut world, "other/a").await;
    let proxy = Proxied::start(world, 80).await;
    proxy.grants.send_replace(Grants::default());
    assert!(head(&mut proxy.send(GET).await).await.starts_with("HTTP/1.1 500"));
}

#[tokio::test]
async fn an_unknown_filter_closes_its_rule_and_no_wider_one_takes_over() {
    let guarded = "HTTPRoute ns/g {rules: [{matches: [{path: {value: /admin}}], filters: [{type: ExternalAuth}], \
                   backendRefs: [{name: a, port: 80}]}]}";
    let mut world = World::of(&[WEB, TO_A, guarded]);
    let _back = backend(&mut world, "ns/a").await;
    let proxy = Proxied::start(world, 80).await;
    for (path, code) in
        [("/admin", 500), ("/x/../admin/y", 500), ("/admin;x", 400), ("/admin%2Fy", 400)]
    {
        let answer = head(&mut proxy.send(&GET.replacen('/', path, 1)).await).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {code}")), "{path}: {answer}");
    }
}

#[tokio::test]
async fn a_mirror_gets_the_body_and_holds_nobody_up() {
    let filter = "filters: [{type: RequestMirror, requestMirror: {backendRef: {name: b, port: 80}}}], backendRefs";
    let mut world = World::of(&[WEB, &TO_A.replace("backendRefs", filter)]);
    let (main, mirror) = (backend(&mut world, "ns/a").await, backend(&mut world, "ns/b").await);
    let proxy = Proxied::start(world, 80).await;
    let mut client = proxy.send("PUT /p HTTP/1.1\r\nhost: h\r\ncontent-length: 1\r\n\r\nx").await;
    let (mut server, _) = accept(&main).await;
    assert_eq!(server.read_u8().await.unwrap(), b'x');
    server.write_all(b"HTTP/1.1 204 OK\r\n\r\n").await.unwrap();
    assert!(head(&mut client).await.starts_with("HTTP/1.1 204"));
    let (mut copy, seen) = accept(&mirror).await;
    assert!(seen.starts_with("PUT /p ") && copy.read_u8().await.unwrap() == b'x', "{seen}");
}

#[tokio::test]
async fn a_new_certificate_drops_no_connection_and_a_missing_one_ends_the_service() {
    let mut world = World::of(&[SECURE]);
    let mut authority = new_certificate(&mut world);
    let mut proxy = Proxied::start(world, 443).await;
    let mut old = proxy.connect(&authority, None).await.unwrap();
    proxy.change(|world| authority = new_certificate(world));
    let mut new = proxy.connect(&authority, None).await.unwrap();
    assert_eq!([status(&mut old).await.unwrap(), status(&mut new).await.unwrap()], ["404"; 2]);
    proxy.change(remove("Secret"));
    assert_eq!(status(&mut old).await.unwrap(), "503");
    assert!(proxy.connect(&authority, None).await.is_err());
}

#[tokio::test]
async fn a_connection_from_before_a_demand_for_certificates_has_to_meet_it() {
    let mut world = World::of(&[SECURE]);
    let (servers, clients) = (new_certificate(&mut world), Authority::generate("clients").unwrap());
    let mut proxy = Proxied::start(world, 443).await;
    let mut nameless = proxy.connect(&servers, None).await.unwrap();
    let trust = |authority: &Authority| {
        let pem = authority.certificate_pem().to_owned();
        move |world: &mut World| {
            world.0.retain(|it| it["kind"] != "ConfigMap" && it["kind"] != "Gateway");
            world.add("ConfigMap ns/ca {}")["data"] = json!({"ca.crt": pem});
            let validation = json!({"caCertificateRefs": [{"kind": "ConfigMap", "name": "ca"}]});
            world.add(SECURE)["spec"]["tls"] =
                json!({"frontend": {"default": {"validation": validation}}});
        }
    };
    proxy.change(trust(&clients));
    assert_eq!(status(&mut nameless).await.unwrap(), "421");
    assert_eq!(status(&mut proxy.connect(&servers, None).await.unwrap()).await, None);
    let identity = clients.issue(&Leaf::client("ann", None)).unwrap();
    let mut known = proxy.connect(&servers, Some(&identity)).await.unwrap();
    assert_eq!(status(&mut known).await.unwrap(), "404");
    proxy.change(trust(&servers));
    assert_eq!(status(&mut known).await.unwrap(), "421");
}

#[tokio::test]
async fn the_server_of_a_tcp_route_may_speak_first() {
    let gateway = "Gateway ns/web {listeners: [{name: l, port: 25, protocol: TCP}]}";
    let mut world = World::of(&[gateway, &TO_A.replace("HTTP", "TCP")]);
    let back = backend(&mut world, "ns/a").await;
    let proxy = Proxied::start(world, 25).await;
    let mut client = proxy.send("").await;
    back.accept().await.unwrap().0.write_all(b"2").await.unwrap();
    assert_eq!(client.read_u8().await.unwrap(), b'2');
}

#[tokio::test]
async fn nothing_reaches_a_backend_behind_the_guard_of_another_controller() {
    let guard = "AuthorizationPolicy ns/p {targetRefs: [{kind: Gateway, name: web}]}";
    let mut world = World::of(&[WEB, TO_A, guard]);
    let _back = backend(&mut world, "ns/a").await;
    let proxy = Proxied::start(world, 80).await;
    assert!(head(&mut proxy.send(GET).await).await.starts_with("HTTP/1.1 500"));

    let gateway = "Gateway ns/web {listeners: [{name: l, port: 25, protocol: TCP}]}";
    let mut world = World::of(&[gateway, &TO_A.replace("HTTP", "TCP"), guard]);
    let back = backend(&mut world, "ns/a").await;
    let proxy = Proxied::start(world, 25).await;
    let mut client = proxy.send("").await;
    tokio::select! {
        read = client.read_u8() => assert!(read.is_err()),
        _ = back.accept() => panic!("the connection was passed on"),
    }
}
