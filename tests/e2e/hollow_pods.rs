//! Hollow pods and nodes of a test cluster, with the controllers that react to them.

use tests::{TestCluster, eventually, until};

const CHART: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: c, image: db, volumeMounts: [{name: data, mountPath: /data}]}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {type: LoadBalancer, selector: {app: db}, ports: [{port: 443}]}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {helm.sh/hook: pre-install}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: db}]}}}
";

const WEBHOOK: &str = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: db}
webhooks:
- name: db.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {service: {namespace: default, name: db}}
  rules: [{apiGroups: [''], apiVersions: [v1], resources: [secrets], operations: [CREATE]}]
";

const WEB: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: c, image: web, resources: {requests: {cpu: 100m}}}]}
---
apiVersion: autoscaling/v1
kind: HorizontalPodAutoscaler
metadata: {name: web}
spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, maxReplicas: 3}
";

fn field(cluster: &TestCluster, object: &str, path: &str) -> String {
    cluster.kubectl(&["get", object, "--ignore-not-found", "-o", &format!("jsonpath={path}")]).ok()
}

#[track_caller]
fn shows(cluster: &TestCluster, object: &str, path: &str, start: &str) {
    until(&format!("{start} at {path} of {object}"), || {
        let found = field(cluster, object, path);
        if found.starts_with(start) { Ok(()) } else { Err(found) }
    });
}

#[test]
fn a_chart_becomes_ready_and_its_webhook_says_why_it_fails() {
    let cluster = &TestCluster::start(&[]);
    cluster.apply(CHART);
    shows(cluster, "sts/db", "{.status.readyReplicas}", "1");
    shows(cluster, "service/db", "{.status.loadBalancer.ingress[*].ip}", "198.1");
    shows(cluster, "job/migrate", "{.status.succeeded}", "1");
    cluster.apply(WEBHOOK);
    until("the webhook's failure", || {
        let answer = cluster.kubectl(&["create", "secret", "generic", "s", "--dry-run=server"]);
        let text = if answer.succeeded() { answer.ok() } else { answer.err() };
        if text.contains("service \"db\" are simulated") { Ok(()) } else { Err(text) }
    });
    cluster.kubectl(&["delete", "sts/db", "pvc/data-db-0"]).ok();
    eventually("the volume goes", || field(cluster, "pv", "{.items[*].metadata.name}").is_empty());
}

#[test]
fn a_rule_shows_in_logs_and_metrics_and_an_autoscaler_reacts() {
    let cluster = &TestCluster::start(&[]);
    let refusal = cluster.test(&["rules", "set", "-"], "pods: [{cpu: much}]").err();
    assert!(refusal.contains("pods[0].cpu"), "{refusal}");
    cluster.test(&["rules", "set", "-"], "pods: [{image: web, cpu: 400m, logs: [busy]}]").ok();
    cluster.apply(WEB);
    until("three replicas", || {
        cluster.test(&["clock", "advance", "15s"], "").ok();
        let ready = field(cluster, "deployment/web", "{.status.readyReplicas}");
        if ready == "3" { Ok(()) } else { Err(ready) }
    });
    assert_eq!(cluster.kubectl(&["top", "pods"]).ok().matches("400m").count(), 3);
    assert_eq!(cluster.kubectl(&["logs", "deployment/web"]).ok().trim(), "busy");
}

#[test]
fn a_node_is_added_stopped_started_and_removed() {
    const READY: &str = "{.status.conditions[?(@.type=='Ready')].status}";
    let cluster = &TestCluster::start(&[]);
    let node = |args: &[&str]| cluster.test(&[&["node"], args].concat(), "");
    assert_eq!(node(&["add", "--label", "zone=b", "--cpu", "2"]).ok().trim(), "node-2");
    assert!(node(&["add", "node-2"]).err().contains("exists"));
    assert_eq!(field(cluster, "node/node-2", "{.status.allocatable.cpu}"), "2");
    cluster.apply(
        "apiVersion: v1\nkind: Pod\nmetadata: {name: p}\n\
         spec: {nodeSelector: {zone: b}, containers: [{name: c, image: app}]}",
    );
    shows(cluster, "pod/p", READY, "True");

    node(&["stop", "node-2"]).ok();
    assert_eq!(field(cluster, "node/node-2", READY), "Unknown");
    assert_eq!(node(&["list", "-o", "json"]).json()[1]["state"], "stopped");
    shows(cluster, "pod/p", READY, "False");
    node(&["start", "node-2"]).ok();
    shows(cluster, "pod/p", READY, "True");
    assert_eq!(cluster.kubectl(&["logs", "p"]).ok().trim(), "hollow container c");

    node(&["rm", "node-2"]).ok();
    assert_eq!(field(cluster, "nodes,pods", "{.items[*].metadata.name}"), "node-1");
    assert!(node(&["stop", "node-2"]).err().contains("no simulated node node-2"));
}
