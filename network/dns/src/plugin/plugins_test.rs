//! Plug-ins through a server on loopback.

use std::sync::Arc;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};

use crate::server::Page;
use crate::testing::{TestServer, padding, question};
use crate::wire::{Edns, Message, Rcode, Size, decode, encode, flag};

const ZONE: &str = "$TTL 9\n@ SOA ns me 1 2 3 4 5\n@ NS ns\nns A 192.0.2.1\nwww CNAME ns\n\
                    *.any A 192.0.2.2\nsub NS ns.sub\nns.sub A 192.0.2.3\n";

/// A template that answers every question for an address with `192.0.2.{last}`.
fn answering(last: u8) -> String {
    format!("template IN A {{ answer \"{{{{ .Name }}}} 60 A 192.0.2.{last}\" }}")
}

#[tokio::test]
async fn local_data_and_rewrites_answer() {
    let mut server = TestServer::new("errors");
    server
        .files
        .extend([("db".into(), ZONE.into()), ("h".into(), "192.0.2.7 A.test # b.test".into())]);
    let file = "file /etc/coredns/db test";
    let template = r#"template IN A test {
        match ^ip-(?P<a>\w+)-(\d+)\.test
        answer "{{ .Name }} 7 IN A 192.0.{{ parseInt .Group.a 16 8 }}.{{ index .Match 2 }}"
    }"#;
    let regex =
        "rewrite stop {\nname regex (.*)\\.x {1}.test\nanswer name (.*)\\.test {1}.x\n}\nhosts h";
    for (plugins, question, expected) in [
        ("hosts h", "a.test A", "NOERROR; a.test. 3600 192.0.2.7"),
        ("hosts h", "a.test AAAA", "NOERROR"),
        ("hosts h", "b.test A", "SERVFAIL"),
        (
            "hosts h { ttl 1 }",
            "7.2.0.192.in-addr.arpa PTR",
            "NOERROR; 7.2.0.192.in-addr.arpa. 1 a.test.",
        ),
        ("hosts h { ::2 b.test }", "b.test AAAA", "NOERROR; b.test. 3600 ::2"),
        ("file db test\nhosts h { fallthrough }", "b.test A", "NXDOMAIN; test. 5 SOA"),
        (
            file,
            "www.test A",
            "NOERROR; www.test. 9 ns.test.; ns.test. 9 192.0.2.1; test. 9 ns.test.",
        ),
        (file, "a.b.any.test A", "NOERROR; a.b.any.test. 9 192.0.2.2; test. 9 ns.test."),
        (file, "any.test A", "NOERROR; test. 5 SOA"),
        (file, "a.sub.test A", "NOERROR; sub.test. 9 ns.sub.test.; ns.sub.test. 9 192.0.2.3"),
        (file, "test AXFR", "REFUSED"),
        (template, "ip-0a-5.test A", "NOERROR; ip-0a-5.test. 7 192.0.10.5"),
        (template, "ip-0a-500.test A", "SERVFAIL"),
        ("template ANY AAAA { rcode NXDOMAIN }", "a.test AAAA", "NXDOMAIN"),
        ("rewrite name b.x a.test\nhosts h", "B.x A", "NOERROR; B.x. 3600 192.0.2.7"),
        (
            "rewrite name suffix .x .test answer auto\nhosts h",
            "a.x A",
            "NOERROR; a.x. 3600 192.0.2.7",
        ),
        (regex, "a.x A", "NOERROR; a.x. 3600 192.0.2.7"),
        (
            "rewrite type MX A\nrewrite ttl a.test 2\nhosts h",
            "a.test MX",
            "NOERROR; a.test. 3600 192.0.2.7",
        ),
        (
            "rewrite continue type MX A\nrewrite ttl a.test -2\nhosts h",
            "a.test MX",
            "NOERROR; a.test. 2 192.0.2.7",
        ),
        ("rewrite rcode prefix b SERVFAIL NXDOMAIN\nhosts h", "b.test A", "NXDOMAIN"),
    ] {
        server.configure(plugins);
        assert_eq!(server.ask(question).await, expected, "{question} with {plugins}");
    }
}

