"""The objects that monitoring needs in a cluster, a little load, and two faults."""

import json
from pathlib import Path

from manifests import Object

from lab import run

IMAGE = "coracle/hello:1"
VOLUME_BYTES = 8 << 20


def apply(*objects: Object) -> None:
    run("kubectl", "apply", "-f-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))


def _core(kind: str, name: str, **fields: object) -> Object:
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields}


def _discovery(kind: str, name: str, **fields: object) -> Object:
    metadata = {"name": name, "namespace": "kube-system", "labels": {"app.kubernetes.io/name": name}}
    return {**_core(kind, name, **fields), "metadata": metadata}


def _node() -> str:
    return run("kubectl", "get", "nodes", "-ojsonpath={.items[0].metadata.name}")


def publish_parts(address: str) -> None:
    """Creates the Services of kube-prometheus' platform `kubeadm`, and the one that the operator keeps for kubelets."""
    for name, port in [("kube-controller-manager", 10257), ("kube-scheduler", 10259)]:
        spec = {"clusterIP": "None", "selector": {"component": name}, "ports": [{"name": "https-metrics", "port": port}]}
        apply(_discovery("Service", name, spec=spec))
    ports = [{"name": "https-metrics", "port": 10250}]
    addresses = [{"ip": address, "targetRef": {"kind": "Node", "name": _node()}}]
    apply(
        _discovery("Service", "kubelet", spec={"clusterIP": "None", "ports": ports}),
        _discovery("Endpoints", "kubelet", subsets=[{"addresses": addresses, "ports": ports}]),
    )


def _pod(name: str, command: str, **spec: object) -> Object:
    container: Object = {"name": name, "image": IMAGE, "command": ["sh", "-c", command]}
    if "volumes" in spec:
        container["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    return _core("Pod", name, spec={"terminationGracePeriodSeconds": 0, "containers": [container], **spec})


def start(volume: Path) -> None:
    """Starts a web server behind a Service, and its client, which has a claim to a small file system at `volume`."""
    run("mount", "-t", "tmpfs", "-o", f"X-mount.mkdir,size={VOLUME_BYTES}", "volume", volume)
    storage, claim = {"storage": str(VOLUME_BYTES)}, {"accessModes": ["ReadWriteOnce"], "storageClassName": "small"}
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [_node()]}]}
    place = {"local": {"path": str(volume)}, "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}}}
    visits = "while true; do nslookup web; wget -qO /data/page web:8080; sleep 1; done"
    container = {
        "name": "web",
        "image": IMAGE,
        "readinessProbe": {"httpGet": {"port": 8080}, "periodSeconds": 2},
        "resources": {"limits": {"cpu": "1", "memory": "64Mi"}, "requests": {"cpu": "10m"}},
    }
    labels = {"app": "web"}
    template = {"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]}}
    deployment = {"replicas": 2, "selector": {"matchLabels": labels}, "template": template}
    apply(
        _core("PersistentVolume", "small", spec={**claim, "capacity": storage, **place}),
        _core("PersistentVolumeClaim", "data", spec={**claim, "resources": {"requests": storage}}),
        {**_core("Deployment", "web", spec=deployment), "apiVersion": "apps/v1"},
        _core("Service", "web", spec={"selector": labels, "ports": [{"port": 8080}]}),
        _pod("client", visits, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]),
    )
    run("kubectl", "wait", "--for=condition=Ready", "pod/client", "--timeout=100s")


def roll_out() -> None:
    run("kubectl", "rollout", "restart", "deployment/web")
    run("kubectl", "rollout", "status", "deployment/web")


def use_api() -> None:
    for line in [
        "create configmap load",
        "label configmap load a=b",
        "get pods --all-namespaces",
        "get configmaps",
        "logs client --tail=1",
        "delete configmap load",
    ]:
        run("kubectl", *line.split())


def fill(volume: Path) -> None:
    (volume / "filling").write_bytes(bytes(VOLUME_BYTES * 99 // 100))


def crash() -> None:
    apply(_pod("crashing", "false"))
