"""k3s's directory and files, around kine and upstream's programs. k3s itself is not run."""

import base64
import json

from kubeadm import ENCRYPTION
from machine import Machine

from lab import until

HOME = "/var/lib/rancher/k3s"
TLS = f"{HOME}/server/tls"
ISSUER = "https://kubernetes.default.svc.cluster.local"
CONFIG = "tls-san: [api.example.com]\nsecrets-encryption: true\nwrite-kubeconfig-mode: 0644\n"
UNIT = "[Service]\nEnvironmentFile=-/etc/systemd/system/%N.service.env\nExecStart=/usr/local/bin/k3s \\\n    {} \\\n\t'--node-label' \\\n\t'moved=true' \\\n\n"


def issue(server: Machine, name: str, subject: str, authority: str = "", names: str = "") -> None:
    signer = f"-CA {authority}.crt -CAkey {authority}.key -addext basicConstraints=CA:FALSE" if authority else ""
    further = f"-addext subjectAltName={names}" if names else ""
    server.sh(f"mkdir -p {TLS}; cd {TLS}; openssl ecparam -name prime256v1 -genkey -noout -out {name}.key; "
              f"openssl req -x509 -days 3650 -key {name}.key -subj {subject} {signer} {further} -out {name}.crt")


def kubeconfig(server: Machine, user: str) -> str:
    def data(file: str) -> str:
        return base64.b64encode(server.sh(f"cat {TLS}/{file}").encode()).decode()

    cluster = {"server": f"https://{server.address}:6443", "certificate-authority-data": data("server-ca.crt")}
    return json.dumps({
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "default",
        "clusters": [{"name": "default", "cluster": cluster}],
        "users": [{"name": "default", "user": {"client-certificate-data": data(f"{user}.crt"), "client-key-data": data(f"{user}.key")}}],
        "contexts": [{"name": "default", "context": {"cluster": "default", "user": "default"}}],
    })


def start_control_plane(server: Machine) -> str:
    for name in ["server-ca", "client-ca", "request-header-ca"]:
        issue(server, name, f"/CN=k3s-{name}")
    issue(server, "serving-kube-apiserver", "/CN=kube-apiserver", "server-ca", f"IP:{server.address},DNS:api.example.com")
    issue(server, "client-admin", "/O=system:masters/CN=system:admin", "client-ca")
    server.sh(f"openssl genrsa -traditional -out {TLS}/service.key 2048; mkdir -p {HOME}/server/db {HOME}/server/manifests")
    server.write(f"{HOME}/server/cred/encryption-config.json", json.dumps(ENCRYPTION))
    server.write(f"{HOME}/server/token", f"K10{'0' * 64}::server:{'5' * 32}\n")
    server.write("/etc/rancher/k3s/config.yaml", CONFIG)
    server.write("/var/lib/admin.yaml", admin := kubeconfig(server, "client-admin"))
    server.start("kine", f"exec kine --listen-address 127.0.0.1:2379 --endpoint 'sqlite://{HOME}/server/db/state.db?_journal=WAL&_busy_timeout=30000&_txlock=immediate'")
    api = server.start("apiserver", f"""exec kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address={server.address}
        --authorization-mode=Node,RBAC --client-ca-file={TLS}/client-ca.crt --service-cluster-ip-range=10.43.0.0/16
        --tls-cert-file={TLS}/serving-kube-apiserver.crt --tls-private-key-file={TLS}/serving-kube-apiserver.key
        --kubelet-client-certificate={TLS}/client-admin.crt --kubelet-client-key={TLS}/client-admin.key
        --kubelet-preferred-address-types=InternalIP --encryption-provider-config={HOME}/server/cred/encryption-config.json
        --service-account-issuer={ISSUER} --api-audiences={ISSUER},k3s --service-account-key-file={TLS}/service.key
        --service-account-signing-key-file={TLS}/service.key""")
    until("the API", lambda: server.sh("kubectl --kubeconfig /var/lib/admin.yaml get --raw /readyz"), running=[api])
    common = "--kubeconfig=/var/lib/admin.yaml --secure-port=0"
    server.start("scheduler", f"exec kube-scheduler {common}")
    server.start("controllers", f"""exec kube-controller-manager {common} --allocate-node-cidrs --cluster-cidr=10.42.0.0/16
        --root-ca-file={TLS}/server-ca.crt --service-account-private-key-file={TLS}/service.key
        --flex-volume-plugin-dir=/var/lib/volume-plugins""")
    return admin


def begin(server: Machine, worker: Machine) -> tuple[str, str]:
    admin = start_control_plane(server)
    server.write("/etc/systemd/system/k3s.service", UNIT.format("server"))
    worker.write("/etc/systemd/system/k3s-agent.service", UNIT.format("agent"))
    worker.write("/etc/systemd/system/k3s-agent.service.env", f"K3S_URL='https://{server.address}:6443'\nK3S_TOKEN='short'\n")
    for host in (server, worker):
        issue(server, host.name, f"/O=system:nodes/CN=system:node:{host.name}", "client-ca")
        for source, target in [(host.name, "client-kubelet"), ("server-ca", "server-ca"), ("client-ca", "client-ca")]:
            for ending in ["crt", "key"] if source == host.name else ["crt"]:
                host.write(f"{HOME}/agent/{target}.{ending}", server.sh(f"cat {TLS}/{source}.{ending}"))
        host.write(f"{HOME}/agent/kubelet.kubeconfig", kubeconfig(server, host.name))
        host.start_runtime(f"{HOME}/agent/containerd", "10.42")
        host.start_kubelet(f"--kubeconfig={HOME}/agent/kubelet.kubeconfig --client-ca-file={HOME}/agent/client-ca.crt")
        until("its Node", lambda name=host.name: server.sh(f"kubectl --kubeconfig /var/lib/admin.yaml get node {name}"))  # type: ignore[misc]
    return admin, f"{HOME}/storage/pvc-11111111-2222-3333-4444-555555555555_shop_data"
