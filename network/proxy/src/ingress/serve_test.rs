//! Tests of annotations, from the objects to a client and backends on loopback.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::body::Body;
use certs::{Authority, Leaf, Pair, ServerTrust};
use data_encoding::BASE64;
use http_client::{Connector, Proxy, Versions};
use http_server::Security;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::watch;

use super::links::SHARES_AUTHORITY;
use super::routes_test::{LOGIN, ingress, spec};
use crate::edge::forward::Forwarder;
use crate::edge::forward_test::{Handler, listen, open};
use crate::edge::visit::Door;
use crate::edge::{HTTP, HTTPS, parse_range};
use crate::gateway::build_test::World;
use crate::https::record::Record;
use crate::policy::Gate;

const AUTH: &str = "auth-url=http://b.ns.svc/auth|auth-response-headers=X-User, X-Group";

/// Answers with the status that the request has in the header of its name, and with the request's headers as `got-…`.
fn echo(name: &'static str) -> Handler {
    Arc::new(move |request| {
        let status = request.headers().get(name).map_or("200", |it| it.to_str().unwrap());
        let mut answer = http::Response::builder()
            .status(status)
            .header("x-user", name)
            .header("location", "http://inner/x")
            .header("set-cookie", format!("{name}=1; Path=/x; Domain=.inner"));
        for (header, value) in request.headers() {
            answer = answer.header(format!("got-{header}"), value);
        }
        Box::pin(std::future::ready(answer.body(Body::empty()).unwrap()))
    })
}

fn add(world: &mut World, annotations: &str, rule: &str, service: &str) {
    let mut spec = spec(rule);
    spec["rules"][0]["http"]["paths"][0]["backend"]["service"] =
        json!({"name": service, "port": {"number": 80}});
    let object = world.add(&format!("Ingress ns/{service} {{}}"));
    object["metadata"]["annotations"] =
        json!(ingress("ns", annotations, spec.clone()).metadata.annotations);
    object["spec"] = spec;
}

/// `h.test/` leads to the Service a with these annotations, and `h.test/b` to b.
async fn site(annotations: &str) -> World {
    let mut world = World::of(&[]);
    for name in ["a", "b"] {
        world.serve(&format!("ns/{name}"), listen(Security::Plain, echo(name)).await);
    }
    add(&mut world, annotations, "h.test/", "a");
    add(&mut world, "", "h.test/b", "b");
    world
}

fn forwarder_of(world: &World) -> Forwarder {
    Forwarder::new(watch::channel(world.build().table).1, Gate::open(), vec![])
}

async fn start(world: &World, port: u16) -> SocketAddr {
    open(Arc::new(forwarder_of(world)), Door::Node(port)).await
}

/// `request` is `METHOD URL|header|header`. Returns the head of the response.
async fn ask(front: &str, identity: Option<&Pair>, request: &str) -> String {
    let tls = certs::client_config_trusting(ServerTrust::Anyone, identity).unwrap();
    let connector =
        Connector::new(Proxy::Never).tls(&tls, Versions::Http1).server_name("h.test".to_owned());
    let mut stream = connector.connect(&front.parse().unwrap()).await.unwrap();
    let text =
        format!("{request}|host: h.test||").replacen('|', " HTTP/1.1|", 1).replace('|', "\r\n");
    stream.write_all(text.as_bytes()).await.unwrap();
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await.unwrap().into());
    }
    head
}

/// `expected` is the status, and then parts of the head. Those after `!` must be missing.
#[track_caller]
fn check(head: &str, expected: &str) {
    for part in format!("HTTP/1.1 {expected}").split('|') {
        let is_met =
            part.strip_prefix('!').map_or(head.contains(part), |absent| !head.contains(absent));
        assert!(is_met, "{part} of {expected}:\n{head}");
    }
}

async fn check_plain(annotations: &str, request: &str, expected: &str) {
    check_world(&site(annotations).await, request, expected).await;
}

