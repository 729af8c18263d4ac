use std::sync::Arc;

use client::Cache;
use http_ports::{Owner, REPLACES, Sharing};
use serde_json::{Value, json};

use super::decision::{Facts, decide};
use crate::objects::of;

const MIDDLEWARES: &str = "traefik.ingress.kubernetes.io/router.middlewares";

/// A cluster after k3s's install line, on a server with these flags.
fn cluster(flags: &[&str], service: Value) -> Facts {
    let proxy = json!({
        "has_ingresses": true, "has_gateways": false, "node": "one", "address": "192.0.2.1",
        "server_address": "192.0.2.1", "bridge_address": "10.42.0.1", "has_pool": false,
        "ports": [{"usual": 80, "bound": 80}],
        "own_flags": flags, "has_balancer_on_nodes": true,
    });
    let metadata = json!({"name": "traefik", "labels": {REPLACES: "true"}});
    let mut spec = json!({"type": "LoadBalancer", "ports": [{"port": 80}]});
    objects::patch::merge_into(&mut spec, &service);
    Facts {
        proxies: vec![of(proxy)],
        classes: Cache::of(Some(of(
            json!({"metadata": metadata, "spec": {"controller": "traefik.io/a"}}),
        ))),
        services: vec![Arc::new(of(json!({"metadata": {}, "spec": spec})))],
        ..Facts::default()
    }
}

fn add_ingress(facts: &mut Facts, name: &str, class: Option<&str>, host: &str, annotations: Value) {
    facts.ingresses.push(Arc::new(of(json!({
        "metadata": {"namespace": "n", "name": name, "annotations": annotations},
        "spec": {"ingressClassName": class, "rules": [{"host": host}]},
    }))));
}

fn sharing(facts: &Facts) -> Sharing {
    let owner = decide(facts);
    assert_eq!(Owner::from_annotation(owner.annotation().as_deref()), owner);
    let Owner::Shared(sharing) = owner else { panic!("{owner:?}") };
    sharing
}

#[test]
fn only_an_ingress_that_traefik_would_not_serve_as_written_needs_the_built_in_proxy() {
    for (class, annotation, value, expected) in [
        (None, "ssl-redirect", "false", false),
        (None, "rewrite-target", "/", true),
        (Some("traefik"), "rewrite-target", "/", false),
        (Some("traefik"), "auth-secret", "users", true),
        (Some("nginx"), "ssl-redirect", "false", true),
        (Some("kong"), "auth-secret", "users", false),
    ] {
        let mut facts = cluster(&[], json!({}));
        let key = format!("nginx.ingress.kubernetes.io/{annotation}");
        add_ingress(&mut facts, "web", class, "a.test", json!({key: value}));
        assert_eq!(!decide(&facts).is_traefik(), expected, "{class:?} {annotation}");
    }
}

#[test]
fn a_flag_keeps_the_ingresses_that_do_not_need_traefik_and_a_host_has_one_server() {
    let mut facts = cluster(&["--acme"], json!({}));
    add_ingress(&mut facts, "shop", Some("traefik"), "shop.test", json!({}));
    add_ingress(&mut facts, "admin", Some("traefik"), "shop.test", json!({MIDDLEWARES: "login"}));
    add_ingress(&mut facts, "wiki", Some("traefik"), "wiki.test", json!({MIDDLEWARES: "login"}));
    let rule = "(Host(`A.test`) || Host(\"shop.test\")) && PathPrefix(`/a`)";
    facts.routes.push(Arc::new(of(json!({"metadata": {}, "spec": {"routes": [{"match": rule}]}}))));
    let found = sharing(&facts);
    assert!(found.need == "--acme" && found.is_in_front);
    assert!(found.ingresses.iter().eq(["n/admin", "n/shop"]), "{found:?}");
    assert!(found.hosts.iter().eq(["a.test", "shop.test", "wiki.test"]), "{found:?}");
    assert!(found.contested.iter().eq(["shop.test"]), "{found:?}");
}

#[test]
fn gateways_leave_traefik_its_ingresses() {
    let mut facts = cluster(&[], json!({}));
    facts.proxies[0].has_gateways = true;
    add_ingress(&mut facts, "shop", Some("traefik"), "shop.test", json!({}));
    let found = sharing(&facts);
    assert!(found.need == "--gateway" && found.ingresses.is_empty(), "{found:?}");
}

#[test]
fn a_traefik_at_other_addresses_is_not_exposed_at_the_nodes() {
    for service in [json!({"type": "ClusterIP"}), json!({"loadBalancerClass": "metallb"})] {
        assert!(!sharing(&cluster(&["--acme"], service)).is_in_front);
    }
}

