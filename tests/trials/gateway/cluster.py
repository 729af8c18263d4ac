"""A node that serves Gateways, and the objects, names and certificates that its clients need. The benchmark uses them too."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from lab import Lab, run, until
from lab.cluster import Cluster
from lab.images import Image, save
from lab.node import Node

CLASS, VERSION = "coracle", "gateway.networking.k8s.io/v1"
Object = dict[str, Any]


def start(lab: Lab, node: Node, definitions: str, images: Mapping[str, Image]) -> Cluster:
    """Only the node reaches the addresses of all Gateways, so it should be a local one."""
    (file := lab.work / "definitions.yaml").write_text(definitions)
    if images:
        save(archive := lab.work / "images.tar", images)
        node.import_images(archive)
    cluster = Cluster(lab)
    cluster.up(node, "--runtime=containers", f"--bind-address={node.address}", "--gateway", f"--gateway-definitions={file}")
    # The suite reads them once, at its start.
    until("the class's features", lambda: cluster.get(f"gatewayclass {CLASS}")["status"]["supportedFeatures"], running=[node.process])
    return cluster


def create(cluster: Cluster, *objects: Object) -> None:
    cluster.kubectl("create --filename=-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))


def manifest(version: str, kind: str, name: str, **fields: Any) -> Object:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def gateway(name: str, host: str) -> Object:
    """With the listeners `http` and `https`. The Secret of the certificate has the Gateway's name."""
    plain = {"name": "http", "protocol": "HTTP", "port": 80, "hostname": host}
    secure = {"name": "https", "protocol": "HTTPS", "port": 443, "hostname": host, "tls": {"certificateRefs": [{"name": name}]}}
    return manifest(VERSION, "Gateway", name, spec={"gatewayClassName": CLASS, "listeners": [plain, secure]})


def route(host: str, parent: Mapping[str, str], service: str) -> Object:
    rules = [{"backendRefs": [{"name": service, "port": 80}]}]
    return manifest(VERSION, "HTTPRoute", host, spec={"parentRefs": [parent], "hostnames": [host], "rules": rules})


def add_name(lab: Lab, host: str, address: str) -> None:
    """For all programs of the lab."""
    hosts = lab.work / "hosts"
    if not hosts.exists():
        hosts.write_text("127.0.0.1 localhost\n")
        run("mount", "--bind", hosts, "/etc/hosts")
    with hosts.open("a") as file:
        file.write(f"{address} {host}\n")


def self_signed(lab: Lab, host: str) -> tuple[Path, Path]:
    """A certificate that is also an authority, and its P-256 key."""
    certificate, key = (lab.work / f"{host.removeprefix('*.')}.{ending}" for ending in ("crt", "key"))
    request = f"req -x509 -noenc -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN={host} -addext subjectAltName=DNS:{host}"
    # Python refuses an authority without it.
    request += " -addext keyUsage=digitalSignature,keyCertSign"
    run("openssl", *request.split(), "-days", "365", "-out", certificate, "-keyout", key)
    return certificate, key