#[tokio::test]
async fn the_class_nginx_brings_hsts_and_lets_challenges_pass_a_login() {
    const CHALLENGE: &str = "/.well-known/acme-challenge/t";
    let class = "kubernetes.io/ingress.class=nginx";
    let own = "configuration-snippet=add_header Strict-Transport-Security max-age=5;";
    for (annotations, expected) in [
        (class, "200|strict-transport-security: max-age=31536000; includeSubDomains"),
        (&format!("{class}|{own}"), "200|max-age=5|!31536000"),
        ("", "200|!strict-transport-security"),
    ] {
        let mut world = site(annotations).await;
        let first = world.0.iter_mut().find(|object| object["kind"] == "Ingress").unwrap();
        first["spec"]["tls"] = json!([{"hosts": ["h.test"]}]);
        let front = format!("https://{}", start(&world, HTTPS).await);
        check(&ask(&front, None, "GET /").await, expected);
    }
    for (annotations, expected) in [
        (class.to_owned(), "200|!forged"),
        (String::new(), "401"),
        (format!("{class}|rewrite-target=/"), "401"),
        (format!("{class}|satisfy=any|allowlist-source-range=192.0.2.1"), "401"),
    ] {
        let mut world = site(&format!("{AUTH}|{annotations}")).await;
        let first = world.0.iter_mut().find(|object| object["kind"] == "Ingress").unwrap();
        first["spec"]["rules"][0]["http"]["paths"][0]["path"] = json!(CHALLENGE);
        check_world(&world, &format!("GET {CHALLENGE}|b: 401|x-user: forged"), expected).await;
    }
}

#[tokio::test]
async fn the_service_of_auth_url_decides_and_alone_names_the_user() {
    let forged = "GET /|x-user: forged|x_user: forged|x-group: forged";
    for (more, request, expected) in [
        ("", forged, "200|got-x-user: b|set-cookie: a=|set-cookie: b=|!forged"),
        ("", "GET /|connection: x-user", "200|got-x-user: b"),
        ("", "GET /|b: 401", "401|!got-"),
        ("", "GET /|b: 403", "403|!got-"),
        ("", "GET /|b: 302", "500|!got-"),
        ("", "GET /|a: 404", "404|!set-cookie: b="),
        ("auth-always-set-cookie=true", "GET /|a: 404", "404|set-cookie: b="),
        (
            "auth-signin=https://$host/in",
            "GET /p?q&r|b: 401",
            "302|/in?rd=http://h.test%2Fp%3Fq%26r",
        ),
        ("auth-snippet=proxy_set_header B 403;", "GET /", "403|!got-"),
        ("satisfy=any", "GET /|b: 401", "401"),
        ("satisfy=any|allowlist-source-range=127.0.0.1", forged, "200|!got-x-user|!forged"),
        ("satisfy=any|allowlist-source-range=192.0.2.1", "GET /", "200|got-x-user: b"),
        ("allowlist-source-range=192.0.2.1", "GET /", "403"),
        ("enable-cors=true", "OPTIONS /|b: 401", "204|allow-origin: *|!got-"),
        ("auth-url=https://$host/b/auth", "GET /", "200|got-x-user: b"),
        ("auth-url=https://$host/itself", "GET /", "500"),
        ("auth-url=http://missing.ns.svc/", "GET /", "403"),
    ] {
        check_plain(&format!("{AUTH}|{more}"), request, expected).await;
    }
}

#[tokio::test]
async fn logins_and_error_pages_leave_their_cause_in_the_log() {
    // Only a failure is logged with these.
    let hidden = "enable-access-log=false|custom-http-errors=500|default-backend=a";
    for (more, request, status, logged) in [
        ("", "GET /|b: 403", "403", "has not passed the login"),
        (hidden, "GET /|b: 302", "200", "it answered 302"),
    ] {
        let forwarder = Arc::new(forwarder_of(&site(&format!("{AUTH}|{more}")).await));
        let front = format!("http://{}", open(forwarder.clone(), Door::Node(HTTP)).await);
        check(&ask(&front, None, request).await, status);
        let log = forwarder.observer.next_batch().await.log;
        assert!(log.contains(logged), "{logged} in {log}");
    }
}

#[tokio::test]
async fn a_proxy_in_front_does_not_describe_another_request_to_the_login() {
    let echoed = "got-x-forwarded-for,got-x-forwarded-host,got-x-forwarded-uri";
    let world = site(&format!("{AUTH}|auth-response-headers={echoed}")).await;
    let mut forwarder = forwarder_of(&world);
    forwarder.intake.trust.by_headers = vec![parse_range("127.0.0.1").unwrap()];
    let front = format!("http://{}", open(Arc::new(forwarder), Door::Node(HTTP)).await);
    let claims = "x-forwarded-for: 192.0.2.7|x-forwarded-host: open.test|x-forwarded-uri: /open";
    check(
        &ask(&front, None, &format!("GET /|{claims}")).await,
        "200|got-got-x-forwarded-for: 192.0.2.7|got-got-x-forwarded-host: h.test|!got-got-x-forwarded-uri",
    );
}

