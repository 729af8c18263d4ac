"""The parts of a cluster. `bin/NAME` is a link to the stock program or to Coracle, and both get the same
command line, after kubeadm's; the kubelets differ in their runtime."""

import json
from collections.abc import Container
from pathlib import Path

from rig import ADDRESS, Node
from lab import run
from lab.api import Client
from lab.images import installed, save, tar

IMAGE = "localhost/swap:1"
PODS, SERVICES = "10.244.0.0/16", "10.96.0.0/12"
CONTAINERD = "/run/containerd/containerd.sock"
CNI_PLUGINS = next((path for path in ["/opt/cni/bin", "/usr/lib/cni"] if Path(path, "bridge").exists()), None)
STORE_CLIENT = ["--endpoints=https://127.0.0.1:2379", "--cacert=pki/etcd/ca.crt",
                "--cert=pki/etcd/healthcheck-client.crt", "--key=pki/etcd/healthcheck-client.key"]


def delegating(name: str) -> str:
    return (f"--bind-address=127.0.0.1 --leader-elect=true --kubeconfig={name}.conf "
            f"--authentication-kubeconfig={name}.conf --authorization-kubeconfig={name}.conf")


FLAGS = {
    "etcd": """--data-dir=etcd --listen-client-urls=https://127.0.0.1:2379 --advertise-client-urls=https://127.0.0.1:2379
        --cert-file=pki/etcd/server.crt --key-file=pki/etcd/server.key --trusted-ca-file=pki/etcd/ca.crt
        --client-cert-auth=true""",
    "kube-apiserver": f"""--advertise-address={ADDRESS} --allow-privileged=true --authorization-mode=Node,RBAC
        --client-ca-file=pki/ca.crt --enable-admission-plugins=NodeRestriction --enable-bootstrap-token-auth=true
        --etcd-cafile=pki/etcd/ca.crt --etcd-certfile=cfssl.crt
        --etcd-keyfile=cfssl.key --etcd-servers=https://127.0.0.1:2379
        --kubelet-client-certificate=pki/apiserver-kubelet-client.crt --kubelet-client-key=pki/apiserver-kubelet-client.key
        --kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname
        --proxy-client-cert-file=pki/front-proxy-client.crt --proxy-client-key-file=pki/front-proxy-client.key
        --requestheader-allowed-names=front-proxy-client --requestheader-client-ca-file=pki/front-proxy-ca.crt
        --requestheader-extra-headers-prefix=X-Remote-Extra- --requestheader-group-headers=X-Remote-Group
        --requestheader-username-headers=X-Remote-User --secure-port=6443 --service-cluster-ip-range={SERVICES}
        --service-account-issuer=https://kubernetes.default.svc.cluster.local --service-account-key-file=pki/sa.pub
        --service-account-signing-key-file=pki/sa.key
        --tls-cert-file=pki/apiserver.crt --tls-private-key-file=pki/apiserver.key""",
    "kube-controller-manager": f"""{delegating("controller-manager")} --allocate-node-cidrs=true --cluster-cidr={PODS}
        --client-ca-file=pki/ca.crt --cluster-name=kubernetes --controllers=*,bootstrapsigner,tokencleaner
        --cluster-signing-cert-file=pki/ca.crt --cluster-signing-key-file=pki/ca.key --root-ca-file=pki/ca.crt
        --requestheader-client-ca-file=pki/front-proxy-ca.crt --service-account-private-key-file=pki/sa.key
        --service-cluster-ip-range={SERVICES} --use-service-account-credentials=true""",
    "kube-scheduler": delegating("scheduler"),
    "kube-proxy": f"""--kubeconfig=kube-proxy.conf --hostname-override=node --cluster-cidr={PODS} --proxy-mode=iptables
        --conntrack-max-per-core=0""",
    "coredns": "-conf Corefile",
}

KUBELET = f"""--kubeconfig=kubelet.conf --hostname-override=node --node-ip={ADDRESS} --client-ca-file=pki/ca.crt
    --root-dir=/var/lib/kubelet --cluster-dns={ADDRESS} --cluster-domain=cluster.local --resolv-conf=/var/lib/resolv.conf"""

# Without this, it would create a directory in /usr.
STOCK_CONTROLLER_MANAGER = "--flex-volume-plugin-dir=/var/lib/volume-plugins"

# These keep it away from the machine's cgroups and kernel settings.
STOCK_KUBELET = f"""--container-runtime-endpoint=unix://{CONTAINERD} --fail-swap-on=false --cgroups-per-qos=false
    --enforce-node-allocatable= --feature-gates=KubeletInUserNamespace=true --volume-plugin-dir=/var/lib/volume-plugins
    --anonymous-auth=false --authorization-mode=Webhook"""