#[tokio::test]
async fn a_fault_names_its_line_and_changes_nothing() {
    let mut server = TestServer::new(&answering(1));
    server.files.insert("db".into(), "\n@ A 1.2.3".into());
    for (text, expected) in [
        ("", "1: there is no server block"),
        (".:0 {\nerrors\n", "1: this { is not closed"),
        (".:0 {\nlog \"\n}", "2: a quote is not closed"),
        (".:0 {\n\nproxy . a\n}", "3: proxy: no such plugin"),
        (".:0 {\ncache\ncache\n}", "3: cache: a server block can have it only once"),
        (".:0 {\nhealth {\nlameduck soon\n}\n}", "3: lameduck: \"soon\" is not a duration"),
        (".:0 {\nforward . ::1 {\npolicy best\n}\n}", "3: \"policy best\" is not supported"),
        (".:0 {\nforward . dns.test\n}", "2: forward: \"dns.test\" is not an IP address"),
        (".:0 {\nfile db\n}", "2: file: db: line 2: \"1.2.3\""),
        (".:0 {\nrewrite name regex ( a\n}", "2: rewrite: regex parse error"),
        (".:0 {\nbind 127.0.0.2\n}", "2: bind: leave out the address"),
        (".:0 { log }\n.:0 { log }", "2: .:0: another block serves"),
        ("a:0 b:0 {\nhealth a b\npprof\nproxy\n}", "2: 2 settings are refused:\n  line 2: "),
        ("tls://.:0 { log }", "1: \"tls://.:0\" is not supported"),
    ] {
        let fault = server.load(text).expect_err(text).to_string();
        assert!(fault.starts_with(expected), "{fault}");
    }
    assert_eq!(server.ask("a A").await, "NOERROR; a. 60 192.0.2.1");
}

#[tokio::test]
async fn forward_follows_zones_and_policies() {
    let upstreams = [1, 2].map(|last| TestServer::new(&answering(last)));
    let [one, two] = upstreams.each_ref().map(TestServer::address);
    // A bound socket that does not listen refuses connections, and keeps its port from others.
    let closed = tokio::net::TcpSocket::new_v4().expect("a socket");
    closed.bind(([127, 0, 0, 1], 0).into()).expect("a port");
    let dead = closed.local_addr().expect("bound");
    let mut server = TestServer::new("errors");
    server.files.insert("resolv".into(), format!("# none\nnameserver {two}\n"));
    for (plugins, expected) in [
        (format!("forward . {one} {two} {{ policy round_robin }}"), [1, 2, 1, 2]),
        (format!("forward . {dead} {two} {one} {{\npolicy sequential\nforce_tcp\n}}"), [2; 4]),
        (format!("forward . {one} {{ except test }}\nforward . resolv"), [2; 4]),
        (format!("cache {{ keepttl }}\nforward . {one} {two} {{ policy round_robin }}"), [1; 4]),
        (format!("forward . {one}\n}}\ntest:0 {{\nloop\nforward . {two}"), [2; 4]),
    ] {
        server.configure(&plugins);
        for last in expected {
            assert_eq!(
                server.ask("a.test A").await,
                format!("NOERROR; a.test. 60 192.0.2.{last}"),
                "{plugins}"
            );
        }
    }
}