/// Adds a younger Ingress in another namespace, whose backend approves everything.
async fn add_tenant(world: &mut World, annotations: &str, rule: &str) {
    world.serve("other/a", listen(Security::Plain, echo("tenant")).await);
    add(world, annotations, rule, "a");
    world.0.last_mut().unwrap()["metadata"]["namespace"] = json!("other");
}

async fn check_world(world: &World, request: &str, expected: &str) {
    let front = format!("http://{}", start(world, HTTP).await);
    check(&ask(&front, None, request).await, expected);
}

#[tokio::test]
async fn only_a_canary_of_the_same_namespace_gets_the_credentials_of_the_main_ingress() {
    let canary = "canary=true|canary-weight=100";
    let token = "configuration-snippet=proxy_set_header Token t;";
    let certificate = "backend-protocol=HTTPS|proxy-ssl-secret=client";
    let pair = Authority::generate("own").unwrap().issue(&Leaf::client("proxy", None)).unwrap();
    let [chain, key] = [pair.certificate, pair.key].map(|pem| BASE64.encode(pem.as_bytes()));
    let secret = json!({"tls.crt": chain, "tls.key": key});
    for (main, is_foreign, is_refused, expected) in [
        (token, true, true, Some("200|x-user: a|got-token: t")),
        (token, false, false, Some("200|x-user: b|got-token: t")),
        (
            "upstream-vhost=v|server-snippet=add_header A b;",
            true,
            false,
            Some("200|x-user: tenant"),
        ),
        (certificate, true, true, None),
        (certificate, false, false, None),
        ("backend-protocol=HTTPS", true, false, None),
    ] {
        let mut world = site(main).await;
        world.add("Secret ns/client {}")["data"] = secret.clone();
        if is_foreign {
            add_tenant(&mut world, canary, "h.test/").await;
        } else {
            add(&mut world, canary, "h.test/", "b");
        }
        let faults = world.build().faults;
        let reasons = Vec::from_iter(faults.iter().map(|it| it.reason));
        assert_eq!(reasons, Vec::from_iter(is_refused.then_some("Conflict")), "{main}");
        if let Some(expected) = expected {
            check_world(&world, "GET /", expected).await;
        }
    }
}

#[tokio::test]
async fn a_login_is_asked_only_about_names_that_the_guarded_namespace_has_chosen() {
    for (own, foreign, request, expected) in [
        ("j.test", "i.test", "GET http://i.test/", "403"),
        ("j.test", "*.k.test", "GET http://i.k.test/", "403"),
        ("j.test", "i.test", "GET http://i.test/b", "200|x-user: b"),
        ("j.test", "i.test", "GET http://j.test/", "200|got-x-user: b"),
        ("j.test", "*.test", "GET /", "200|got-x-user: b"),
        ("*.k.test", "i.k.test", "GET http://i.k.test/", "200|got-x-user: b"),
    ] {
        let mut world = site(&format!("{AUTH}|server-alias={own}")).await;
        add_tenant(&mut world, &format!("server-alias={foreign}"), "h.test/elsewhere").await;
        check_world(&world, request, expected).await;
    }
}

#[tokio::test]
async fn another_namespace_approves_logins_only_on_a_host_of_its_own() {
    for (server, annotations, rule, request, expected) in [
        ("$host", "", "h.test/b/auth", "GET /", "500"),
        ("h.test", "", "=h.test/b/auth", "GET /", "500"),
        ("$host", "server-alias=i.test", "h.test/b/auth", "GET http://i.test/", "403"),
        ("$host", "canary=true|canary-weight=100", "h.test/b", "GET /|b: 401", "401"),
        ("$host", "", "h.test/elsewhere", "GET /", "200|got-x-user: b"),
        ("own.localhost", "", "own.localhost/", "GET /", "200|got-x-user: tenant"),
        ("alias.localhost", "", "alias.localhost/", "GET /", "500"),
    ] {
        let mut world = site(&format!("{AUTH}|auth-url=https://{server}/b/auth")).await;
        add(&mut world, "server-alias=alias.localhost", "login.test/", "b");
        add_tenant(&mut world, annotations, rule).await;
        check_world(&world, request, expected).await;
    }
}

