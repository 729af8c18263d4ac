"""A dual-stack cluster of several hosts, which are network namespaces on one link that leads nowhere."""

import contextlib
import ctypes
import glob
import json
import os
import signal
import socket
import subprocess
import tempfile
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
CORACLE = os.path.abspath(os.environ.get("CORACLE", f"{ROOT}/target/release/coracle"))
TIMEOUT = int(os.environ.get("TIMEOUT", 120))
OWN = "/proc/thread-self/ns/net"
CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None)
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


def until(what, look, holds=bool):
    """Waits until the result of `look` holds, and returns it."""
    deadline = time.monotonic() + TIMEOUT
    while not holds(seen := look()):
        assert time.monotonic() < deadline, f"no {what}: {seen}"
        time.sleep(0.2)
    return seen


def shows(part, look):
    until(repr(part), look, lambda text: part in text)


def family(address):
    return socket.AF_INET6 if ":" in address else socket.AF_INET


class Namespace:
    def __init__(self, path=None):
        """Opens one, or makes one that ends with this process."""
        with open(OWN) as former:
            assert path or LIBC.unshare(CLONE_NEWNET) == 0, "run as root"
            self.file = open(path or OWN)
            LIBC.setns(former.fileno(), CLONE_NEWNET)

    @contextlib.contextmanager
    def entered(self):
        with open(OWN) as former:
            assert LIBC.setns(self.file.fileno(), CLONE_NEWNET) == 0
            try:
                yield
            finally:
                LIBC.setns(former.fileno(), CLONE_NEWNET)

    def socket(self, address, kind):
        with self.entered():
            return socket.socket(family(address), kind)

    def run(self, line, input="", check=True):
        with self.entered():
            done = subprocess.run(line.split(), input=input, text=True, capture_output=True)
        assert done.returncode == 0 or not check, f"{line}: {done.stderr}"
        return done.stdout

    def ip(self, *commands):
        return self.run("ip -batch -", "\n".join(commands) + "\n")


class Host(Namespace):
    def __init__(self, lab, number):
        super().__init__()
        self.name, self.process = f"n{number}", None
        self.addresses = [f"198.51.100.{number}", f"2001:db8::{number}"]
        self.directory = f"{lab.directory}/{self.name}"
        os.mkdir(self.directory)
        path = f"/proc/{os.getpid()}/fd/{self.file.fileno()}"
        lab.switch.ip(f"link add {self.name} master switch up type veth peer name eth0 netns {path}")
        self.ip("link set lo up", "link set eth0 up", f"address add {self.addresses[0]}/24 dev eth0",
                f"address add {self.addresses[1]}/64 dev eth0 nodad", "route add default via 198.51.100.254")
        lab.exits.callback(self.stop)

    def start(self, line=None):
        """Runs the host's one program, under its name."""
        self.line = line or self.line
        named = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', self.name]
        with self.entered(), open(f"{self.directory}/log", "a") as log:
            self.process = subprocess.Popen(named + self.line.split(), cwd=self.directory, stdout=log, stderr=log)

    def stop(self, how=signal.SIGTERM):
        if self.process:
            self.process.send_signal(how)
            self.process.wait()

    def read(self, name):
        with contextlib.suppress(FileNotFoundError), open(f"{self.directory}/{name}") as file:
            return file.read()
        return ""

    def write(self, name, text):
        with open(f"{self.directory}/{name}", "w") as file:
            file.write(text)

    def routes(self):
        return self.run("ip route show proto 67") + self.run("ip -6 route show proto 67")

    def clean(self):
        self.stop()
        self.run(f"{CORACLE} clean --data-dir {self.directory}/data", check=False)


class Lab:
    def __init__(self, exits, count):
        self.exits, self.switch = exits, Namespace()
        self.directory = exits.enter_context(tempfile.TemporaryDirectory())
        self.switch.ip("link add switch up type bridge")
        self.nodes = [Host(self, number + 1) for number in range(count)]
        self.kubeconfig = f"--kubeconfig={self.nodes[0].directory}/data/admin.kubeconfig"

    def start(self, flags):
        first, common = self.nodes[0], "--runtime=containers --subnet-file=subnet.env --bgp-password-file=password"
        for node in self.nodes:
            node.write("password", "secret")
            self.exits.callback(node.clean)
        first.start(f"{CORACLE} up --data-dir=data {common} {flags} --cluster-cidr=10.244.0.0/16,fd00:10:244::/56"
                    " --service-cluster-ip-range=10.112.0.0/16,fd00:10:112::/112")
        shows("ready in", lambda: first.read("log"))
        token = first.run(f"{CORACLE} token create --print-kubeconfig {self.kubeconfig}")
        for node in self.nodes[1:]:
            node.write("join", token.replace("127.0.0.1", first.addresses[0]))
            node.start(f"{CORACLE} kubelet --root-dir=data {common} --kubeconfig=conf --bootstrap-kubeconfig=join")
            shows("FLANNEL_IPV6_SUBNET", lambda: node.read("subnet.env"))
        until("ConfigMap", lambda: self.kubectl("-n kube-flannel get configmap kube-flannel-cfg", check=False))

    def kubectl(self, line, input="", check=True):
        return self.nodes[0].run(f"kubectl {self.kubeconfig} --cache-dir={self.directory}/cache {line}", input, check)

    def get(self, line):
        return json.loads(self.kubectl(f"get -o json {line}"))

    def apply(self, kind, name, labels=None, **fields):
        """Creates or changes `namespace/name`."""
        namespace, name = name.split("/")
        version = "networking.k8s.io/v1" if kind == "NetworkPolicy" else "v1"
        metadata = {"namespace": namespace, "name": name, "labels": labels or {}}
        whole = {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}
        self.kubectl("apply --server-side --force-conflicts --validate=false -f -", json.dumps(whole))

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
    print("this kernel lacks wireguard: see tests/network/in-qemu")
    return [name for name in BACKENDS if name != "wireguard"]


@contextlib.contextmanager
def cluster(count, flags=""):
    """Ends with the check that the hosts are as they were."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.ExitStack() as exits:
        lab = Lab(exits, count)
        try:
            lab.start(flags)
            yield lab
        except AssertionError:
            for node in lab.nodes:
                print(f"--- {node.name}\n{node.read('log')[-2000:]}{node.routes()}")
            raise
    for node in lab.nodes:
        left = node.ip("address", "route show table all") + node.run("nft list tables")
        assert not any(word in left for word in ["cora", "flannel", "kube", "10.244", "fd00", "deprecated"]), left
