//! Tests of a pass, from manifests to the table and the statuses.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use client::{Cache, ObjectKey};
use http_server::Client;
use objects::decode::{Format, decode};
use proxy_http::asked::Asked;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::caches::{self, Kind};
use super::grants::Grants;
use super::publish::Publisher;
use crate::edge::build::{Builder, Built};
use crate::edge::inputs::Objects;
use crate::edge::table::{Found, Greeter};
use crate::edge::visit::{Door, Visit};
use crate::edge::writes::Write;
use crate::edge::{Config, NodePort};
use crate::objects::of;
use crate::sources::Sources;

pub const WEB: &str = "Gateway ns/web {listeners: [{name: l, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}]}";
pub const GRANT: &str = "ReferenceGrant other/g {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: ns}], to: [{group: '', kind: Service}]}";

/// Objects from the oldest on. Each is named by its UID.
#[derive(Clone)]
pub struct World(pub Vec<Value>);

impl World {
    /// Each line has a kind, a key and a spec. There are the Services `ns/a`, `ns/b` and `other/a`.
    pub fn of(lines: &[&str]) -> Self {
        let mut world = Self(Vec::new());
        world.add("GatewayClass /coracle {controllerName: coracle.io/gateway}");
        for key in ["ns/a", "ns/b", "other/a"] {
            world.add(&format!("Service {key} {{ports: [{{port: 80}}]}}"));
        }
        lines.iter().for_each(|line| _ = world.add(line));
        world
    }

    pub fn add(&mut self, line: &str) -> &mut Value {
        let [kind, key, spec] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let (namespace, name) = key.split_once('/').unwrap();
        let mut spec =
            decode(Format::Yaml, format!("spec: {spec}").as_bytes()).unwrap().object["spec"].take();
        match kind {
            "Gateway" if spec["gatewayClassName"].is_null() => {
                spec["gatewayClassName"] = json!("coracle")
            }
            _ if kind.ends_with("Route") && spec["parentRefs"].is_null() => {
                spec["parentRefs"] = json!([{"name": "web"}])
            }
            _ => {}
        }
        let namespace = (!namespace.is_empty()).then_some(namespace);
        let metadata = json!({"namespace": namespace, "name": name, "uid": name, "generation": 1});
        self.0.push(json!({"kind": kind, "metadata": metadata, "spec": spec, "status": {}}));
        self.0.last_mut().unwrap()
    }

    /// Gives a Service one endpoint.
    pub fn serve(&mut self, key: &str, address: SocketAddr) {
        let slice = self.add(&format!("EndpointSlice {key} {{}}"));
        slice["metadata"]["labels"] =
            json!({"kubernetes.io/service-name": slice["metadata"]["name"]});
        slice["endpoints"] = json!([{"addresses": [address.ip()]}]);
        slice["ports"] = json!([{"port": address.port()}]);
    }

    fn all<K: DeserializeOwned>(&self, kind: &str) -> Vec<K> {
        self.0.iter().filter(|it| it["kind"] == kind).map(|it| of(it.clone())).collect()
    }

    fn shared<K: DeserializeOwned>(&self, kind: &str) -> Vec<Arc<K>> {
        self.all(kind).into_iter().map(Arc::new).collect()
    }

    pub fn grants(&self) -> Grants {
        Grants(Cache::of(self.all("ReferenceGrant")))
    }

