//! Stock kubectl with a custom resource.

use tests::{Up, eventually};

const DEFINITION: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: disks.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: disks, kind: Disk}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          size:
            type: integer
            description: Size in blocks.
            x-kubernetes-validations: [{rule: self >= oldSelf, message: disks only grow}]
";

#[test]
fn custom_objects_are_applied_explained_and_held_to_their_rules() {
    let cluster = Up::hollow().start();
    cluster.kubectl_with(&["apply", "-f", "-"], DEFINITION).ok();
    eventually("the resource is served", || {
        cluster.kubectl(&["get", "--raw", "/apis/example.com/v1/disks"]).succeeded()
    });
    let apply = |size: u32, server_side: bool| {
        let disk =
            format!("apiVersion: example.com/v1\nkind: Disk\nmetadata: {{name: a}}\nsize: {size}");
        cluster.kubectl_with(&["apply", &format!("--server-side={server_side}"), "-f", "-"], &disk)
    };
    apply(1, false).ok();
    apply(2, false).ok();
    apply(3, true).ok();
    assert!(apply(2, true).err().contains("disks only grow"));
    assert_eq!(cluster.kubectl(&["get", "disk/a", "-o", "json"]).json()["size"], 3);
    assert!(cluster.kubectl(&["explain", "disks.size"]).ok().contains("Size in blocks."));
}
