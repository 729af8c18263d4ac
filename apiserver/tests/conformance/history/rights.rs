//! The group's own rights, and those to the objects.

use objects::Identity;
use serde_json::{Value, json};

use super::{PREFIX, map};
use crate::harness::{CONFIG_MAPS, TIMEOUT, World, admin, pod};

const SECRETS: &str = "/api/v1/namespaces/default/secrets";

/// Gives `jane` a further rule in the default namespace, and acts as her.
pub(super) async fn grant(world: &mut World, resource: &str, verb: &str) {
    world.identify(admin());
    let (base, name) =
        ("/apis/rbac.authorization.k8s.io/v1/namespaces/default", format!("{resource}-{verb}"));
    let rule =
        json!({"apiGroups": ["", "history.coracle.io"], "resources": [resource], "verbs": [verb]});
    world
        .post(&format!("{base}/roles"), &json!({"metadata": {"name": name}, "rules": [rule]}))
        .await
        .expect(201);
    let binding = json!({"metadata": {"name": name}, "roleRef": {"kind": "Role", "name": name}, "subjects": [{"kind": "User", "name": "jane"}]});
    world.post(&format!("{base}/rolebindings"), &binding).await.expect(201);
    world.identify(Some(Identity::new("jane", &["system:authenticated"])));
}

async fn deleted_objects() -> World {
    let world = World::recording().await;
    for collection in [CONFIG_MAPS, SECRETS, "/api/v1/namespaces/kube-system/configmaps"] {
        world.post(collection, &map("a", "AAAA")).await.expect(201);
        world.delete(&format!("{collection}/a")).await.expect(200);
    }
    world
}

#[tokio::test]
async fn the_history_shows_only_what_the_user_may_read() {
    let mut world = deleted_objects().await;
    grant(&mut world, "configmaps", "list").await;
    world.get(&format!("{PREFIX}/namespaces/default/changes")).await.refusal(403);
    grant(&mut world, "changes", "list").await;
    world.get(&format!("{PREFIX}/changes")).await.refusal(403);
    let kinds =
        Value::from_iter(world.changes("all=true").await.iter().map(|it| it["kind"].clone()));
    assert_eq!(kinds, json!(["ConfigMap", "ConfigMap"]));
    assert!(world.changes("object=secret/a").await.is_empty());
}

