# A cluster of three nodes with an Ingress, a registry and an application: coracle up -d --config examples/coracle.yaml
#
# For completion in an editor, run `coracle config schema > coracle.schema.json` and name that file here:
# yaml-language-server: $schema=coracle.schema.json
apiVersion: coracle.io/v1alpha1
kind: Cluster
name: example
nodes:
- {}
- labels: {topology.kubernetes.io/zone: a}
- labels: {topology.kubernetes.io/zone: b}
addons:
  ingress: true
registries:
  builtIn: true
# Paths are relative to this file.
manifests:
- hello.yaml
kubelet:
  args:
    max-pods: 200
