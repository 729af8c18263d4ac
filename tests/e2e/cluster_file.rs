//! `coracle up --config`: a file's manifests and settings are in force once the cluster is ready.

use std::fs;
use std::path::Path;

use serde_json::json;
use tests::{Content, Up, eventually, run, write_oci};

const HEAD: &str = "apiVersion: coracle.io/v1alpha1\nkind: Cluster\n";
/// Each object comes before those that it needs.
const MANIFESTS: &str = "
{apiVersion: example.com/v1, kind: Thing, metadata: {name: one, namespace: shop}, size: 1}
---
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: shop}
spec: {schedulerName: own, containers: [{name: web, image: web}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, ports: [{port: 80, nodePort: 9001}]}
---
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: things.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Thing, plural: things}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, properties: {size: {type: integer}}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: small}
spec:
  matchConstraints:
    resourceRules:
    - {apiGroups: [example.com], apiVersions: [v1], operations: [UPDATE], resources: [things]}
  validations: [{expression: object.size < 3}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: small}
spec: {policyName: small, validationActions: [Deny]}
";
const SCHEDULER: &str = "apiVersion: kubescheduler.config.k8s.io/v1\n\
                         kind: KubeSchedulerConfiguration\nprofiles: [{schedulerName: own}]";

/// Writes the file, and returns its flag.
fn config(directory: &Path, fields: &str) -> String {
    let path = directory.join("coracle.yaml");
    fs::write(&path, format!("{HEAD}{fields}")).expect("written");
    format!("--config={}", path.display())
}

#[test]
fn manifests_are_applied_at_each_start_and_parts_take_their_settings() {
    let project = tempfile::tempdir().expect("a directory");
    let manifests = project.path().join("shop.yaml");
    fs::write(&manifests, MANIFESTS).expect("written");
    fs::write(project.path().join("scheduler.yaml"), SCHEDULER).expect("written");
    let fields = "manifests: [shop.yaml]\nnetworking: {nodePortRange: 9000-9009}\n\
                  kubelet: {args: {max-pods: 7}}\nscheduler: {configFile: scheduler.yaml}";
    let up = Up::hollow().arg(config(project.path(), fields));
    let mut cluster = up.start();
    let thing = ["--namespace=shop", "thing", "one"];
    assert_eq!(cluster.field(&thing, "{.size}"), "1");
    assert_eq!(cluster.field(&["service", "web"], "{.spec.ports[0].nodePort}"), "9001");
    assert_eq!(cluster.field(&["nodes"], "{.items[0].status.capacity.pods}"), "7");
    let pod = ["--namespace=shop", "pod", "web"];
    eventually("the file's profile schedules the pod", || {
        !cluster.field(&pod, "{.spec.nodeName}").is_empty()
    });

    cluster.stop();
    fs::write(&manifests, MANIFESTS.replace("size: 1}", "size: 2}")).expect("written");
    cluster.restart();
    assert_eq!(cluster.field(&thing, "{.size}"), "2");

    cluster.stop();
    fs::write(&manifests, MANIFESTS.replace("size: 1}", "size: 3}")).expect("written");
    cluster.restart();
    assert_eq!(cluster.field(&thing, "{.size}"), "2");
    let log = cluster.log();
    assert!(
        log.contains("shop.yaml: Thing shop/one is not in effect") && log.contains("small"),
        "{log}"
    );

    cluster.stop();
    fs::remove_file(&manifests).expect("removed");
    cluster.restart();
    assert!(cluster.log().contains("shop.yaml is not in effect"));
}

/// Needs root.
#[test]
fn the_node_has_the_files_images_and_dns() {
    let project = tempfile::tempdir().expect("a directory");
    let files = [Content { path: "marker", mode: 0o644, bytes: b"" }];
    write_oci(&project.path().join("app.tar"), "app:dev", &json!({}), &files).expect("writable");
    let fields = "images: [app.tar]\nnetworking: {dnsDomain: shop.test, dnsAddress: 10.96.0.53}";
    let cluster = Up::containers().arg(config(project.path(), fields)).start();
    let mut list = tests::coracle();
    let images = run(list.args(["image", "list", "--data-dir"]).arg(&cluster.data_dir), "").ok();
    assert!(images.contains("app:dev"), "{images}");

    let pod =
        ["run", "client", "--image=coracle/hello:1", "--restart=OnFailure", "--command", "--"];
    cluster
        .kubectl(&[&pod[..], &["nslookup", "kube-dns.kube-system.svc.shop.test."]].concat())
        .ok();
    let done = "--for=jsonpath={.status.phase}=Succeeded";
    cluster.kubectl(&["wait", "pod", "client", done, "--timeout=80s"]).ok();
    let answer = cluster.kubectl(&["logs", "client"]).ok();
    assert!(answer.contains("10.96.0.53"), "{answer}");
}