#[tokio::test]
async fn an_undo_needs_its_own_right_and_those_of_each_write() {
    let mut world = deleted_objects().await;
    let all = world.get(&format!("{PREFIX}/namespaces/kube-system/changes")).await.expect(200);
    let elsewhere = json!({"change": all["items"][0]["id"]});
    grant(&mut world, "changes", "list").await;
    for (resource, verb, code, refusal) in [
        ("undos", "create", 403, r#"cannot create resource "undos""#),
        ("configmaps", "get", 404, "that you may get"),
        ("configmaps", "create", 403, r#"cannot create resource "configmaps""#),
    ] {
        world.undo(json!({"object": "cm/a"}), true).await.refused_with(code, refusal);
        grant(&mut world, resource, verb).await;
    }
    assert_eq!(
        world.undo(json!({"object": "cm/a"}), false).await.expect(200)["steps"][0]["done"],
        true
    );
    world.undo(elsewhere, true).await.refused_with(404, "that you may get");
    grant(&mut world, "restores", "create").await;
    world.post(&format!("{PREFIX}/restores"), &json!({})).await.refusal(403);
    world.post(&format!("{PREFIX}/namespaces/default/restores"), &json!({})).await.refusal(405);
}

#[tokio::test]
async fn a_purge_erases_the_values_of_objects_that_the_user_may_delete_and_no_author() {
    let mut world = deleted_objects().await;
    grant(&mut world, "changes", "deletecollection").await;
    grant(&mut world, "secrets", "delete").await;
    for query in ["?dryRun=All", ""] {
        let purged =
            world.delete(&format!("{PREFIX}/namespaces/default/changes{query}")).await.expect(200);
        assert_eq!(purged["values"], 1);
    }
    world.identify(admin());
    for (object, is_erased) in [("secret/a", true), ("cm/a", false)] {
        let change = &world.changes(&format!("object={object}")).await[0];
        assert_eq!((&change["user"], &change["erased"]), (&json!("admin"), &json!(is_erased)));
    }
}

const SHOP: &str = "/api/v1/namespaces/shop";

async fn create_shop(world: &World) {
    world.post("/api/v1/namespaces", &json!({"metadata": {"name": "shop"}})).await.expect(201);
}

/// Does the work of the namespace's controller too.
async fn delete_shop(world: &World) {
    let mut marked = world.delete(SHOP).await.expect(200);
    world.delete(&format!("{SHOP}/secrets")).await.expect(200);
    marked["spec"]["finalizers"] = json!([]);
    world.put(&format!("{SHOP}/finalize"), &marked).await.expect(200);
}

/// Lets `jane` do all with the resources of these API groups in a namespace, or in the cluster if that is empty.
async fn grant_groups(world: &World, namespace: &str, groups: &[&str]) {
    let base = "/apis/rbac.authorization.k8s.io/v1";
    let metadata = json!({"name": format!("jane-{namespace}")});
    let rule = json!({"apiGroups": groups, "resources": ["*"], "verbs": ["*"]});
    let role = json!({"metadata": metadata, "rules": [rule]});
    world.post(&format!("{base}/clusterroles"), &role).await.expect(201);
    let binding = json!({"metadata": metadata, "roleRef": {"kind": "ClusterRole", "name": metadata["name"]},
        "subjects": [{"kind": "User", "name": "jane"}]});
    let bindings = match namespace {
        "" => format!("{base}/clusterrolebindings"),
        namespace => format!("{base}/namespaces/{namespace}/rolebindings"),
    };
    world.post(&bindings, &binding).await.expect(201);
}

#[tokio::test]
async fn a_right_in_a_namespace_does_not_reach_a_former_namespace_of_that_name() {
    let changes = format!("{PREFIX}/namespaces/shop/changes");
    let undos = format!("{PREFIX}/namespaces/shop/undos");
    // Each of the two rights that a record needs may be the one of the namespace.
    for in_cluster in ["none.example", "history.coracle.io"] {
        let mut world = World::recording().await;
        create_shop(&world).await;
        world.post(&format!("{SHOP}/secrets"), &map("former", "AAAA")).await.expect(201);
        let time = jiff::Timestamp::now().to_string();
        world.delete(&format!("{SHOP}/secrets/former")).await.expect(200);
        let of_former = format!("{changes}?object=secret/former");
        let deletion = world.get(&of_former).await.expect(200)["items"][0]["id"].clone();
        delete_shop(&world).await;
        create_shop(&world).await;
        world.post(&format!("{SHOP}/secrets"), &map("own", "AAAA")).await.expect(201);
        world.delete(&format!("{SHOP}/secrets/own")).await.expect(200);
        grant_groups(&world, "", &[in_cluster]).await;
        grant_groups(&world, "shop", &["", "history.coracle.io"]).await;

        world.identify(Some(Identity::new("jane", &["system:authenticated"])));
        let listed =
            world.get(&format!("{changes}?all=true&values=true")).await.expect(200).to_string();
        assert!(listed.contains("\"own\"") && !listed.contains("\"former\""), "{listed}");
        world.get(&format!("{changes}?change={deletion}")).await.refusal(404);
        world.post(&undos, &json!({"change": deletion})).await.refusal(404);
        world.post(&undos, &json!({"object": "secret/former"})).await.refusal(404);
        world
            .post(&undos, &json!({"object": "secret/former", "to": {"time": time}}))
            .await
            .refusal(404);
        world.post(&undos, &json!({"object": "secret/own"})).await.expect(200);
        assert_eq!(world.delete(&of_former).await.expect(200)["values"], 0);

        world.identify(admin());
        world.post(&undos, &json!({"change": deletion})).await.expect(200);
        assert_eq!(world.delete(&of_former).await.expect(200)["values"], 1);
    }
}

#[tokio::test]
async fn a_namespace_that_an_undo_has_brought_back_keeps_its_history() {
    let mut world = World::recording().await;
    create_shop(&world).await;
    world.post(&format!("{SHOP}/secrets"), &map("earlier", "AAAA")).await.expect(201);
    world.delete(&format!("{SHOP}/secrets/earlier")).await.expect(200);
    delete_shop(&world).await;
    world.undo(json!({"object": "namespace/shop"}), false).await.expect(200);
    grant_groups(&world, "shop", &["", "history.coracle.io"]).await;

    world.identify(Some(Identity::new("jane", &["system:authenticated"])));
    let listed =
        world.get(&format!("{PREFIX}/namespaces/shop/changes?object=secret/earlier")).await;
    assert_eq!(listed.expect(200)["items"].as_array().map(Vec::len), Some(2));
}

#[tokio::test]
async fn the_record_of_health_has_no_period_of_a_former_namespace() {
    let mut world = World::recording().await;
    let deployments = "/apis/apps/v1/namespaces/shop/deployments";
    let labels = json!({"app": "web"});
    let template = json!({"metadata": {"labels": labels}, "spec": pod("web")["spec"]});
    let spec = json!({"selector": {"matchLabels": labels}, "template": template});
    let periods = async |world: &World| {
        let list =
            world.get(&format!("{PREFIX}/namespaces/shop/changes?health=true")).await.expect(200);
        list["health"][0]["periods"].as_array().map_or(0, Vec::len)
    };
    for count in [1, 2] {
        if count == 2 {
            world.delete(&format!("{deployments}/web")).await.expect(200);
            delete_shop(&world).await;
        }
        create_shop(&world).await;
        let web = json!({"metadata": {"name": "web"}, "spec": spec});
        let mut web = world.post(deployments, &web).await.expect(201);
        web["status"] = json!({"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "readyReplicas": 1});
        world.put(&format!("{deployments}/web/status"), &web).await.expect(200);
        let recorded = async {
            while periods(&world).await < count {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(TIMEOUT, recorded).await.expect("a period");
    }
    grant_groups(&world, "shop", &["apps", "history.coracle.io"]).await;
    world.identify(Some(Identity::new("jane", &["system:authenticated"])));
    assert_eq!(periods(&world).await, 1);
}
