"""The cluster's content: a PostgreSQL on the worker, a client on the server, and each kind of credential."""

import json
from typing import Any

from machine import Machine
from programs import POSTGRES

from lab import until

VOLUME = "pvc-11111111-2222-3333-4444-555555555555"
START = """[ -d /data/db ] || { initdb -A trust --locale C -D /data/db && echo 'host all all all trust' >>/data/db/pg_hba.conf; }
exec postgres -D /data/db -h '*'"""
# Objects that come and go by themselves.
PASSING = {"events", "events.events.k8s.io", "componentstatuses", "leases.coordination.k8s.io"}
# Parts of the names of the control planes' own objects, and of add-ons that a move sets aside.
REPLACED = ("coredns", "kube-dns", "kube-proxy", "kube-apiserver-", "kube-controller-manager-", "kube-scheduler-", "etcd-",
            "coracle", "metrics.k8s.io", "csr-", "bootstrap-token-")
# The registry in the images of the workloads that only show Coracle's built-in parts. Upstream could not run them.
BUILT_IN = "coracle.invalid/"


def deployment(name: str, node: str, command: str, **more: Any) -> dict[str, Any]:
    container = {"name": name, "image": POSTGRES, "imagePullPolicy": "Never", "command": ["sh", "-c", command]}
    mounts = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]} if more else {}
    pod = {"nodeSelector": {"kubernetes.io/hostname": node}, "containers": [container | mounts], **more}
    template = {"metadata": {"labels": {"app": name}}, "spec": pod}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


class Shop:
    def __init__(self, server: Machine, worker: Machine) -> None:
        self.server, self.worker, self.token = server, worker, ""
        self.rows = ["first"]

    def kubectl(self, line: str, stdin: str = "") -> str:
        """With the kubeconfig from before the first move."""
        return self.server.sh(f"kubectl --kubeconfig {self.server.home}/former.yaml -n shop {line}", stdin)

    def helm(self, line: str) -> str:
        return self.server.sh(f"helm --kubeconfig {self.server.home}/former.yaml -n shop {line}")

    def sql(self, statement: str, where: str = "deployment/db --", host: str = "127.0.0.1") -> list[str]:
        return self.kubectl(f'exec {where} psql -XAtq -h {host} -c "{statement}"').split()

    def open(self, kubeconfig: str, directory: str) -> None:
        (self.server.home / "former.yaml").write_text(kubeconfig)
        self.worker.sh(f"mkdir -p -m 777 {directory}")
        on_worker = {"key": "kubernetes.io/hostname", "operator": "In", "values": [self.worker.name]}
        sized = {"accessModes": ["ReadWriteOnce"], "storageClassName": "local-path"}
        volume = {
            **sized,
            "capacity": {"storage": "1Gi"},
            "local": {"path": directory},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_worker]}]}},
        }
        claim = {**sized, "volumeName": VOLUME, "resources": {"requests": {"storage": "1Gi"}}}
        service = {"type": "LoadBalancer", "selector": {"app": "db"}, "ports": [{"port": 5432}]}
        all_of = [
            {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": VOLUME}, "spec": volume},
            {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": claim},
            {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "db"}, "spec": service},
            deployment("db", self.worker.name, START, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]),
            deployment("client", self.server.name, "exec sleep 1d"),
        ]
        self.kubectl("create namespace shop")
        self.kubectl("create -f -", json.dumps({"apiVersion": "v1", "kind": "List", "items": all_of}))
        self.kubectl("create secret generic password --from-literal word=ahoy")
        self.kubectl("create serviceaccount ci")
        self.token = self.kubectl("create token ci").strip()
        self.server.write("~/chart/Chart.yaml", "{apiVersion: v2, name: chart, version: 1.0.0}")
        self.server.write("~/chart/templates/a.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: chart}, data: {a: '{{ .Values.a }}'}}")
        self.helm("install chart ~/chart")
        until("a table", lambda: self.sql("create table rows as select 'first' as name") == [])
        self.kubectl("rollout status deployment/client")

    def objects(self) -> dict[str, str]:
        """The UID of each object that has to last, by kind, namespace and name."""
        kinds = set(self.kubectl("api-resources --verbs list -o name").split()) - PASSING
        found = json.loads(self.kubectl(f"get {','.join(kind for kind in kinds if 'metrics' not in kind)} -A -o json"))["items"]
        lasting = [one for one in found if BUILT_IN not in json.dumps(one.get("spec"))]
        named = {f"{one['kind']} {one['metadata'].get('namespace', '')}/{one['metadata']['name']}": one for one in lasting}
        return {name: one["metadata"].get("uid") for name, one in named.items() if not any(part in name for part in REPLACED)}

    def check(self, before: dict[str, str], place: str) -> None:
        until("the rows", lambda: self.sql("select * from rows"), lambda rows: rows == self.rows, timeout=240)
        self.sql(f"insert into rows values ('{place}')")
        self.rows.append(place)
        until("the client", lambda: self.kubectl("exec deployment/client -- sh -c 'echo here'"))
        after = self.objects()
        lost = [name for name, uid in before.items() if after.get(name) != uid]
        new = [name for name in after.keys() - before.keys() if name.startswith(("Pod shop/", "ReplicaSet shop/"))]
        assert not lost and not new, f"lost: {lost}; new: {new}"
        if place != "Coracle":
            images = self.kubectl("get pods,deployments,daemonsets -A -o 'jsonpath={..image}'")
            assert POSTGRES in images and BUILT_IN not in images, f"the images after the export: {images}"
        assert self.kubectl("get secret password -o jsonpath={.data.word}") == "YWhveQ=="
        self.kubectl("--tls-server-name api.example.com get --raw /version")
        self.server.sh(f"curl -fsk -H 'Authorization: Bearer {self.token}' https://{self.server.address}:6443/apis")
        self.helm(f"upgrade chart ~/chart --set a={place}")
        assert self.kubectl("get configmap chart -o jsonpath={.data.a}") == place
        print(f"{place}: all {len(before)} objects have their UIDs, no pod was replaced, and the rows are {self.rows}", flush=True)

    def check_services(self) -> None:
        """Across the hosts, by the cluster's DNS and a Service."""
        until("the Service", lambda: self.sql("select * from rows", "deployment/client --", "db.shop"), lambda rows: rows == self.rows)