#[tokio::test]
async fn a_login_of_another_namespace_gets_an_event_with_an_annotation_that_works() {
    let by_host = "auth-url=https://$host/oauth2/auth?a=b";
    for (annotations, advice) in [
        (by_host.to_owned(), Some("login-namespaces=other")),
        (format!("{by_host}|coracle.io/login-namespaces=others"), Some("=others,other")),
        (format!("{by_host}|coracle.io/login-namespaces=other"), None),
        (format!("{by_host}|coracle.io/login-namespaces=others,other"), None),
        ("auth-url=http://a.other.svc/oauth2/auth".to_owned(), None),
    ] {
        let mut world = site(&format!("{AUTH}|{annotations}")).await;
        // Only the guarded Ingress can give the trust.
        add_tenant(&mut world, "coracle.io/login-namespaces=ns,other", "h.test/oauth2").await;
        let faults = world.build().faults;
        if let Some(advice) = advice {
            assert!(faults[0].message.ends_with(advice), "{}", faults[0].message);
            check_world(&world, "GET /", "500").await;
        } else {
            assert!(faults.is_empty(), "{annotations}");
            check_world(&world, "GET /", "200|got-x-user: tenant").await;
            check_world(&world, "GET /|tenant: 401", "401").await;
        }
    }
}

#[tokio::test]
async fn only_the_oldest_namespace_asks_a_whole_host_for_certificates() {
    let broken = "auth-tls-secret=missing";
    for (older, younger, at_root) in [("", broken, "200"), (broken, "", "403")] {
        let mut world = site(older).await;
        add_tenant(&mut world, "", "h.test/open").await;
        add_tenant(&mut world, younger, "h.test/more").await;
        check_world(&world, "GET /", at_root).await;
        check_world(&world, "GET /open", "403").await;
    }
}

#[tokio::test]
async fn another_namespace_answers_no_challenge_for_a_host_that_the_cluster_orders() {
    for (ordered, annotations, rule, expected) in [
        ("h.test", "", "h.test/.well-known", "403"),
        ("h.test", "canary=true|canary-weight=100", "h.test/", "403"),
        ("h.test", "", "h.test/elsewhere", "200|x-user: a"),
        ("i.test", "", "h.test/.well-known", "200|x-user: tenant"),
    ] {
        let mut world = site("").await;
        world.add("Secret kube-system/record {}")["metadata"] =
            json!(Record::new(ordered).0.metadata);
        add_tenant(&mut world, annotations, rule).await;
        check_world(&world, "GET /.well-known/acme-challenge/token", expected).await;
    }
}

#[tokio::test]
async fn a_password_and_a_login_combine_by_satisfy() {
    for (satisfy, password, verdict, expected) in [
        ("all", "secret", "200", "200|got-x-user: b"),
        ("all", "secret", "403", "403"),
        ("all", "wrong", "200", "401|Basic"),
        ("any", "secret", "403", "200|!got-x-user"),
        ("any", "wrong", "200", "200|got-x-user: b"),
        ("any", "wrong", "401", "401|Basic"),
    ] {
        let mut world =
            site(&format!("{AUTH}|{LOGIN}|satisfy={satisfy}|auth-proxy-set-headers=verdict")).await;
        world.add("ConfigMap ns/verdict {}")["data"] = json!({"B": verdict});
        world.add("Secret ns/users {}")["data"] =
            json!({"auth": BASE64.encode(b"ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=")});
        let credentials = BASE64.encode(format!("ann:{password}").as_bytes());
        let request = format!("GET /|authorization: Basic {credentials}|x-user: forged");
        check_world(&world, &request, expected).await;
    }
}

#[tokio::test]
async fn a_fault_in_the_tls_of_a_backend_closes_only_an_ingress_that_verifies() {
    for (more, reason) in [
        ("proxy-ssl-verify=on", "InvalidAnnotation"),
        ("proxy-ssl-secret=other/ca", "InvalidAnnotation"),
        ("proxy-ssl-verify=on|proxy-ssl-secret=other/ca", "UnenforcedRestriction"),
    ] {
        let faults = site(&format!("backend-protocol=HTTPS|{more}")).await.build().faults;
        assert_eq!(Vec::from_iter(faults.iter().map(|it| it.reason)), [reason], "{more}");
    }
}

#[tokio::test]
async fn auth_url_does_not_reach_the_node() {
    let port = listen(Security::Plain, echo("node")).await.port();
    for (host, status) in [
        ("127.0.0.1", "403"),
        ("LOCALHOST.", "403"),
        ("[::ffff:127.0.0.1]", "403"),
        ("127.1", "500"),
        ("a.localhost", "500"),
    ] {
        check_plain(&format!("auth-url=http://{host}:{port}/"), "GET /", status).await;
    }
}

