"""Common parts of the scripts beside it: the host of a cluster, and a client of the API."""

import argparse
import http.client
import json
import os
import ssl
import sys
from base64 import b64decode
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(1, str(ROOT / "tests"))
from lab import NETWORK, TIMEOUT, Failure, Host, run, until

ADDRESS = f"{NETWORK}.1"


def arguments(description):
    parser = argparse.ArgumentParser(description=description)
    for flag, default in [("--binary", "target/release/coracle"), ("--peers", "target/peers")]:
        parser.add_argument(flag, type=lambda text: Path(text).resolve(), default=ROOT / default, help=f"default: {default}")
    return parser


def require(*programs):
    for program in programs:
        if not program.exists():
            sys.exit(f"{program} is missing: build it (tests/peers/README.md), or give --binary and --peers")


class Node(Host):
    """The host of this process. Its working directory is in memory."""

    def __init__(self, lab):
        super().__init__(lab, "node", 1, local=True)
        for directory in ["/var/lib", "/var/log"]:
            run("mount", "-t", "tmpfs", "--make-shared", "tmpfs", directory)
        # A kubelet would set the machine's behaviour on panic and its overcommit.
        for directory in ["/proc/sys/kernel", "/proc/sys/vm"]:
            run("mount", "-o", "bind,ro", directory, directory)
        os.chdir("/var/lib")

    def start(self, program, flags):
        return self.launch(program, *flags.split(), name=Path(program).name)

    def until(self, what, look):
        """Looks often, because the steps are timed."""
        return until(what, look, running=self.lab.processes.values(), pause=0.02)


class Api:
    """One connection with the client certificate of a kubeconfig."""

    def __init__(self, kubeconfig, address=ADDRESS, port=6443):
        fields = dict(line.split() for line in Path(kubeconfig).read_text().splitlines() if "-data:" in line)
        pair = Path("client.pem")
        pair.touch(0o600)
        pair.write_bytes(b64decode(fields["client-certificate-data:"]) + b64decode(fields["client-key-data:"]))
        # The components' certificates are self-signed, and nobody else is in this network.
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        tls.load_cert_chain(pair)
        self.connection = http.client.HTTPSConnection(address, port, context=tls, timeout=TIMEOUT)

    def open(self, method, path, body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        try:
            self.connection.request(method, path, body and json.dumps(body).encode(), {"Content-Type": kind})
            response = self.connection.getresponse()
        except OSError:
            self.connection.close()
            raise
        if response.status >= 300:
            raise Failure(f"{method} {path}: {response.status} {response.read().decode()[:300]}")
        return response

    def send(self, method, path, body=None):
        return self.open(method, path, body).read().decode()

    def get(self, path):
        return json.loads(self.send("GET", path))

    def create(self, path, name, **fields):
        self.send("POST", path, {**fields, "metadata": {"name": name, **fields.get("metadata", {})}})


def row(*cells):
    print("|", " | ".join(map(str, cells)), "|", flush=True)
