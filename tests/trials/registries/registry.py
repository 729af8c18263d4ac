"""Debian's docker-registry on a host of the lab, and images to put into it."""

import gzip
import hashlib
import json
import os
from pathlib import Path

from lab import Host, run, until
from lab.images import installed, tar

LOGIN = "reader:secret"
# The same, as `htpasswd -B` writes it.
HTPASSWD = "reader:$2b$04$Lg5cSqARKep9jWD4kAqifOEEn087DUNvqJuOMMq46svxdOYy4fkNi\n"
OCI = "application/vnd.oci.image."


def make_certificates(directory: Path, address: str) -> None:
    """ca.crt, and server.crt and client.crt with their keys."""
    new = ["openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048"]
    run(*new, "-subj", "/CN=ca", "-keyout", directory / "ca.key", "-out", directory / "ca.crt")
    for name in ["server", "client"]:
        signed = ["-CA", f"{directory}/ca.crt", "-CAkey", f"{directory}/ca.key", "-addext", "basicConstraints=CA:FALSE"]
        files = ["-keyout", f"{directory}/{name}.key", "-out", f"{directory}/{name}.crt"]
        run(*new, *signed, *files, "-subj", f"/CN={name}", "-addext", f"subjectAltName=IP:{address}")


class Registry:
    """`tls` is "server" or "mutual", with the files of `make_certificates` in the lab's directory."""

    def __init__(self, host: Host, port: int, *, tls: str = "", login: bool = False, cache_of: str = "") -> None:
        work = host.lab.work
        self.name = f"{host.address}:{port}"
        self.url = f"{'https' if tls else 'http'}://{self.name}"
        http: dict[str, object] = {"addr": self.name}
        storage = {"filesystem": {"rootdirectory": f"{work}/registry-{port}"}}
        config: dict[str, object] = {"version": 0.1, "log": {"level": "error"}, "storage": storage, "http": http}
        if tls:
            clients = [f"{work}/ca.crt"] if tls == "mutual" else []
            http["tls"] = {"certificate": f"{work}/server.crt", "key": f"{work}/server.key", "clientcas": clients}
        if login:
            (work / "htpasswd").write_text(HTPASSWD)
            config["auth"] = {"htpasswd": {"realm": "lab", "path": f"{work}/htpasswd"}}
        if cache_of:
            config["proxy"] = {"remoteurl": cache_of}
        (file := work / f"registry-{port}.yml").write_text(json.dumps(config))
        program = installed("docker-registry", "docker-registry")
        self.process = host.launch(program, "serve", file, name=f"registry-{port}")
        identity = ["--cacert", f"{work}/ca.crt", "--cert", f"{work}/client.crt", "--key", f"{work}/client.key"]
        self._curl = ["curl", "-fsS", "--user", LOGIN, *identity]
        until(self.url, lambda: run(*self._curl, f"{self.url}/v2/"), running=[self.process])

    def push(self, repository: str) -> None:
        """A busybox that sleeps, with the tag 1. Each has a layer of its own."""
        layers = [tar({"sleep": installed("busybox", "busybox-static")}), tar({"name": f"{self.name}/{repository}".encode()})]
        config = {
            "os": "linux",
            "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine],
            "config": {"Cmd": ["/sleep", "3600"]},
            "rootfs": {"type": "layers", "diff_ids": [_digest(layer) for layer in layers]},
        }
        manifest = {
            "schemaVersion": 2,
            "mediaType": f"{OCI}manifest.v1+json",
            "config": self._upload(repository, "config.v1+json", json.dumps(config).encode()),
            "layers": [self._upload(repository, "layer.v1.tar+gzip", gzip.compress(layer, 1, mtime=0)) for layer in layers],
        }
        self._put(f"{self.url}/v2/{repository}/manifests/1", f"{OCI}manifest.v1+json", json.dumps(manifest).encode())

    def requests(self, beginning: str) -> int:
        """The number of the node's requests that begin so, such as `GET /v2/app/blobs`."""
        return sum(f'"{beginning}' in line and '"coracle/' in line for line in self.process.output().splitlines())

    def _upload(self, repository: str, kind: str, blob: bytes) -> dict[str, object]:
        place = run(*self._curl, "-XPOST", "-w%header{location}", f"{self.url}/v2/{repository}/blobs/uploads/")
        self._put(f"{place}&digest={_digest(blob)}", "application/octet-stream", blob)
        return {"mediaType": OCI + kind, "digest": _digest(blob), "size": len(blob)}

    def _put(self, url: str, kind: str, body: bytes) -> None:
        run(*self._curl, "-XPUT", f"-HContent-Type: {kind}", "--data-binary", "@-", url, stdin=body)


def _digest(blob: bytes) -> str:
    return f"sha256:{hashlib.sha256(blob).hexdigest()}"