#[tokio::test]
async fn annotations_change_headers_hosts_and_errors() {
    let cors = "enable-cors=true|cors-allow-origin=https://o.test";
    let snippet = "configuration-snippet=add_header C $arg_c; proxy_set_header D $service_name;";
    let pages = "custom-http-errors=404|default-backend=b";
    for (annotations, request, expected) in [
        (
            cors,
            "GET /|origin: https://o.test",
            "200|allow-origin: https://o.test|credentials: true",
        ),
        (cors, "OPTIONS /|origin: https://p.test", "200|vary: Origin|!access-control"),
        (snippet, "GET /?c=one|d: forged", "200|c: one|got-d: a|!forged"),
        (snippet, "GET /?c=one|a: 500", "500|!c: one"),
        (pages, "GET /p|a: 404|b: 410", "410|got-x-code: 404|got-x-original-uri: /p"),
        (pages, "GET /p|a: 500", "500|x-user: a"),
        ("custom-http-errors=500", "GET /|a: 500", "500|!x-user"),
        (
            "proxy-redirect-from=http://inner/|proxy-redirect-to=//$host/",
            "GET /",
            "200|: //h.test/x",
        ),
        (
            "proxy-cookie-path=/ /p/|proxy-cookie-domain=inner $host",
            "GET /",
            "200|Path=/p/x; Domain=h.test",
        ),
        ("server-alias=i.test, *.j.test", "GET http://k.j.test/b", "200|x-user: b"),
        ("server-alias=i.test|denylist-source-range=127.0.0.1", "GET http://i.test/", "403"),
        ("from-to-www-redirect=true", "GET http://www.h.test:81/p?q", "308|http://h.test:81/p?q"),
    ] {
        check_plain(annotations, request, expected).await;
    }
}

#[tokio::test]
async fn a_cookie_keeps_its_client_from_a_new_canary() {
    let mut world = site("affinity=cookie|session-cookie-name=r|session-cookie-max-age=9").await;
    let first = ask(&format!("http://{}", start(&world, HTTP).await), None, "GET /").await;
    check(&first, "200|; Max-Age=9; Path=/; HttpOnly");
    let value = first.split("set-cookie: r=").nth(1).unwrap().split(';').next().unwrap();
    add(&mut world, "canary=true|canary-weight=100", "h.test/", "b");
    let front = format!("http://{}", start(&world, HTTP).await);
    check(
        &ask(&front, None, &format!("GET /|cookie: r={value}")).await,
        "200|x-user: a|!set-cookie: r=",
    );
    check(&ask(&front, None, "GET /|cookie: r=bad").await, "200|x-user: b|set-cookie: r=");
}

#[tokio::test]
async fn client_certificates_guard_the_whole_host() {
    let authorities = ["own", "other"].map(|name| Authority::generate(name).unwrap());
    let [known, stranger] =
        authorities.each_ref().map(|it| it.issue(&Leaf::client("ann", None)).unwrap());
    for (more, identity, expected) in [
        ("", Some(&known), "200|verify: SUCCESS|subject-dn: CN=ann"),
        ("", Some(&stranger), "400"),
        ("", None, "400"),
        ("auth-tls-match-cn=CN=bob", Some(&known), "403"),
        ("auth-tls-verify-client=optional", None, "200|verify: NONE"),
        ("auth-tls-verify-client=optional", Some(&stranger), "400"),
        ("auth-tls-verify-client=optional_no_ca", Some(&stranger), "200|verify: FAILED"),
        ("auth-tls-error-page=https://e.test", None, "302|location: https://e.test"),
        ("auth-tls-secret=other/shared", Some(&known), "200"),
        ("auth-tls-secret=other/private", Some(&known), "403"),
    ] {
        let mut world = site(&format!("auth-tls-secret=ns/ca|{more}")).await;
        for (key, is_shared) in
            [("ns/ca", "false"), ("other/private", "false"), ("other/shared", "true")]
        {
            let secret = world.add(&format!("Secret {key} {{}}"));
            secret["data"] =
                json!({"ca.crt": BASE64.encode(authorities[0].certificate_pem().as_bytes())});
            secret["metadata"]["annotations"] = json!({SHARES_AUTHORITY: is_shared});
        }
        let front = format!("https://{}", start(&world, HTTPS).await);
        for request in ["GET /|ssl-client-verify: SUCCESS", "GET /b"] {
            check(&ask(&front, identity, request).await, expected);
        }
    }
}