CONTAINERD_CONFIG = f"""version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{IMAGE}"
restrict_oom_score_adj = true
disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "{CNI_PLUGINS}"
conf_dir = "/var/lib/net.d"
"""


def write_pki() -> None:
    """kubeadm makes the PKI, and cfssl the API server's certificate for the store."""
    version = run("bin/kubeadm", "version", "-o", "short").strip()  # Without it, kubeadm asks the internet.
    run("bin/kubeadm", "init", "phase", "certs", "all", "--cert-dir=/var/lib/pki", f"--kubernetes-version={version}",
        f"--apiserver-advertise-address={ADDRESS}", "--apiserver-cert-extra-sans=node")
    request = json.dumps({"CN": "kube-apiserver-etcd-client", "key": {"algo": "ecdsa", "size": 256}})
    pair = json.loads(run("bin/cfssl", "gencert", "-ca=pki/etcd/ca.crt", "-ca-key=pki/etcd/ca.key", "-", stdin=request))
    Path("cfssl.key").touch(0o600)
    Path("cfssl.key").write_text(pair["key"])
    Path("cfssl.crt").write_text(pair["cert"])


def write_files(binary: Path) -> None:
    write_pki()
    run(binary, "certs", "init", "-cert-dir=pki", "-kubeconfig-dir=.", "-node-name=node", f"-apiserver-advertise-address={ADDRESS}")
    for name in ["kube-proxy", "coredns"]:
        user = [f"-client-name=system:{name}", f"-server=https://{ADDRESS}:6443"]
        Path(f"{name}.conf").touch(0o600)
        Path(f"{name}.conf").write_text(run(binary, "certs", "kubeconfig", "user", "-cert-dir=pki", *user))
    Path("Corefile").write_text(".:53 {\n  kubernetes cluster.local {\n    kubeconfig coredns.conf\n  }\n}\n")
    Path("resolv.conf").touch()
    write_image()


def write_image() -> None:
    """A static busybox, which is containerd's sandbox too."""
    layer = tar({"busybox": installed("busybox", "busybox-static"), "index.html": b"ahoy"})
    save(Path("image.tar"), {IMAGE: ([layer], {"Cmd": ["/busybox", "sleep", "3600"]})})


def grant_roles(client: Client) -> None:
    """The roles that kubeadm gives to CoreDNS, and to the API server at the kubelet."""
    rbac = "/apis/rbac.authorization.k8s.io/v1"
    names = {"apiGroups": ["", "discovery.k8s.io"], "resources": ["endpointslices", "namespaces", "pods", "services"]}
    client.create(f"{rbac}/clusterroles", "names", rules=[{**names, "verbs": ["list", "watch"]}])
    for user, role in [("system:coredns", "names"), ("kube-apiserver-kubelet-client", "system:kubelet-api-admin")]:
        client.create(f"{rbac}/clusterrolebindings", f"swap:{user}",
                      roleRef={"kind": "ClusterRole", "name": role}, subjects=[{"kind": "User", "name": user}])


def prepare_runtime(host: Node, binary: Path, stock: Container[str]) -> str:
    """Imports the image, and returns the kubelet's flags."""
    if "kubelet" not in stock:
        Path("kubelet").mkdir(mode=0o700, exist_ok=True)
        run(binary, "image", "import", "--data-dir=kubelet", "image.tar")
        host.lab.callback(host.remove_pods, binary, Path("kubelet"))
        return f"{KUBELET} --runtime=containers --no-proxy"
    # The kubelet insists on writing these, which are the whole machine's: it gets plain files instead.
    for setting in ["kernel/panic", "kernel/panic_on_oops", "vm/overcommit_memory"]:
        Path(copy := Path(setting).name).write_text("0")
        run("mount", "--bind", copy, f"/proc/sys/{setting}")
    addresses = {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}
    bridge = {"cniVersion": "0.4.0", "name": "pods", "type": "bridge", "isGateway": True, "hairpinMode": True, "ipam": addresses}
    Path("net.d").mkdir()
    Path("net.d/pods.conf").write_text(json.dumps(bridge))
    Path("containerd.toml").write_text(CONTAINERD_CONFIG)
    host.start("containerd", "--config=containerd.toml")
    host.until("containerd", Path(CONTAINERD).exists)
    ctr = ["ctr", f"--address={CONTAINERD}", "--namespace=k8s.io"]
    # Killed containers would leave their cgroups on the machine.
    host.lab.callback(lambda: [run(*ctr, "tasks", "delete", "--force", task, check=False)
                               for task in run(*ctr, "tasks", "list", "-q").split()])
    run(*ctr, "images", "import", "image.tar")
    return f"{KUBELET} {STOCK_KUBELET}"