    fn objects(&self) -> Objects {
        let sources = Sources::of(self.all("Service"));
        self.all("EndpointSlice").into_iter().for_each(|slice| sources.set_slice(slice));
        let kinds =
            [Kind::Class, Kind::Gateway, Kind::Set, Kind::Policy].into_iter().chain(Kind::ROUTES);
        let routes =
            |kind: Kind| self.shared(kind.name()).into_iter().map(move |route| (kind, route));
        let guards = |kind: &'static http_ports::GuardKind| {
            self.all(kind.kind).into_iter().filter_map(move |object| caches::guard(kind, &object))
        };
        let gateways = caches::Objects {
            guards: http_ports::GUARD_KINDS.iter().flat_map(guards).collect(),
            resources: kinds.map(|kind| (kind, kind.resource("v1"))).collect(),
            classes: self.shared("GatewayClass"),
            further_classes: vec!["eg".to_owned()],
            gateways: self.shared("Gateway"),
            sets: self.shared("ListenerSet"),
            routes: Kind::ROUTES.into_iter().flat_map(routes).collect(),
            policies: self.shared("BackendTLSPolicy"),
            grants: self.grants(),
            nodes: Cache::of(self.all("Node")),
            config_maps: self
                .shared("ConfigMap")
                .into_iter()
                .map(|it| (ObjectKey::of(&*it), it))
                .collect(),
            ..caches::Objects::default()
        };
        Objects {
            owner: http_ports::Owner::BuiltIn,
            ingresses: self.shared("Ingress"),
            named_secrets: self
                .shared("Secret")
                .into_iter()
                .map(|it| (ObjectKey::of(&*it), it))
                .collect(),
            named_config_maps: self
                .shared("ConfigMap")
                .into_iter()
                .map(|it| (ObjectKey::of(&*it), it))
                .collect(),
            secrets: Cache::of(self.all("Secret")),
            sources: Arc::new(sources),
            gateways: Some(Arc::new(gateways)),
        }
    }

    pub fn build(&self) -> Built {
        let mut builder = Builder::default();
        builder.is_usable = |_| true;
        builder.build(&config("one"), &self.objects())
    }

    /// Carries out the writes of a server until it asks for none.
    fn settle(&mut self, server: &str) {
        for _ in 0..6 {
            let writes = self.writes(server);
            if writes.is_empty() {
                return;
            }
            writes.iter().for_each(|write| self.apply(write));
        }
        panic!("the writes go on: {:?}", self.writes(server));
    }

    fn writes(&self, server: &str) -> Vec<Write> {
        let (objects, config) = (self.objects(), config(server));
        let Built { report, .. } = Builder::default().build(&config, &objects);
        let (sources, objects) = (&objects.sources, objects.gateways.as_ref().unwrap());
        let is_listed = |it: &&Value| it["kind"] == "Node" && it["spec"]["unschedulable"] != true;
        let address =
            |it: &Value| self::config(it["metadata"]["name"].as_str().unwrap()).server_address;
        let servers = Vec::from_iter(self.0.iter().filter(is_listed).map(address));
        let publisher = Publisher {
            config: &config,
            objects,
            sources,
            servers: &servers,
            port_of: &|_| Some(40_000),
        };
        [publisher.writes(&report.fronts), report.writes].concat()
    }

    fn apply(&mut self, Write { method, path, body }: &Write) {
        let (mut body, steps): (Value, Vec<_>) =
            (serde_json::from_str(body).unwrap(), path.split('/').collect());
        if method == "POST" {
            body["metadata"]["namespace"] = json!(steps[steps.len() - 2]);
            (body["spec"]["clusterIPs"], body["status"]) = (json!(["10.96.0.9"]), json!({}));
            return self.0.push(body);
        }
        let [.., plural, name] = steps.strip_suffix(&["status"]).unwrap_or(&steps) else {
            panic!("{path}")
        };
        let is_it = |it: &Value| {
            let kind = it["kind"]
                .as_str()
                .unwrap()
                .to_lowercase()
                .replace("policy", "policie")
                .replace("class", "classe");
            it["metadata"]["name"] == *name && kind + "s" == *plural
        };
        let at = self.0.iter().position(is_it).unwrap();
        match method == "DELETE" {
            true => drop(self.0.remove(at)),
            false => objects::patch::merge_into(&mut self.0[at], &body),
        }
    }

    fn get(&self, kind: &str, name: &str) -> &Value {
        self.0
            .iter()
            .find(|it| it["kind"] == kind && it["metadata"]["name"] == name)
            .unwrap_or(&Value::Null)
    }

    fn add_server(&mut self, name: &str) {
        self.add(&format!("Node /{name} {{}}"))["status"] =
            json!({"conditions": [{"type": "Ready", "status": "True"}]});
    }
}

