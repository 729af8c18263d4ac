"""A cluster under load, and the checks after each fault."""

import json
import re
import threading
import time
from contextlib import contextmanager
from pathlib import Path

from lab import Failure, Host, run, until
from lab.cluster import VIP, Cluster
from lab.node import Node
from load import Load

IMAGE = "coracle/hello:1"


def memory(node):
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    peak, own = (int(re.search(rf"{name}:\s+(\d+)", status)[1]) // 1024 for name in ("VmHWM", "RssAnon"))
    return f"{node.name}: peak RSS {peak} MB, now {own} MB without the program's file"


class Trial(Cluster):
    def __init__(self, lab, options):
        super().__init__(lab)
        self.command.append("--request-timeout=3s")
        self.options, self.out, self.local = options, lab.logs, Host(lab, "local", 1, local=True)
        self.hosts, self.created, self.faults = [], set(), 0

    def host(self, name):
        node = Node(self.lab, name, 2 + len(self.hosts), self.options.binary)
        node.data = self.out / name
        self.hosts.append(node)
        return node

    def containers(self, label):
        pods = self.get(f"pods -l {label}")["items"]
        found = [(pod["spec"], one) for pod in pods for one in pod["status"].get("containerStatuses", [])]
        return {spec["nodeName"]: (one["containerID"], one["restartCount"]) for spec, one in found if one["ready"]}

    def run_everywhere(self, name, hosts):
        """Needs the controllers, the scheduler and the kubelet of each of `hosts`."""
        spec = {"containers": [{"name": "c", "image": IMAGE}], "terminationGracePeriodSeconds": 1}
        template = {"metadata": {"labels": {name: ""}}, "spec": spec}
        daemons = {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": name}}
        daemons["spec"] = {"selector": {"matchLabels": {name: ""}}, "template": template}
        (self.out / "daemons.json").write_text(json.dumps(daemons))
        until("a DaemonSet", lambda: self.kubectl("apply", "--validate=false", "-f", self.out / "daemons.json"))
        until(f"the pods of {name}", lambda: {host.name for host in hosts} <= self.containers(name).keys())

    def begin(self, servers):
        self.run_everywhere("stay", self.servers + self.agents)
        self.original = self.containers("stay")
        self.load = Load(self.kubeconfig, [VIP] + [host.address for host in servers])
        self.load.clients.append(threading.Thread(target=self.create, daemon=True))
        self.load.clients[-1].start()
        print(f"{'seconds without':<36}{'any API':>9}{'--vip':>9}{'new pods':>10}")

    def create(self):
        while not self.load.done.wait(1):
            try:
                self.created.add(self.kubectl("create", "configmap", f"c{time.time_ns()}", "-o", "name").strip())
            except Failure:
                pass

    @contextmanager
    def fault(self, text, away=None):
        """After the body, the cluster has to work without the server `away`."""
        begun, self.faults = time.monotonic(), self.faults + 1
        self.load.lines.append(dict(type="fault", text=text))
        yield
        ended, serving = time.monotonic(), [host for host in self.servers if host is not away]
        addresses = [host.address for host in serving]
        until("writes", lambda: all(self.load.has_written(ended, one) for one in [VIP, *addresses]))
        self.run_everywhere(f"probe{self.faults}", serving + self.agents)
        gaps = [self.load.longest_gap(begun, address) for address in (None, VIP)]
        print(f"{text:<36}{gaps[0]:>9.2f}{gaps[1]:>9.2f}{time.monotonic() - ended:>10.1f}", flush=True)
        until("a deletion", lambda: [self.kubectl("delete", "ds", f"probe{self.faults}", "--ignore-not-found")])
        until("the API's endpoints", lambda: self.endpoints("default", "kubernetes", "addresses[0]") == set(addresses))
        names = {host.name for host in serving}
        until("DNS endpoints", lambda: self.endpoints("kube-system", "kube-dns", "nodeName") == names)
        query = ["dig", "+short", "+time=1", "@10.96.0.10", "kubernetes.default.svc.cluster.local"]
        until("DNS on an agent", lambda: all("10.96.0.1\n" == self.agents[0].run(*query) for _ in range(6)))

    def endpoints(self, namespace, name, field):
        path = f"jsonpath={{.endpoints[*].{field}}}"
        return set(self.kubectl("-n", namespace, "get", "endpointslice", name, "-o", path).split())

    def judge(self):
        load, history = self.load, self.out / "history.jsonl"
        load.done.set()
        for client in load.clients:
            client.join()
        until("the watch has the last write", lambda: load.watched == max(load.versions.copy()))
        load.watching = False
        load.watcher.join()
        load.save(history)
        print(run(self.options.checker, "check", history), end="")
        for host in self.servers:
            lost = self.created - set(self.kubectl("-s", host.url, "get", "configmaps", "-o", "name").split())
            assert not lost, f"{host.name} lacks {lost}"
        now = self.containers("stay")
        kept = [host.name for host in self.servers + self.agents if host.name in self.original]
        assert all(now[name] == self.original[name] for name in kept), f"pods restarted: {self.original} became {now}"
        print(f"{len(load.writes)} writes and {len(self.created)} of kubectl kept; no restart on {', '.join(kept)}")
        print(*(memory(host) for host in self.hosts if host.process.poll() is None), sep="\n")