#[tokio::test]
async fn forward_verifies_a_tls_server() {
    let upstream = TestServer::new(&answering(1));
    let issuer = certs::Authority::generate("test").expect("an authority");
    let dns_names = vec!["dot.test".to_owned()];
    let leaf =
        certs::Leaf { usage: certs::Usage::Server, dns_names, ..certs::Leaf::client("dot", None) };
    let (authority, pair) =
        (issuer.certificate_pem().to_owned(), issuer.issue(&leaf).expect("a pair"));
    let tls =
        certs::server_config(&pair, &authority, certs::ClientAuth::Optional, &[]).expect("TLS");
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let (front, back) = (listener.local_addr().expect("bound"), upstream.address());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            if let Ok(mut stream) =
                tokio_rustls::TlsAcceptor::from(Arc::clone(&tls)).accept(stream).await
            {
                let mut plain = TcpStream::connect(back).await.expect("listening");
                let _ = tokio::io::copy_bidirectional(&mut stream, &mut plain).await;
            }
        }
    });
    let mut server = TestServer::new("errors");
    server.files.insert("ca".into(), authority);
    for (name, expected) in [("other.test", "SERVFAIL"), ("dot.test", "NOERROR; a. 60 192.0.2.1")] {
        server.configure(&format!("forward . tls://{front} {{\ntls ca\ntls_servername {name}\n}}"));
        assert_eq!(server.ask("a A").await, expected);
    }
}

#[tokio::test]
async fn a_query_to_itself_ends_by_loop_detection_or_by_the_limit() {
    let mut server = TestServer::new("errors");
    let own = server.address();
    server.configure(&format!("forward . {own} {{ max_concurrent 20 }}"));
    assert_eq!(server.ask("a A").await, "REFUSED");
    server.configure(&format!("loop\nforward . {own} {{ max_concurrent 20 }}"));
    assert_eq!(server.ask("a A").await, "SERVFAIL");
}

#[tokio::test]
async fn nothing_is_sent_before_a_query_needs_forwarding() {
    let upstream = UdpSocket::bind("127.0.0.1:0").await.expect("a port").into_std().expect("open");
    let address = upstream.local_addr().expect("bound");
    let server = TestServer::new(&format!("loop\nforward . {address}\n{}", answering(1)));
    server.ask("a A").await;
    assert!(upstream.recv(&mut [0; 512]).is_err());
}

#[tokio::test]
async fn pages_tell_health_and_counts_that_survive_a_reload() {
    let plugins = format!("health :0\nready :0\nprometheus :0\n{}", answering(1));
    let mut server = TestServer::new(&plugins);
    server.ask("a A").await;
    server.configure(&plugins);
    let count = r#"coredns_dns_requests_total{family="1",proto="udp",server="dns://:0",type="A",view="",zone="."} 1"#;
    let others =
        ["\ncoredns_reload_failed_total 0\n", "coredns_dns_request_size_bytes_bucket{le=\"+Inf\""];
    let metrics = others.into_iter().chain([count]).map(|line| ("metrics", line));
    for (path, expected) in
        metrics.chain([("health", "\r\nOK"), ("ready", "\r\nOK"), ("x", " 404 ")])
    {
        let port = server.server.page_port(Page::Health).expect("a listener");
        let mut stream = TcpStream::connect(("127.0.0.1", port)).await.expect("listening");
        stream.write_all(format!("GET /{path} HTTP/1.0\r\n\r\n").as_bytes()).await.expect("sent");
        let mut page = String::new();
        stream.read_to_string(&mut page).await.expect("a page");
        assert!(page.contains(expected), "{page}");
    }
}

#[tokio::test]
async fn a_stopped_server_has_freed_its_port() {
    let running = TestServer::new(&answering(1));
    let address = running.address();
    assert!(std::net::UdpSocket::bind(address).is_err());
    running.server.stop().await;
    std::net::UdpSocket::bind(address).expect("the port is free");
}