fn config(server: &str) -> Config {
    let number = u8::try_from(server.len()).unwrap();
    Config {
        has_ingresses: true,
        has_gateways: true,
        own_flags: Vec::new(),
        has_balancer_on_nodes: false,
        node: server.to_owned(),
        address: [192, 0, 2, number].into(),
        server_address: [192, 0, 2, number].into(),
        bridge_address: Ipv4Addr::new(10, 244, number, 1),
        ports: [(80, 8080), (443, 443)].map(|(usual, bound)| NodePort { usual, bound }).into(),
        has_pool: false,
        is_standby: false,
        status_addresses: Vec::new(),
        gateway_classes: Vec::new(),
        intake: Default::default(),
    }
}

/// The route and the index of the rule, the Ingress, or the status. `request` is `METHOD URL name:value…`.
fn taker(built: &Built, door: Door, request: &str) -> String {
    let words = Vec::from_iter(request.split(' '));
    let start = http::Request::builder().method(words[0]).uri(format!("http://{}", words[1]));
    let headers = words[2..].iter().map(|line| line.split_once(':').unwrap());
    let request =
        headers.fold(start, |request, (name, value)| request.header(name, value)).body(()).unwrap();
    let visit = Visit::new(
        door,
        Client { address: None, announced: None, certificates: None, server_name: None },
    );
    match built.table.find(&visit, &Asked::of(&request, "http").unwrap(), &request.into_parts().0) {
        Ok(Found::Gateway(hit)) => {
            format!("{}{}", hit.matched.rule.route.1.name, hit.matched.rule.index)
        }
        Ok(Found::Ingress(rule)) => rule.ingress.name.to_string(),
        Ok(Found::Root(url)) => url,
        Ok(Found::Traefik(_)) => "Traefik".to_owned(),
        Err((code, _)) => code.as_str().to_owned(),
    }
}

/// `type=reason` of each condition that is not plainly as it should be.
fn flaws(status: &Value) -> String {
    let all = status["conditions"].as_array().unwrap().iter();
    let odd = all.filter(|it| it["type"] != it["reason"] && it["reason"] != "NoConflicts");
    Vec::from_iter(
        odd.map(|it| {
            format!("{}={}", it["type"].as_str().unwrap(), it["reason"].as_str().unwrap())
        }),
    )
    .join(" ")
}

#[test]
fn matches_have_the_order_of_the_api() {
    let built = World::of(&[
        WEB,
        "HTTPRoute ns/old {rules: [{matches: [{path: {value: /api}}], backendRefs: [{name: a, port: 80}]}, {matches: [{path: {value: /}}]}]}",
        "HTTPRoute ns/new {rules: [{matches: [{path: {value: /api/}}]}, {matches: [{path: {type: Exact, value: /api/x}}]}, \
         {matches: [{path: {value: /api}, queryParams: [{name: q, value: a b}]}]}, \
         {matches: [{path: {value: /api}, headers: [{name: V, type: RegularExpression, value: '[12]'}]}]}, \
         {matches: [{path: {value: /api}, method: PUT}]}, {matches: [{path: {type: RegularExpression, value: '/api/[0-9]+'}}]}]}",
        "HTTPRoute ns/wild {hostnames: ['*.test'], rules: [{matches: [{path: {value: /w}}]}]}",
        "GRPCRoute ns/rpc {rules: [{matches: [{method: {method: Get}}]}, {matches: [{method: {service: p.S}}]}]}",
    ])
    .build();
    for (request, expected) in [
        ("GET h/api", "old0"),
        ("GET h/apis", "old1"),
        ("GET h/api/x v:1", "new1"),
        ("GET h/api/x/", "old0"),
        ("GET h/api?q=a+b&q=c", "new2"),
        ("GET h/api?q=a%20b v:1", "new3"),
        ("GET h/api v:12", "old0"),
        ("PUT h/api v:1", "new4"),
        ("GET h/api/12", "new5"),
        ("GET h/api/12x", "old0"),
        ("GET h/x/../%61pi", "old0"),
        ("GET h/api%2Fy", "400"),
        ("GET h/api/group%2Fproject", "old0"),
        ("GET a.b.test/w", "wild0"),
        ("GET a.b.test/api", "old0"),
        ("POST h/p.S/Get content-type:application/grpc", "rpc1"),
        ("POST h/p.T/Get content-type:application/grpc+proto", "rpc0"),
        ("POST h/p.S/Get", "old1"),
    ] {
        assert_eq!(taker(&built, Door::Node(80), request), expected, "{request}");
    }
}

