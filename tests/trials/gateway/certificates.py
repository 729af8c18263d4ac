"""cert-manager's controllers with Gateways: a certificate from a CA and its renewal, and one from an ACME server."""

import base64
import json
import ssl
from pathlib import Path

from lab import Failure, Lab, until
from lab.api import Client
from lab.cluster import Cluster
from lab.commands import Process
from lab.node import Node

from . import upstream
from .cluster import add_name, create, gateway, manifest, route, self_signed, start

ECHO, SOLVER = "trial.test/echo:1", "trial.test/acmesolver:1"
ISSUERS = "cert-manager.io/v1"
ACME_PORT, MANAGEMENT_PORT = 14000, 15000


class Visitor:
    """One verified connection, which is never opened again."""

    def __init__(self, host: str, authority: str) -> None:
        self.host, self.client = host, Client(host, ssl.create_default_context(cadata=authority), timeout=5, port=443)
        self.client.connection.connect()
        self.client.connection.auto_open = 0
        assert isinstance(self.client.connection.sock, ssl.SSLSocket)
        self.certificate = self.client.connection.sock.getpeercert(binary_form=True)
        self.ask()

    def ask(self) -> None:
        if (echo := self.client.get("/"))["host"] != self.host:
            raise Failure(f"the backend has seen another host than {self.host}: {echo}")


def stored(cluster: Cluster, name: str) -> bytes:
    """The first certificate of a Secret."""
    chain = base64.b64decode(cluster.get(f"secret {name}")["data"]["tls.crt"]).decode()
    return ssl.PEM_cert_to_DER_cert("".join(chain.partition(ssl.PEM_FOOTER)[:2]))


def publish(cluster: Cluster, name: str, authority: str, manager: Process) -> Visitor:
    """Serves NAME.test on a Gateway that names the Issuer NAME, and waits for the first verified response."""
    host = f"{name}.test"
    create(cluster, gateway(name, host), route(host, {"name": name, "sectionName": "https"}, "echo"))
    address = until(f"an address of {name}", lambda: cluster.get(f"gateway {name}")["status"]["addresses"][0]["value"])
    add_name(cluster.lab, host, address)
    cluster.kubectl(f"annotate gateway {name} cert-manager.io/issuer={name}")
    until(f"the certificate of {name}", lambda: stored(cluster, name), running=[manager])
    visitor = until(f"a response from {host}", lambda: Visitor(host, authority))
    assert visitor.certificate == stored(cluster, name), "the listener's certificate is not the Secret's"
    return visitor


def issue_and_renew(cluster: Cluster, manager: Process) -> None:
    certificate, key = self_signed(cluster.lab, "authority.test")
    authority = certificate.read_text()
    cluster.kubectl(f"create secret tls authority --cert={certificate} --key={key}")
    create(cluster, manifest(ISSUERS, "Issuer", "private", spec={"ca": {"secretName": "authority"}}))
    early = publish(cluster, "private", authority, manager)
    print("the listener has a certificate from the CA, and a client verifies it", flush=True)

    def is_renewed() -> bool:
        early.ask()
        return Visitor(early.host, authority).certificate == stored(cluster, "private") != early.certificate

    cluster.kubectl("wait certificate/private --for=condition=Ready")
    # What `cmctl renew` does.
    issuing = {"type": "Issuing", "status": "True", "reason": "ManuallyTriggered"}
    patch = [{"op": "add", "path": "/status/conditions/-", "value": issuing}]
    cluster.kubectl("patch certificate private --subresource=status --type=json --patch", json.dumps(patch))
    until("a new certificate, beside the old connection", is_renewed, running=[manager])
    early.ask()
    print("after a renewal new connections get the new certificate, and the old connection goes on", flush=True)


def order(cluster: Cluster, manager: Process) -> None:
    certificate, key = self_signed(cluster.lab, "localhost")
    addresses = {"listenAddress": f"127.0.0.1:{ACME_PORT}", "managementListenAddress": f"127.0.0.1:{MANAGEMENT_PORT}"}
    settings = {**addresses, "certificate": str(certificate), "privateKey": str(key), "httpPort": 80, "tlsPort": 443}
    (file := cluster.lab.work / "pebble.json").write_text(json.dumps({"pebble": settings}))
    pebble = cluster.first.launch("env PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config", file, name="pebble")
    management = Client("localhost", ssl.create_default_context(cafile=certificate), port=MANAGEMENT_PORT)
    authority = until("pebble's root", lambda: management.send("GET", "/roots/0"), running=[pebble])
    acme = {
        "server": f"https://localhost:{ACME_PORT}/dir",
        "caBundle": base64.b64encode(certificate.read_bytes()).decode(),
        "privateKeySecretRef": {"name": "account"},
        "solvers": [{"http01": {"gatewayHTTPRoute": {"parentRefs": [{"name": "public", "sectionName": "http"}]}}}],
    }
    create(cluster, manifest(ISSUERS, "Issuer", "public", spec={"acme": acme}))
    publish(cluster, "public", authority, manager)
    print("pebble has checked an HTTP-01 challenge through an HTTPRoute, and a client verifies its certificate", flush=True)


def check(binary: Path, peers: Path, logs: Path) -> None:
    upstream.build(peers, "gateway", "gateway.test")
    upstream.build(peers, "cert-manager", "cert-manager")
    definitions, source = upstream.definitions(), upstream.module("github.com/cert-manager/cert-manager")
    images = {ECHO: upstream.image(peers / "echo-basic"), SOLVER: upstream.image(peers / "acmesolver")}
    with Lab(logs) as lab:
        cluster = start(lab, node := Node(lab, "node", 1, binary, local=True), definitions, images)
        cluster.kubectl("create --filename", source / "deploy/crds")
        cluster.kubectl("wait customresourcedefinitions --all --for=condition=Established")
        cluster.kubectl(f"create deployment echo --image={ECHO}")
        cluster.kubectl("expose deployment echo --port=80 --target-port=3000")
        flags = f"--kubeconfig={cluster.kubeconfig}", f"--solver-image={SOLVER}"
        manager = node.launch(peers / "cert-manager", *flags, name="cert-manager")
        try:
            issue_and_renew(cluster, manager)
            order(cluster, manager)
        finally:
            (logs / "objects.yaml").write_text(cluster.kubectl("get gateway-api,cert-manager,pods -o yaml", check=False))
