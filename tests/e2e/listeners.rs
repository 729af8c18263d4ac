//! Every route of every listener, as every kind of client: the table of `listeners.md`.
//! `UPDATE_DOCS=1` writes it.

use std::collections::BTreeMap;
use std::fs;

use serde_json::Value;
use tests::{Cluster, Process, Up, coracle, eventually, isolate_network, openssl, run};

use crate::security::{Credential, address, certificate, status, statuses};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/listeners.md");
const KUBELET_ROUTES: &str = include_str!("../../kubelet-lite/src/server/routes.rs");
const STORE_ROUTES: &str = include_str!("../../store/src/server/gateway/paths.rs");

/// A selector that does not parse ends lists, watches and deletions right after their authorization.
const QUERY: &str = "dryRun=All&labelSelector=(";

/// Paths that begin like a public one, or hide their resource.
const TRICKS: [&str; 5] = [
    "/healthz/../api/v1/secrets",
    "/version/%2e%2e/api/v1/secrets",
    "//api/v1/secrets",
    "/api/v1/%73ecrets",
    "/api/v1/watch/secrets",
];

struct Route {
    name: String,
    verb: String,
    /// Method and path.
    request: String,
}

fn get(path: &str) -> Route {
    let name = path.split('/').find(|part| !part.is_empty()).unwrap_or_default();
    let request = format!("GET {}?{QUERY}", path.replace(['{', '}', '*'], ""));
    Route { name: format!("`/{name}`"), verb: "get".to_owned(), request }
}

fn each<'a>(object: &'a Value, field: &str) -> &'a [Value] {
    object[field].as_array().map_or(&[], Vec::as_slice)
}

/// The paths that `/` lists, and each verb of each resource and subresource in discovery.
fn api_routes(cluster: &Cluster) -> Vec<Route> {
    let proxy = tests::Proxy::start(cluster);
    let read = |path: &str| proxy.send("GET", path, "application/json", b"").json();
    let mut routes = Vec::from(["/", "/unknown"].map(get));
    routes.extend(TRICKS.map(get));
    for path in each(&read("/"), "paths").iter().filter_map(Value::as_str) {
        routes.push(get(path));
        if !path.starts_with("/api") {
            continue;
        }
        for resource in each(&read(path), "resources") {
            let verbs = each(resource, "verbs").iter().filter_map(Value::as_str);
            routes.extend(verbs.map(|verb| resource_route(path, resource, verb)));
        }
    }
    assert!(routes.len() > 500, "discovery has only {} routes", routes.len());
    routes
}

fn resource_route(base: &str, resource: &Value, verb: &str) -> Route {
    let name = resource["name"].as_str().expect("a name").to_owned();
    let scope = if resource["namespaced"] == true { "/namespaces/x" } else { "" };
    let (method, object) = match verb {
        "get" => ("GET", "/x"),
        "list" | "watch" => ("GET", ""),
        "create" => ("POST", ""),
        "update" => ("PUT", "/x"),
        "patch" => ("PATCH", "/x"),
        "delete" => ("DELETE", "/x"),
        "deletecollection" => ("DELETE", ""),
        _ => panic!("{name} has the unknown verb {verb}"),
    };
    let path =
        if name.contains('/') { name.replace('/', "/x/") } else { format!("{name}{object}") };
    let request = format!("{method} {base}{scope}/{path}?{QUERY}&watch={}", verb == "watch");
    Route { name, verb: verb.to_owned(), request }
}

/// The paths in a source file that follow `before`; these listeners have no discovery.
fn routes_in(source: &str, before: &str, prefix: &str) -> Vec<Route> {
    let paths = source.split(before).skip(1).filter_map(|rest| rest.split('"').next());
    let mut routes: Vec<Route> = paths.map(|path| get(&format!("{prefix}{path}"))).collect();
    assert!(routes.len() > 10, "the routes have moved");
    routes.extend(["/version", "/health", "/metrics"].map(get));
    routes
}