#[test]
fn a_port_of_the_node_is_shared_by_ingresses_and_by_gateways_with_other_hosts() {
    let mut world = World::of(&[]);
    for (name, host) in
        [("first", "*.a.test"), ("second", "b.test"), ("thief", "x.a.test"), ("any", "")]
    {
        world.add(&format!("Gateway ns/{name} {{listeners: [{{name: l, port: 80, protocol: HTTP, hostname: '{host}'}}]}}"));
        world.add(&format!("HTTPRoute ns/{name} {{parentRefs: [{{name: {name}}}]}}"));
    }
    for (name, host, path) in [("named", "b.test", "/old"), ("nameless", "", "/")] {
        let path = format!(
            "{{path: {path}, pathType: Prefix, backend: {{service: {{name: a, port: {{number: 80}}}}}}}}"
        );
        world.add(&format!(
            "Ingress ns/{name} {{rules: [{{host: '{host}', http: {{paths: [{path}]}}}}]}}"
        ));
    }
    let built = world.build();
    for (url, expected) in [
        ("x.a.test/", "first0"),
        ("b.test/", "second0"),
        ("b.test/old", "named"),
        ("c.test/", "nameless"),
    ] {
        assert_eq!(taker(&built, Door::Node(80), &format!("GET {url}")), expected, "{url}");
    }
    assert_eq!(taker(&built, Door::Own("thief".into(), 80), "GET x.a.test/"), "thief0");
    assert_eq!(taker(&built, Door::Own("second".into(), 80), "GET c.test/old"), "404");
    world.add_server("one");
    world.settle("one");
    let address = |name| world.get("Gateway", name)["status"]["addresses"][0]["value"].clone();
    assert_eq!(
        ["first", "second", "thief", "any"].map(address),
        ["192.0.2.3", "192.0.2.3", "10.96.0.9", "10.96.0.9"]
    );
}

#[test]
fn the_status_of_a_route_names_its_flaw() {
    let rule = |rule: &str| format!("{{rules: [{rule}]}}");
    let unknown = "{filters: [{type: ExternalAuth}]}";
    for (spec, expected) in [
        (rule("{backendRefs: [{name: a, port: 80}]}"), ""),
        (rule("{backendRefs: [{name: a, port: 81}]}"), "ResolvedRefs=BackendNotFound"),
        (
            rule("{backendRefs: [{name: a, port: 80, namespace: other}]}"),
            "ResolvedRefs=RefNotPermitted",
        ),
        (rule("{backendRefs: [{name: alias, port: 80}]}"), "ResolvedRefs=BackendNotFound"),
        (rule("{backendRefs: [{name: a, kind: Bucket}]}"), "ResolvedRefs=InvalidKind"),
        (rule(unknown), "Accepted=UnsupportedValue"),
        (rule(&format!("{unknown}, {{}}")), "PartiallyInvalid=UnsupportedValue"),
        (
            rule("{filters: [{type: ExtensionRef}]}"),
            "Accepted=UnsupportedValue ResolvedRefs=InvalidKind",
        ),
        (
            rule("{matches: [{path: {type: RegularExpression, value: '(a{999}){999}'}}]}"),
            "Accepted=UnsupportedValue",
        ),
        (
            rule(
                "{filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: Content-Length, value: '1'}]}}]}",
            ),
            "Accepted=UnsupportedValue",
        ),
        ("{parentRefs: [{name: web, sectionName: other}]}".to_owned(), "Accepted=NoMatchingParent"),
    ] {
        let alias =
            "Service ns/alias {type: ExternalName, externalName: a.other.svc.cluster.local}";
        let mut world = World::of(&[WEB, alias, &format!("HTTPRoute ns/r {spec}")]);
        world.settle("one");
        assert_eq!(flaws(&world.get("HTTPRoute", "r")["status"]["parents"][0]), expected, "{spec}");
    }
}

