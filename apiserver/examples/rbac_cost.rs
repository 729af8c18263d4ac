//! The time of one authorization among many bindings:
//! `cargo run --release -p apiserver --example rbac_cost -- [BINDINGS]`.
//!
//! Each binding gives one user a role of its own; half are cluster-wide, the others in 100 namespaces.
//! Users take turns, so a check does not find their bindings and roles in the processor's first caches.
//! The request is there, as one that was just parsed; writing it counts as part of the check.

use std::time::Instant;

use apiserver::{ApiServer, Attributes, Config, Path, ResourcePath};
use axum::body::Body;
use futures::future::try_join_all;
use objects::Identity;
use serde_json::{Value, json};
use tower::ServiceExt;

type Failure = Box<dyn std::error::Error>;

const NAMESPACES: usize = 100;
const ROUNDS: usize = 21;
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let count: usize = std::env::args().nth(1).map_or(Ok(10_000), |text| text.parse())?;
    let store = store::Embedded::open(store::Config::default()).await?;
    let server =
        ApiServer::new(Config::new(store, "10.96.0.0/16".parse()?, "192.0.2.1:6443".parse()?))
            .await?;
    for number in 0..NAMESPACES {
        create(&server, "/api/v1/namespaces", json!({"metadata": {"name": format!("n{number}")}}))
            .await?;
    }
    let mut lines = String::new();
    for batch in Vec::from_iter(0..count).chunks(NAMESPACES) {
        lines.extend(try_join_all(batch.iter().map(|number| grant(&server, *number))).await?);
    }
    // A write waits until the caches have all earlier ones.
    create(&server, "/api/v1/namespaces/n0/configmaps", json!({"metadata": {"name": "last"}}))
        .await?;
    let requests = Vec::from_iter(lines.lines().filter_map(|line| line.split_once(' ')));
    let mut identity = Identity::new("", &["system:authenticated"]);
    let mut path = Path::Resource(ResourcePath::default());
    for (outcome, verb, plural) in [
        ("allowed", "get", "pods"),
        ("refused by verb", "delete", "pods"),
        ("refused by resource", "get", "secrets"),
    ] {
        let mut rounds = [(); ROUNDS].map(|()| {
            let started = Instant::now();
            for &(user, namespace) in &requests {
                user.clone_into(&mut identity.user);
                if let Path::Resource(path) = &mut path {
                    namespace.clone_into(&mut path.namespace);
                    plural.clone_into(&mut path.plural);
                }
                let attributes =
                    Attributes { identity: &identity, verb, path: &path, uri_path: "" };
                assert_eq!(server.authorizer().allows(&attributes), outcome == "allowed");
            }
            started.elapsed().as_nanos() / count.max(1) as u128
        });
        rounds.sort_unstable();
        println!(
            "{count} bindings, {outcome}: {} ns a check (median of {ROUNDS} rounds)",
            rounds[ROUNDS / 2]
        );
    }
    Ok(())
}

/// Makes a role and its binding. Returns a line with the user, and the namespace whose pods it may read.
async fn grant(server: &ApiServer, number: usize) -> Result<String, Failure> {
    let (name, namespace) =
        (format!("user-{number:07}@example.com"), format!("n{}", number / 2 % NAMESPACES));
    let (kind, base) = match number % 2 {
        0 => ("ClusterRole", format!("{RBAC}/clusterrole")),
        _ => ("Role", format!("{RBAC}/namespaces/{namespace}/role")),
    };
    let rules = json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["list", "get"]}]);
    create(server, &format!("{base}s"), json!({"metadata": {"name": name}, "rules": rules}))
        .await?;
    let binding = json!({"metadata": {"name": name}, "roleRef": {"kind": kind, "name": name},
        "subjects": [{"kind": "User", "name": name}]});
    create(server, &format!("{base}bindings"), binding).await?;
    Ok(format!("{name} {namespace}\n"))
}

async fn create(server: &ApiServer, path: &str, object: Value) -> Result<(), Failure> {
    let request = http::Request::post(path)
        .header("content-type", "application/json")
        .extension(Identity::new("admin", &["system:masters"]))
        .body(Body::from(object.to_string()))?;
    let status = server.router().oneshot(request).await?.status();
    if status.is_success() { Ok(()) } else { Err(format!("POST {path}: {status}").into()) }
}
