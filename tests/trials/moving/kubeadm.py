"""A cluster that stock kubeadm makes, and the way back to one."""

import json

from machine import Machine

from lab import until

PODS = "10.244"
ADMIN = "/etc/kubernetes/admin.conf"
KUBELET = """--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf
    --config=/var/lib/kubelet/config.yaml"""
# The lab has no systemd, and its kernel's configuration is not kubeadm's concern.
LENIENT = "--ignore-preflight-errors=all"
# Without this, the controller manager's pod would create a directory in /usr.
PLUG_INS = [{"name": "flex-volume-plugin-dir", "value": "/var/lib/volume-plugins"}]
ENCRYPTION = {
    "apiVersion": "apiserver.config.k8s.io/v1",
    "kind": "EncryptionConfiguration",
    "resources": [{"resources": ["secrets"], "providers": [{"aescbc": {"keys": [{"name": "k", "secret": "A" * 43 + "="}]}}]}],
}


def begin(server: Machine, worker: Machine) -> tuple[str, str]:
    """Returns the administrator's kubeconfig, and the class of the volume with its annotations and directory."""
    api = {
        "certSANs": ["api.example.com"],
        "extraArgs": [{"name": "encryption-provider-config", "value": "/keys/encryption.yaml"}],
        "extraVolumes": [{"name": "keys", "hostPath": "/etc/keys", "mountPath": "/keys"}],
    }
    cluster = {
        "apiVersion": "kubeadm.k8s.io/v1beta4",
        "kind": "ClusterConfiguration",
        "kubernetesVersion": server.programs.version,
        "networking": {"podSubnet": f"{PODS}.0.0/16", "serviceSubnet": "10.100.0.0/16"},
        "apiServer": api,
        "controllerManager": {"extraArgs": PLUG_INS},
    }
    server.write("/etc/keys/encryption.yaml", json.dumps(ENCRYPTION))
    server.write("/etc/kubeadm.yaml", json.dumps(cluster))
    form(server, worker, "kubeadm init --config /etc/kubeadm.yaml", PODS)
    server.sh(f"kubectl --kubeconfig {ADMIN} taint node {server.name} node-role.kubernetes.io/control-plane-")
    return server.sh(f"cat {ADMIN}"), "/var/lib/data"


def form(server: Machine, worker: Machine, init: str, pods: str) -> None:
    for host in (server, worker):
        host.start_runtime("/var/lib/containerd", pods)
        host.start_kubelet(KUBELET)
    server.sh(f"{init} {LENIENT}".replace("--ignore-preflight-errors DirAvailable--var-lib-etcd", ""))
    # kubeadm joins no host whose Node is still taken for ready.
    ready = f"kubectl --kubeconfig {ADMIN} get nodes -o name --field-selector metadata.name={worker.name}"
    ready += """ -o jsonpath='{.items[*].status.conditions[?(@.type=="Ready")].status}'"""
    until("the worker's absence", lambda: server.sh(ready), lambda status: status != "True")
    worker.sh(f"{server.sh('kubeadm token create --print-join-command').strip()} {LENIENT}")


def take_back(server: Machine, worker: Machine, steps: list[str]) -> None:
    """Follows the steps that `coracle export` has printed."""
    end, *preparations, init = steps
    for host in (worker, server):
        host.sh(end)
        host.reboot()
        # What `kubeadm reset` removes.
        host.sh("rm -rf /etc/kubernetes /var/lib/etcd /var/lib/kubelet")
    for line in preparations:
        server.sh(line)
    file = "/var/lib/way-out/kubeadm.yaml"
    pods = server.sh(rf"sed -n 's/.*podSubnet: \"*\([0-9]*\.[0-9]*\).*/\1/p' {file}").strip()
    # The place of these plug-ins is the lab's concern.
    server.sh("mount -t tmpfs plug-ins /usr/libexec")
    form(server, worker, init, pods)