#[test]
fn a_further_class_is_served_until_its_own_controller_takes_it() {
    let mut world = World::of(&[
        "Gateway ns/web {gatewayClassName: eg, listeners: [{name: l, port: 80, protocol: HTTP}]}",
        "HTTPRoute ns/r {}",
    ]);
    let answer = |world: &mut World| {
        world.settle("one");
        taker(&world.build(), Door::Node(80), "GET a.test/")
    };
    assert_eq!(answer(&mut world), "r0");
    assert!(world.get("GatewayClass", "eg").is_null());

    let at = world.0.len();
    world.add("GatewayClass /eg {controllerName: example.com/other}");
    assert_eq!(answer(&mut world), "r0");
    let ours = world.0[at]["status"].clone();
    assert_eq!(ours["conditions"][0]["status"], "True");

    world.0[at]["status"]["conditions"][0]["message"] = json!("Valid GatewayClass");
    let theirs = world.0[at].clone();
    assert_eq!(answer(&mut world), "404");
    assert_eq!(*world.get("GatewayClass", "eg"), theirs);
    assert!(world.get("Service", "web-coracle").is_null());

    world.add("GatewayClass /unlisted {controllerName: example.com/other}")["status"] = ours;
    world.settle("one");
    assert_eq!(
        world.get("GatewayClass", "unlisted")["status"]["conditions"][0]["status"],
        "Unknown"
    );
}

#[test]
fn the_classes_and_entries_of_other_controllers_stay_as_they_are() {
    let mut world = World::of(&[
        WEB,
        "GatewayClass /theirs {controllerName: example.com/other}",
        "Gateway ns/theirs {gatewayClassName: theirs, listeners: [{name: l, port: 80, protocol: HTTP}]}",
        "Service ns/web-coracle {ports: [{port: 1}]}",
    ]);
    let entry = |name: &str, controller: &str| {
        let reference = json!({"group": super::GROUP, "kind": "Gateway", "name": name});
        json!({"parentRef": reference, "controllerName": controller, "conditions": []})
    };
    let (before, theirs) = (world.clone(), entry("theirs", "example.com/other"));
    world.add("HTTPRoute ns/r {parentRefs: [{name: web}, {name: theirs}]}")["status"] =
        json!({"parents": [entry("gone", super::CONTROLLER), theirs]});
    world.settle("one");
    let parents = world.get("HTTPRoute", "r")["status"]["parents"].as_array().unwrap();
    assert_eq!(
        (parents.len(), &parents[0], &parents[1]["parentRef"]["name"]),
        (2, &theirs, &json!("web"))
    );
    for (kind, name) in
        [("GatewayClass", "theirs"), ("Gateway", "theirs"), ("Service", "web-coracle")]
    {
        assert_eq!(world.get(kind, name), before.get(kind, name));
    }
}

#[test]
fn servers_agree_on_the_addresses_and_forget_one_that_is_gone() {
    let mut world = World::of(&[WEB]);
    for server in ["one", "three"] {
        world.add_server(server);
        world.settle(server);
    }
    world.settle("one");
    assert!(world.writes("three").is_empty());
    let addresses = |world: &World| {
        world.get("Gateway", "web")["status"]["addresses"].as_array().unwrap().len()
    };
    assert_eq!(addresses(&world), 2);
    // Its Node is still ready, but it has left the endpoints of the API.
    world
        .0
        .iter_mut()
        .filter(|it| it["metadata"]["name"] == "one")
        .for_each(|it| it["spec"]["unschedulable"] = json!(true));
    world.settle("three");
    assert!(world.writes("one").is_empty());
    assert_eq!(addresses(&world), 1);
}

#[test]
fn a_service_follows_its_gateway_and_keeps_what_others_have_added() {
    let mut world = World::of(&[]);
    world.add(WEB)["spec"]["infrastructure"] = json!({"labels": {"old": "1"}});
    world.settle("one");
    let [.., gateway, service] = &mut world.0[..] else { unreachable!() };
    (gateway["spec"]["infrastructure"], gateway["spec"]["listeners"][0]["port"]) =
        (json!({}), json!(81));
    (service["metadata"]["labels"]["theirs"], service["spec"]["type"]) =
        (json!("1"), json!("NodePort"));
    world.settle("one");
    let service = world.get("Service", "web-coracle");
    let labels = json!({"gateway.networking.k8s.io/gateway-name": "web", "theirs": "1"});
    assert_eq!(service["metadata"]["labels"], labels);
    assert_eq!(
        (&service["spec"]["type"], &service["spec"]["ports"][0]["port"]),
        (&json!("NodePort"), &json!(81))
    );
}