fn expired_certificate(cluster: &Cluster) -> Credential {
    let credential = certificate(cluster, "ca", "/O=system:masters/CN=expired");
    let Credential::Certificate(file) = &credential else { unreachable!() };
    let request = [
        "req",
        "-new",
        "-subj",
        "/O=system:masters/CN=expired",
        "-addext",
        "extendedKeyUsage=clientAuth",
    ];
    let request = run(openssl(&request).args(["-key", file]), "").ok();
    let sign = "x509 -req -days 0 -copy_extensions copy -CA ca.crt -CAkey ca.key -set_serial 1";
    let mut sign = openssl(&sign.split(' ').collect::<Vec<_>>());
    let expired = run(sign.current_dir(cluster.data_dir.join("pki")), &request).ok();
    fs::write(file, expired + &run(&mut openssl(&["pkey", "-in", file]), "").ok())
        .expect("written");
    eventually("its expiry", || {
        status(&address(cluster, "apiserver"), "/api", &credential) != "200"
    });
    credential
}

/// The columns. All credentials of one must get the same answers.
fn clients(cluster: &Cluster, foreign: &Cluster) -> Vec<(&'static str, Vec<Credential>)> {
    let token = |text: &str| Credential::Token(text.trim().to_owned());
    let of_pod = |cluster: &Cluster| token(&cluster.kubectl(&["create", "token", "default"]).ok());
    let bootstrap = |ttl| {
        token(
            &run(coracle().args(["token", "create", ttl, "--data-dir"]).arg(&cluster.data_dir), "")
                .ok(),
        )
    };
    let signed = |authority, subject| certificate(cluster, authority, subject);
    let masters = "/O=system:masters/CN=admin";
    vec![
        ("nobody", vec![Credential::None]),
        ("bad token", vec![token("wrong"), bootstrap("--ttl=1ms"), of_pod(foreign)]),
        (
            "bad certificate",
            vec![certificate(foreign, "ca", masters), expired_certificate(cluster)],
        ),
        ("user", vec![signed("ca", "/CN=jane")]),
        ("pod", vec![of_pod(cluster)]),
        ("join token", vec![bootstrap("--ttl=1h")]),
        ("other node", vec![signed("ca", "/O=system:nodes/CN=system:node:other")]),
        ("administrator", vec![signed("ca", masters)]),
        ("store client", vec![signed("etcd/ca", "/CN=client")]),
    ]
}

/// One row for each pattern of answers. The most frequent one is last, without a list.
fn rows(
    listener: &str,
    address: &str,
    routes: &[Route],
    clients: &[(&str, Vec<Credential>)],
) -> String {
    let requests: Vec<&str> = routes.iter().map(|route| route.request.as_str()).collect();
    let mut patterns = vec![String::new(); routes.len()];
    for (name, credentials) in clients {
        let codes = statuses(address, &requests, &credentials[0]);
        for other in &credentials[1..] {
            assert_eq!(statuses(address, &requests, other), codes, "{listener}: {name}");
        }
        for (pattern, code) in patterns.iter_mut().zip(&codes) {
            let is_refused = ["401", "403", "–"].contains(&code.as_str());
            *pattern += &format!(" {} |", if is_refused { code } else { "✓" });
        }
    }
    let mut groups = BTreeMap::<&str, Vec<&Route>>::new();
    patterns
        .iter()
        .zip(routes)
        .for_each(|(pattern, route)| groups.entry(pattern).or_default().push(route));
    let usual = *groups.iter().max_by_key(|(_, routes)| routes.len()).expect("a route").0;
    groups.remove(usual);
    let listed = groups.iter().rev().map(|(pattern, routes)| (summary(routes), *pattern));
    let rest = if groups.is_empty() { "all" } else { "all others" };
    let rows = listed.chain([(rest.to_owned(), usual)]);
    rows.map(|(routes, pattern)| format!("| {listener} | {routes} |{pattern}\n"))
        .collect::<Vec<_>>()
        .concat()
}

/// `*get, list* nodes, services; *create* events`.
fn summary(routes: &[&Route]) -> String {
    let mut verbs = BTreeMap::<&str, Vec<&str>>::new();
    routes.iter().for_each(|route| verbs.entry(&route.name).or_default().push(&route.verb));
    let mut names = BTreeMap::<String, Vec<&str>>::new();
    for (name, mut verbs) in verbs {
        verbs.sort_unstable();
        verbs.dedup();
        names.entry(verbs.join(", ")).or_default().push(name);
    }
    let parts = names.iter().map(|(verbs, names)| format!("*{verbs}* {}", names.join(", ")));
    parts.collect::<Vec<_>>().join("; ")
}

