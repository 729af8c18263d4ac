use std::sync::Arc;

use client::Cache;
use kube::Resource;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::object::SERVICE_LABEL;
use super::{Cluster, Clusters};
use crate::testing::TestServer;

fn cache<K: Resource<DynamicType = ()> + DeserializeOwned + Send + Sync + 'static>() -> Cache<K> {
    let meta = |name| json!({"name": name, "namespace": "n", "labels": {SERVICE_LABEL: name}});
    let alias = |name, to| json!({"metadata": meta(name), "spec": {"type": "ExternalName", "externalName": to}});
    let objects = match &*K::kind(&()) {
        "Namespace" => json!([{"metadata": {"name": "n"}}]),
        "Pod" => json!([
            {"metadata": meta("p"), "status": {"podIPs": [{"ip": "10.1.0.2"}]}},
            {"metadata": {"name": "asker", "namespace": "m"}, "status": {"podIPs": [{"ip": "127.0.0.1"}]}},
        ]),
        "Service" => json!([
            {"metadata": meta("web"), "spec": {"clusterIPs": ["10.0.0.1", "fd00::1"],
                "ports": [{"name": "http", "port": 80, "protocol": "TCP"}]}},
            {"metadata": meta("db"), "spec": {"clusterIPs": ["None"]}},
            {"metadata": meta("bare"), "spec": {"clusterIPs": ["None"]}},
            {"metadata": meta("empty"), "spec": {"clusterIPs": ["None"]}},
            alias("alias", "web.n.svc.c"),
            alias("circle", "circle.n.svc.c"),
        ]),
        _ => json!([
            {"metadata": meta("db"), "ports": [{"name": "sql", "port": 5432}], "endpoints": [
                {"addresses": ["10.1.0.1"], "hostname": "db-0"},
                {"addresses": ["10.1.0.2"], "targetRef": {"name": "p"}},
                {"addresses": ["10.1.0.3"], "hostname": "db-2", "conditions": {"ready": false}}]},
            {"metadata": meta("bare"), "ports": null, "endpoints": [{"addresses": ["10.1.0.9"]}]},
            {"metadata": meta("empty"), "ports": [{"port": 70000}], "endpoints": null},
        ]),
    };
    Cache::of(serde_json::from_value::<Vec<K>>(objects).expect("objects"))
}

#[tokio::test]
async fn names_follow_the_specification() {
    let cluster = Cluster::new(cache(), cache(), cache(), Box::new(cache));
    let mut server = TestServer::of(Clusters::Own(Arc::new(cluster)));
    let (no_data, no_name) = ("NOERROR; c. 5 SOA", "NXDOMAIN; c. 5 SOA");
    for (option, question, expected) in [
        ("", "Web.N.svc.c A", "NOERROR; Web.N.svc.c. 5 10.0.0.1"),
        ("ttl 30", "web.n.svc.c AAAA", "NOERROR; web.n.svc.c. 30 fd00::1"),
        ("", "web.n.svc.c MX", no_data),
        ("", "n.svc.c A", no_data),
        ("", "other.svc.c A", no_name),
        ("", "*.n.svc.c A", no_name),
        ("", "_http._udp.web.n.svc.c SRV", no_name),
        ("", "a._http._tcp.web.n.svc.c SRV", no_name),
        ("", "db.n.svc.c A", "NOERROR; db.n.svc.c. 5 10.1.0.1; db.n.svc.c. 5 10.1.0.2"),
        (
            "",
            "db-0.db.n.svc.c SRV",
            "NOERROR; db-0.db.n.svc.c. 5 5432 db-0.db.n.svc.c.; db-0.db.n.svc.c. 5 10.1.0.1",
        ),
        ("", "db-2.db.n.svc.c A", no_name),
        ("", "bare.n.svc.c A", "NOERROR; bare.n.svc.c. 5 10.1.0.9"),
        ("", "bare.n.svc.c SRV", no_data),
        ("", "empty.n.svc.c A", no_name),
        ("", "alias.n.svc.c A", "NOERROR; alias.n.svc.c. 5 web.n.svc.c.; web.n.svc.c. 5 10.0.0.1"),
        ("", "circle.n.svc.c A", "NOERROR; circle.n.svc.c. 5 circle.n.svc.c."),
        ("", "1.0.0.10.in-addr.arpa PTR", "NOERROR; 1.0.0.10.in-addr.arpa. 5 web.n.svc.c."),
        ("", "2.0.1.10.in-addr.arpa PTR", "NOERROR; 2.0.1.10.in-addr.arpa. 5 10-1-0-2.db.n.svc.c."),
        ("", "3.0.1.10.in-addr.arpa PTR", "NXDOMAIN; in-addr.arpa. 5 SOA"),
        ("fallthrough in-addr.arpa", "3.0.1.10.in-addr.arpa PTR", "SERVFAIL"),
        ("endpoint_pod_names", "p.db.n.svc.c A", "NOERROR; p.db.n.svc.c. 5 10.1.0.2"),
        ("", "10-1-0-2.n.pod.c A", no_name),
        ("pods insecure", "fd00--7.n.pod.c AAAA", "NOERROR; fd00--7.n.pod.c. 5 fd00::7"),
        ("pods verified", "10-1-0-2.n.pod.c A", "NOERROR; 10-1-0-2.n.pod.c. 5 10.1.0.2"),
        ("pods verified", "10-1-0-7.n.pod.c A", no_name),
        ("namespaces other", "web.n.svc.c A", no_name),
        ("ignore empty_service", "web.n.svc.c A", no_name),
    ] {
        server.configure(&format!("kubernetes c in-addr.arpa {{ {option} }}"));
        assert_eq!(server.ask(question).await, expected, "{question} with {option:?}");
    }
}

#[tokio::test]
async fn autopath_walks_the_search_path_of_the_client() {
    let cluster = Cluster::new(cache(), cache(), cache(), Box::new(cache));
    let mut server = TestServer::of(Clusters::Own(Arc::new(cluster)));
    server.files.insert("resolv".into(), "search old.c\nsearch x.c n.svc.c\n".into());
    let found = |name: &str| format!("NOERROR; {name}. 5 web.n.svc.c.; web.n.svc.c. 5 10.0.0.1");
    let no_name = || "NXDOMAIN; c. 5 SOA".to_owned();
    for (source, question, expected) in [
        ("@kubernetes", "web.n.m.svc.c A", found("web.n.m.svc.c")),
        ("@kubernetes", "web.n.other.svc.c A", no_name()),
        ("@kubernetes", "none.m.svc.c A", no_name()),
        ("elsewhere @kubernetes", "web.n.m.svc.c A", no_name()),
        ("resolv", "web.x.c A", found("web.x.c")),
        ("resolv", "web.old.c A", no_name()),
    ] {
        server.configure(&format!("autopath {source}\nkubernetes c"));
        assert_eq!(server.ask(question).await, expected, "{question} with {source}");
    }
}