#[test]
fn a_namespace_has_a_limit_of_matches_that_spares_the_others() {
    let mut world = World::of(&[WEB]);
    let hosts = Vec::from_iter((0..500).map(|number| format!("h{number}")));
    let matches =
        Vec::from_iter((0..401).map(|number| json!({"path": {"value": format!("/{number}")}})));
    let spec = &mut world.add("HTTPRoute ns/large {}")["spec"];
    (spec["hostnames"], spec["rules"]) = (json!(hosts), json!([{"matches": matches}]));
    world.add("HTTPRoute other/small {parentRefs: [{name: web, namespace: ns}]}");
    world.settle("one");
    assert_eq!(
        flaws(&world.get("HTTPRoute", "large")["status"]["parents"][0]),
        "Accepted=TooManyMatches"
    );
    assert_eq!(taker(&world.build(), Door::Node(80), "GET h1/1"), "small0");
}

#[test]
fn a_route_that_names_the_host_comes_before_an_older_one_that_does_not() {
    let gateway =
        "Gateway ns/web {listeners: [{name: l, port: 80, protocol: HTTP, hostname: a.test}]}";
    let built =
        World::of(&[gateway, "HTTPRoute ns/any {}", "HTTPRoute ns/named {hostnames: [a.test]}"])
            .build();
    assert_eq!(taker(&built, Door::Node(80), "GET a.test/"), "named0");
}

#[test]
fn a_closed_rule_keeps_its_paths_although_its_expression_is_refused() {
    let guard = "HTTPRoute ns/guard {rules: [{matches: [{path: {type: RegularExpression, value: '/admin/v(?!x).*'}}], \
                 filters: [{type: ExternalAuth}]}]}";
    let built = World::of(&[
        WEB,
        "HTTPRoute ns/any {rules: [{}, {matches: [{path: {value: /admin/v1}}]}]}",
        guard,
    ])
    .build();
    assert_eq!(
        ["GET h/admin/v1/y", "GET h/other"].map(|it| taker(&built, Door::Node(80), it)),
        ["guard0", "any0"]
    );
}

#[test]
fn a_passthrough_for_all_hosts_leaves_those_of_ingresses_alone() {
    let built = World::of(&[
        "Gateway ns/web {listeners: [{name: l, port: 443, protocol: TLS, tls: {mode: Passthrough}}]}",
        "Ingress ns/shop {rules: [{host: shop.test, http: {paths: []}}]}",
    ])
    .build();
    let is_passed =
        |name| matches!(built.table.greeter(&Door::Node(443), name), Some(Greeter::Gateway(_)));
    assert_eq!(["shop.test", "other.test"].map(is_passed), [false, true]);
}

#[test]
fn listeners_past_the_limit_of_ports_take_no_others_with_them() {
    let mut world = World::of(&[]);
    world.add(WEB)["spec"]["allowedListeners"] = json!({"namespaces": {"from": "All"}});
    let listener = |port: u16| json!({"name": format!("p{port}"), "port": port, "protocol": "TCP"});
    world.add("ListenerSet other/many {parentRef: {name: web, namespace: ns}}")["spec"]["listeners"] =
        (1000..1101).map(listener).collect();
    world.settle("one");
    let listeners = &world.get("ListenerSet", "many")["status"]["listeners"];
    assert_eq!(
        [99, 100].map(|at| flaws(&listeners[at])),
        ["", "Accepted=PortUnavailable Programmed=Invalid"]
    );
    assert!(world.build().table.ports.contains_key(&Door::Own("web".into(), 80)));
}