/// Starts a program in the cluster's directory, and waits until it trusts the cluster's authority.
fn listening(cluster: &Cluster, line: &str, address: &str) -> Process {
    let mut command = coracle();
    command.current_dir(&cluster.data_dir).args(line.split(' ')).arg("--log-level=error");
    let process = Process::start(command);
    let admin = certificate(cluster, "ca", "/O=system:masters/CN=probe");
    eventually(line, || status(address, "/metrics", &admin) == "200");
    process
}

/// The listeners that `up` does not have. The last one is a server in the stopped cluster's directory.
fn other_programs(cluster: &mut Cluster, clients: &[(&str, Vec<Credential>)]) -> String {
    let mut table = String::new();
    for (program, address) in
        [("controller-manager", "127.0.0.1:10257"), ("scheduler", "127.0.0.1:10259")]
    {
        let flags = ["", "authentication-", "authorization-"]
            .map(|purpose| format!("--{purpose}kubeconfig=admin.kubeconfig"));
        let _process = listening(cluster, &format!("{program} {}", flags.join(" ")), address);
        let routes = ["/healthz", "/livez", "/readyz", "/metrics", "/configz", "/debug", "/"];
        table += &rows(program, address, &routes.map(get), clients);
    }
    cluster.stop();
    let address = "127.0.0.1:6443";
    let _server = listening(cluster, "server --runtime=none --data-dir=.", address);
    let routes = [
        "GET authority/x",
        "GET keys",
        "GET servers",
        "POST servers",
        "DELETE servers/x",
        "GET process",
        "GET process/log",
        "POST process/nodes",
    ];
    let routes = routes.map(|route| {
        let (method, path) = route.split_once(' ').expect("two words");
        let request = format!("{method} /coracle/v1/{path}");
        Route { name: format!("`{path}`"), verb: method.to_lowercase(), request }
    });
    table + &rows("server, `/coracle/v1/`", address, &routes, clients)
}

#[test]
fn every_route_answers_as_the_page_says() {
    isolate_network();
    let mut cluster = Up::hollow().start();
    let port = cluster.field(&["nodes"], "{.items[0].status.daemonEndpoints.kubeletEndpoint.Port}");
    let foreign = Up::hollow().start();
    let (clients, api) = (clients(&cluster, &foreign), address(&cluster, "apiserver"));
    let front_proxy = certificate(&cluster, "front-proxy-ca", "/O=system:masters/CN=admin");
    let tricks = TRICKS.map(|path| status(&api, path, &Credential::None));
    assert_eq!(tricks, ["403"; TRICKS.len()]);
    let names: Vec<&str> = clients.iter().map(|(name, _)| *name).collect();
    let mut table = format!(
        "| listener | routes | {} |\n|{}\n",
        names.join(" | "),
        "---|".repeat(names.len() + 2)
    );
    let store = routes_in(STORE_ROUTES, "    (\"", "/v3/");
    for (listener, address, routes) in [
        ("API", api, &api_routes(&cluster)),
        ("kubelet", format!("127.0.0.1:{port}"), &routes_in(KUBELET_ROUTES, ".route(\"", "")),
        ("store, clients", address(&cluster, "client"), &store),
        ("store, peers", address(&cluster, "peer"), &store),
    ] {
        // Not among the bad certificates: components trust this authority for request headers.
        assert_eq!(status(&address, "/version", &front_proxy), "–", "{listener}");
        table += &rows(listener, &address, routes, &clients);
    }
    table += &other_programs(&mut cluster, &clients);
    let page = fs::read_to_string(PAGE).expect("the page");
    let written =
        page.split("\n\n").find(|block| block.starts_with("| listener |")).expect("the table");
    if std::env::var_os("UPDATE_DOCS").is_some() {
        fs::write(PAGE, page.replace(written, table.trim_end())).expect("written");
    }
    assert!(
        written == table.trim_end(),
        "permissions have changed; UPDATE_DOCS=1 writes this:\n{table}"
    );
}
