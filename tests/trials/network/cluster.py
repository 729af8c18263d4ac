"""A dual-stack cluster of several hosts, which are network namespaces on one link that leads nowhere."""

import contextlib
import glob
import json
import os
import signal
from pathlib import Path

from lab import Failure, Lab, Namespace, until
from lab.cluster import Cluster
from lab.node import Node

ROOT = Path(__file__).resolve().parents[3]
CORACLE = os.path.abspath(os.environ.get("CORACLE", f"{ROOT}/target/release/coracle"))
NETWORK = {"Network": "10.244.0.0/16", "EnableIPv6": True, "IPv6Network": "fd00:10:244::/56"}
# By name: the section Backend, and the interface of the routes.
BACKENDS = {
    "vxlan": ({"Type": "vxlan"}, "flannel.1"),
    "host-gw": ({"Type": "host-gw"}, "eth0"),
    "udp": ({"Type": "udp"}, "flannel0"),
    "direct": ({"Type": "vxlan", "DirectRouting": True}, "eth0"),
    "wireguard": ({"Type": "wireguard", "PSK": "B" * 42 + "A=", "PersistentKeepaliveInterval": 25}, "flannel-wg"),
    "calico": ({"Type": "calico"}, "eth0"),
}


def shows(part, look):
    until(repr(part), look, lambda text: part in text)


class DualStackNode(Node):
    def __init__(self, lab, number):
        super().__init__(lab, f"n{number}", number, Path(CORACLE))
        self.directory, self.data = self.data, self.data / "data"
        self.addresses = [self.address, f"2001:db8::{number}"]
        self.directory.mkdir()
        self.ip(f"address add {self.addresses[1]}/64 dev eth0 nodad")

    def read(self, name):
        return (self.directory / name).read_text()

    def write(self, name, text):
        (self.directory / name).write_text(text)

    def routes(self):
        return self.run("ip route show proto 67") + self.run("ip -6 route show proto 67")


class DualStackCluster(Cluster):
    def start(self, count, flags):
        self.nodes = [DualStackNode(self.lab, number + 1) for number in range(count)]
        common = ["--runtime=containers", "--subnet-file=subnet.env", "--bgp-password-file=password"]
        for node in self.nodes:
            node.write("password", "secret")
        self.up(self.nodes[0], *common, *flags.split(), "--cluster-cidr=10.244.0.0/16,fd00:10:244::/56",
                "--service-cluster-ip-range=10.112.0.0/16,fd00:10:112::/112", "--bind-address=0.0.0.0")
        for node in self.nodes[1:]:
            self.join_kubelet(node, *common)
            shows("FLANNEL_IPV6_SUBNET", lambda: node.read("subnet.env"))
        until("ConfigMap", lambda: self.kubectl("-n kube-flannel get configmap kube-flannel-cfg", check=False))

    def apply(self, kind, name, labels=None, **fields):
        """Creates or changes `namespace/name`."""
        namespace, name = name.split("/")
        version = "networking.k8s.io/v1" if kind == "NetworkPolicy" else "v1"
        metadata = {"namespace": namespace, "name": name, "labels": labels or {}}
        whole = {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}
        self.kubectl("apply --server-side --force-conflicts --validate=false -f -", stdin=json.dumps(whole))

    def pod(self, name, node, ports=()):
        """Starts `namespace/name`, and returns its network."""
        namespace, app = name.split("/")
        container = {"name": "c", "image": "coracle/hello:1", "ports": ports}
        self.apply("Pod", name, {"app": app}, spec={"nodeName": node.name, "containers": [container]})
        status = until(name, lambda: self.get(f"-n {namespace} pod {app}")["status"], lambda it: it["phase"] == "Running")
        tag = json.loads(node.read("data/runtime/network.json"))["cluster_id"]
        networks = map(Namespace, glob.glob(f"/run/netns/cora-{tag}-*"))
        pod = next(one for one in networks if f" {status['podIP']}/" in one.ip("address"))
        pod.name, pod.node, pod.addresses = name, node, [one["ip"] for one in status["podIPs"]]
        assert len(pod.addresses) == 2 and [one["ip"] for one in status["hostIPs"]] == node.addresses, status
        return pod

    def configure(self, backend):
        name = "kube-system/calico-config" if backend["Type"] == "calico" else "kube-flannel/kube-flannel-cfg"
        self.apply("ConfigMap", name, data={"net-conf.json": json.dumps({**NETWORK, "Backend": backend})})

    def problems(self):
        conditions = (one for node in self.get("nodes")["items"] for one in node["status"]["conditions"])
        return " ".join(one["message"] for one in conditions if (one["type"], one["status"]) == ("PodNetworkProblem", "True"))

    def use(self, name):
        """Changes the back end, and waits until all nodes have."""
        backend, interface = BACKENDS[name]
        self.configure(backend)
        until(name, lambda: self.kubectl("get nodes -o json").count(f'backend-type": "{backend["Type"]}"') == len(self.nodes))
        for node in self.nodes:
            until(f"routes of {name}", node.routes, lambda text: text.count(f"dev {interface} ") >= 2 * len(self.nodes[1:]))
        until("end of problems", self.problems, lambda text: not text)


def available(names):
    """The named back ends, or all that this kernel has. Calico's is last: it replaces flannel."""
    if names:
        return sorted(names, key=list(BACKENDS).index)
    probe = Namespace()
    probe.run("ip link add probe type wireguard", check=False)
    if "probe" in probe.ip("link"):
        return list(BACKENDS)
    print("this kernel lacks wireguard: see tests/trials/network/in-qemu")
    return [name for name in BACKENDS if name != "wireguard"]


@contextlib.contextmanager
def running(count, flags=""):
    """Ends with the check that the hosts are as they were."""
    with Lab() as lab:
        cluster = DualStackCluster(lab)
        try:
            cluster.start(count, flags)
            yield cluster
        except (AssertionError, Failure):
            for node in cluster.servers + cluster.agents:
                print(f"--- {node.name}\n{node.process.output()[-2000:]}{node.routes()}")
            raise
        for node in reversed(cluster.nodes):
            node.stop(signal.SIGTERM)
            node.clean()
            left = node.ip("address", "route show table all") + node.run("nft list tables")
            assert not any(word in left for word in ["cora", "flannel", "kube", "10.244", "fd00", "deprecated"]), left