#[test]
fn a_listener_set_says_when_its_gateway_is_gone_unless_it_is_anothers() {
    let mut world = World::of(&[]);
    world.add(WEB)["spec"]["allowedListeners"] = json!({"namespaces": {"from": "All"}});
    world.add("ListenerSet ns/ours {parentRef: {name: web}, listeners: [{name: a, port: 81, protocol: HTTP}]}");
    world.add("ListenerSet ns/flawed {parentRef: {name: web}, listeners: [{name: a, port: 82, protocol: SCTP}]}");
    let foreign =
        json!({"conditions": [{"type": "Accepted", "status": "True", "reason": "Accepted"}]});
    world.add("ListenerSet ns/theirs {parentRef: {name: other}}")["status"] = foreign.clone();
    world.settle("one");
    assert_eq!(flaws(&world.get("ListenerSet", "ours")["status"]), "");
    assert!(flaws(&world.get("ListenerSet", "flawed")["status"]).contains("ListenersNotValid"));

    world.0.retain(|it| it["kind"] != "Gateway");
    world.settle("one");
    for name in ["ours", "flawed"] {
        let status = &world.get("ListenerSet", name)["status"];
        assert_eq!(flaws(status), "Accepted=Pending Programmed=Pending");
        assert_eq!(status["listeners"], json!([]));
    }
    assert_eq!(world.get("ListenerSet", "theirs")["status"], foreign);
}

#[test]
fn a_gateway_is_no_backend_and_says_when_its_class_is_gone() {
    let mut world = World::of(&[
        WEB,
        "HTTPRoute ns/r {rules: [{backendRefs: [{name: web-coracle, port: 80}]}]}",
    ]);
    world.settle("one");
    assert_eq!(
        flaws(&world.get("HTTPRoute", "r")["status"]["parents"][0]),
        "ResolvedRefs=BackendNotFound"
    );
    world
        .0
        .iter_mut()
        .filter(|it| it["kind"] == "Gateway")
        .for_each(|it| it["spec"]["gatewayClassName"] = json!("gone"));
    world.settle("one");
    assert_eq!(
        flaws(&world.get("Gateway", "web")["status"]),
        "Accepted=Pending Programmed=Pending"
    );
}

#[test]
fn a_closed_call_keeps_its_rank_although_its_expression_is_refused() {
    let guard = "{matches: [{method: {type: RegularExpression, method: '(?!Get).*'}}], filters: [{type: ExternalAuth}]}";
    let built = World::of(&[WEB, &format!("GRPCRoute ns/r {{rules: [{{}}, {guard}]}}")]).build();
    assert_eq!(taker(&built, Door::Node(80), "POST h/p.S/Put content-type:application/grpc"), "r1");
    assert_eq!(taker(&built, Door::Node(80), "GET h/"), "404");
}

#[test]
fn a_guard_of_another_controller_closes_just_the_routes_behind_it() {
    let on_gateway = "targetRefs: [{kind: Gateway, name: web}]";
    let on_route = "targetRef: {kind: HTTPRoute, name: b}";
    let for_a = "action: CUSTOM, rules: [{to: [{operation: {hosts: [a.test]}}]}]";
    for (policy, expected) in [
        (format!("AuthorizationPolicy ns/p {{{on_gateway}}}"), [true, true]),
        (format!("AuthorizationPolicy ns/p {{{on_gateway}, {for_a}}}"), [true, false]),
        (format!("AuthorizationPolicy other/p {{{on_gateway}}}"), [false, false]),
        (format!("SecurityPolicy ns/p {{{on_route}, oidc: {{}}}}"), [false, true]),
        (format!("SecurityPolicy ns/p {{{on_route}, cors: {{}}}}"), [false, false]),
    ] {
        let mut world = World::of(&[
            WEB,
            "HTTPRoute ns/a {hostnames: [a.test], rules: [{backendRefs: [{name: a, port: 80}]}]}",
            "HTTPRoute ns/b {hostnames: [b.test], rules: [{backendRefs: [{name: b, port: 80}]}]}",
            "HTTPRoute ns/moved {rules: [{filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]}]}",
            &policy,
        ]);
        world.settle("one");
        let status = |route: &str| &world.get("HTTPRoute", route)["status"]["parents"][0];
        for (route, is_closed) in ["a", "b"].into_iter().zip(expected) {
            let is_told = status(route).to_string().contains("Policy ns/p, which guards");
            assert_eq!(is_told, is_closed, "{policy} {route}");
            let request = format!("GET {route}.test/");
            assert_eq!(taker(&world.build(), Door::Node(80), &request), format!("{route}0"));
        }
        assert_eq!(flaws(status("moved")), "", "{policy}");
    }
}

