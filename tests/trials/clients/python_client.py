"""The official Python client, whose models refuse answers that lack a required field."""

from kubernetes import client, config, dynamic, watch

config.load_kube_config()
core = client.CoreV1Api()
assert client.VersionApi().get_code().minor == "37"
assert core.list_node().items

pod = {"metadata": {"name": "python"}, "spec": {"containers": [{"name": "web", "image": "coracle/hello:1"}]}}
core.create_namespaced_pod("default", pod)
events = watch.Watch().stream(core.list_namespaced_pod, "default", timeout_seconds=60)
assert any(event["object"].status.phase == "Running" for event in events)
patched = core.patch_namespaced_pod("python", "default", {"metadata": {"labels": {"seen": "yes"}}})
assert patched.metadata.labels["seen"] == "yes"
try:
    core.create_namespaced_pod("default", pod)
    raise AssertionError("a second pod of the same name was created")
except client.ApiException as refusal:
    assert refusal.status == 409
core.delete_namespaced_pod("python", "default")

assert client.RbacAuthorizationV1Api().read_cluster_role("cluster-admin").rules
config_maps = dynamic.DynamicClient(client.ApiClient()).resources.get(api_version="v1", kind="ConfigMap")
body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "python"}, "data": {"a": "b"}}
applied = config_maps.server_side_apply(body=body, namespace="default", field_manager="python")
assert applied.metadata.managedFields[0].operation == "Apply"