#[test]
fn a_traefik_that_needs_its_clients_addresses_never_stands_behind_the_proxy() {
    let local = || json!({"externalTrafficPolicy": "Local"});
    for (flags, service, is_built_in_alone, is_traefik) in [
        (&["--acme"][..], local(), false, false),
        (&["--acme"][..], json!({"loadBalancerSourceRanges": ["192.0.2.0/24"]}), false, false),
        (&[][..], local(), true, false),
        (&[][..], local(), false, true),
    ] {
        let mut facts = Facts { is_built_in_alone, ..cluster(flags, service) };
        add_ingress(&mut facts, "web", Some("nginx"), "a.test", json!({}));
        let owner = decide(&facts);
        assert!(owner.problem().is_some() && owner.is_traefik() == is_traefik, "{owner:?}");
    }
    for host_network in [false, true] {
        let mut facts = cluster(&["--acme"], json!({}));
        let containers = json!([{"name": "a", "ports": [{"containerPort": 80, "hostPort": 80}]}]);
        let spec = json!({"hostNetwork": host_network, "containers": containers});
        facts.pods.push(Arc::new(of(json!({"metadata": {}, "spec": spec, "status": {}}))));
        let owner = decide(&facts);
        assert!(owner.problem().is_some() && owner.is_traefik() != host_network, "{owner:?}");
    }
}

#[test]
fn a_flag_takes_no_ingress_from_under_a_guard_of_all_routes() {
    let mut facts = cluster(&["--acme"], json!({}));
    add_ingress(&mut facts, "shop", Some("traefik"), "shop.test", json!({}));
    facts.options.insert("--entrypoints.websecure.http.middlewares".to_owned());
    assert!(sharing(&facts).ingresses.is_empty());
    facts.options.clear();
    let option = json!({"metadata": {"name": "default"}, "spec": {"clientAuth": {}}});
    facts.tls.push(("TLSOption", Arc::new(of(option))));
    assert!(sharing(&facts).ingresses.is_empty());
}

#[test]
fn plain_http_stays_with_traefik_where_it_would_serve_none() {
    let mut facts = cluster(&["--acme"], json!({}));
    let secure = json!({"traefik.ingress.kubernetes.io/router.entrypoints": "websecure"});
    add_ingress(&mut facts, "a", Some("traefik"), "a.test", secure);
    add_ingress(&mut facts, "b", Some("traefik"), "b.test", json!({}));
    add_ingress(&mut facts, "c", Some("nginx"), "c.test", json!({}));
    assert!(sharing(&facts).secure_hosts.iter().eq(["a.test"]));
    facts.options.insert("--entrypoints.web.http.redirections.entrypoint.to".to_owned());
    assert!(sharing(&facts).secure_hosts.iter().eq(["a.test", "b.test"]));
}

#[test]
fn a_guard_for_hosts_that_it_does_not_name_is_reported() {
    let mut facts = cluster(&[], json!({}));
    add_ingress(&mut facts, "rest", Some("nginx"), "", json!({}));
    assert!(sharing(&facts).contested.is_empty());
    let routes = json!([{"match": "PathPrefix(`/admin`)", "middlewares": [{"name": "login"}]}]);
    let metadata = json!({"namespace": "n", "name": "admin"});
    facts.routes.push(Arc::new(of(json!({"metadata": metadata, "spec": {"routes": routes}}))));
    let found = sharing(&facts);
    assert!(
        found.contested.iter().eq(["all hosts"]) && found.defaults.iter().eq(["route n/admin"])
    );
    let spec = json!({"ingressClassName": "nginx", "defaultBackend": {}});
    facts.ingresses = vec![Arc::new(of(json!({"metadata": {}, "spec": spec})))];
    assert!(sharing(&facts).contested.iter().eq(["all hosts"]));
}

#[test]
fn a_traefik_that_trusts_a_balancer_shares_no_port() {
    let mut facts = cluster(&["--acme"], json!({}));
    facts.options.insert("--entrypoints.web.forwardedheaders.trustedips".to_owned());
    assert!(decide(&facts).problem().is_some_and(|problem| problem.contains("forwardedHeaders")));
    facts.proxies[0].ports[0].bound = 8080;
    assert!(!sharing(&facts).is_in_front);
}

#[test]
fn servers_that_differ_in_their_balancer_come_to_one_decision() {
    let mut facts = cluster(&["--acme"], json!({}));
    let mut other = facts.proxies[0].clone();
    other.has_balancer_on_nodes = false;
    facts.proxies.push(other);
    let of_one = sharing(&facts);
    facts.proxies.reverse();
    assert!(of_one.is_in_front && sharing(&facts) == of_one);
    facts.proxies.pop();
    assert!(!sharing(&facts).is_in_front);
}

#[test]
fn a_traefik_that_is_held_back_leaves_no_ingress_without_its_guard() {
    let mut facts = cluster(&["--acme"], json!({"externalTrafficPolicy": "Local"}));
    add_ingress(&mut facts, "shop", Some("traefik"), "shop.test", json!({}));
    assert!(decide(&facts).takes("n", "shop"));
    facts.options.insert("--entrypoints.websecure.http.middlewares".to_owned());
    let owner = decide(&facts);
    assert!(matches!(owner, Owner::Held(_)) && !owner.takes("n", "shop"), "{owner:?}");
}