#[test]
fn plugins_close_a_route_only_at_a_gateway_for_kong() {
    for (class, expected) in [("kong", "Accepted=UnsupportedValue"), ("coracle", "")] {
        let mut world = World::of(&["GatewayClass /kong {controllerName: coracle.io/gateway}"]);
        world.add(WEB)["spec"]["gatewayClassName"] = json!(class);
        let route = world.add("HTTPRoute ns/r {rules: [{backendRefs: [{name: a, port: 80}]}]}");
        route["metadata"]["annotations"] = json!({"konghq.com/plugins": "login"});
        world.settle("one");
        assert_eq!(flaws(&world.get("HTTPRoute", "r")["status"]["parents"][0]), expected);
    }
}

#[test]
fn a_global_plugin_closes_all_routes_of_a_gateway_for_kong() {
    for (class, global, name, is_closed) in [
        ("kong", "true", "key-auth", true),
        ("kong", "true", "prometheus", false),
        ("kong", "false", "key-auth", false),
        ("coracle", "true", "key-auth", false),
    ] {
        let mut world = World::of(&[
            "GatewayClass /kong {controllerName: coracle.io/gateway}",
            "HTTPRoute ns/r {rules: [{backendRefs: [{name: a, port: 80}]}]}",
        ]);
        world.add(WEB)["spec"]["gatewayClassName"] = json!(class);
        let metadata = json!({"name": "login", "labels": {"global": global}});
        world.0.push(json!({"kind": "KongClusterPlugin", "metadata": metadata, "plugin": name}));
        world.settle("one");
        let status = world.get("HTTPRoute", "r")["status"].to_string();
        let is_told = status.contains("KongClusterPlugin login, which guards");
        assert_eq!(is_told, is_closed, "{class} {global} {name}");
    }
}

#[test]
fn plugins_of_a_service_close_the_routes_to_it() {
    let mut world = World::of(&[
        "GatewayClass /kong {controllerName: coracle.io/gateway}",
        "HTTPRoute ns/open {hostnames: [a.test], rules: [{backendRefs: [{name: a, port: 80}]}]}",
        "HTTPRoute ns/shut {hostnames: [c.test], rules: [{backendRefs: [{name: c, port: 80}]}]}",
    ]);
    world.add(WEB)["spec"]["gatewayClassName"] = json!("kong");
    let service = world.add("Service ns/c {ports: [{port: 80}]}");
    service["metadata"]["annotations"] = json!({"konghq.com/plugins": "login"});
    world.settle("one");
    for (route, expected) in [("open", ""), ("shut", "Accepted=UnsupportedValue")] {
        assert_eq!(flaws(&world.get("HTTPRoute", route)["status"]["parents"][0]), expected);
    }
}

#[test]
fn a_guard_selects_in_another_namespace_only_with_a_grant() {
    for (from, granted, expected) in
        [("All", "other", "Accepted=UnsupportedValue"), ("All", "third", ""), ("Same", "other", "")]
    {
        let selector = format!("{{kind: HTTPRoute, namespaces: {{from: {from}}}}}");
        let grantee = format!("{{kind: SecurityPolicy, namespace: {granted}}}");
        let mut world = World::of(&[
            WEB,
            "HTTPRoute ns/r {rules: [{backendRefs: [{name: a, port: 80}]}]}",
            &format!("SecurityPolicy other/p {{targetSelectors: [{selector}], oidc: {{}}}}"),
            &format!("ReferenceGrant ns/g {{from: [{grantee}], to: [{{kind: HTTPRoute}}]}}"),
        ]);
        world.settle("one");
        let status = &world.get("HTTPRoute", "r")["status"]["parents"][0];
        assert_eq!(flaws(status), expected, "{from} {granted}");
    }
}