#[tokio::test]
async fn a_datagram_has_at_most_4096_bytes_in_each_direction() {
    let mut server = TestServer::new("errors");
    let hosts: Vec<String> = (1..=400).map(|last| format!("fd00::{last} a.test\n")).collect();
    server.files.insert("h".into(), hosts.concat());
    server.configure("hosts h");
    let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a port");
    socket.connect(server.address()).await.expect("loopback");
    let exchange = async |length: usize| {
        let mut request = Message::new(question("a.test AAAA"), 0);
        request.edns = Some(Edns { udp_size: u16::MAX, ..Edns::default() });
        request.additionals = vec![padding(&request, length)];
        assert_eq!(socket.send(&encode(&request, Size::STREAM)).await.expect("sent"), length);
        let mut response = Vec::with_capacity(1 << 16);
        socket.recv_buf(&mut response).await.expect("received");
        response
    };
    let response = exchange(4096).await;
    assert!((4000..=4096).contains(&response.len()), "{}", response.len());
    assert!(decode(&response).expect("a message").has(flag::TRUNCATED));
    assert_eq!(u16::from(exchange(4097).await[3] & 0xf), Rcode::FORMERR.0);
}

#[tokio::test]
async fn an_endless_chain_of_aliases_is_followed_eight_times() {
    let server =
        TestServer::new(r#"template IN A { answer "{{ .Name }} 60 CNAME x.{{ .Name }}" }"#);
    let answer = server.ask("a A").await;
    let last = format!("; {0}a. 60 x.{0}a.", "x.".repeat(8));
    assert!(answer.starts_with("NOERROR; a. 60 x.a.;") && answer.ends_with(&last), "{answer}");
}

#[tokio::test]
async fn the_machine_has_its_names_unless_the_corefile_gives_them_away() {
    let upstream = TestServer::new(&answering(2));
    let forward = format!("forward . {}", upstream.address());
    let name = "host.coracle.internal";
    let mut server = TestServer::new(&forward);
    assert_eq!(server.ask(&format!("{name} AAAA")).await, "NOERROR");
    assert!(server.ask(&format!("a.{name} A")).await.ends_with("192.0.2.2"));
    for (corefile, expected) in [
        (format!(".:0 {{\n{forward}\n}}"), "192.0.2.99"),
        (format!(".:0 {{\nhosts {{ 192.0.2.7 {name} }}\n{forward}\n}}"), "192.0.2.7"),
        (format!(".:0 {{\n{forward}\n}}\ninternal:0 {{\n{forward}\n}}"), "192.0.2.2"),
        (format!(".:0 {{\nforward internal {}\n{forward}\n}}", upstream.address()), "192.0.2.2"),
    ] {
        server.load(&corefile).expect(&corefile);
        let answer = server.ask(&format!("{name} A")).await;
        assert!(answer.ends_with(expected), "{corefile}: {answer}");
    }
}

#[tokio::test]
async fn nodes_have_their_names_beside_the_corefiles_own_hosts() {
    let upstream = TestServer::new(&answering(2));
    let mut server = TestServer::new("errors");
    let nodes = "192.0.2.10 one # node\n192.0.2.11 two # node\n";
    server.files.insert("NodeHosts".to_owned(), nodes.to_owned());
    let hosts = "hosts {\n192.0.2.7 two\nfallthrough\n}";
    server.configure(&format!("{hosts}\nforward . {}", upstream.address()));
    for (question, expected) in [
        ("one A", "192.0.2.10"),
        ("one AAAA", "NOERROR"),
        ("two A", "192.0.2.7"),
        ("a.one A", "192.0.2.2"),
    ] {
        let answer = server.ask(question).await;
        assert!(answer.ends_with(expected), "{question}: {answer}");
    }
}

#[tokio::test]
async fn names_below_localhost_lead_to_the_ingress() {
    let upstream = TestServer::new(&answering(2));
    let server = TestServer::new(&format!("forward . {}", upstream.address()));
    for (question, expected) in [
        ("app.localhost A", "192.0.2.98"),
        ("a.b.LOCALHOST A", "192.0.2.98"),
        ("app.localhost AAAA", "NOERROR"),
        ("localhost A", "192.0.2.2"),
        ("app.notlocalhost A", "192.0.2.2"),
    ] {
        let answer = server.ask(question).await;
        assert!(answer.ends_with(expected), "{question}: {answer}");
    }
}
