"""Common parts of the scripts beside it: an isolated host, its processes, and a client of the API."""

import argparse
import contextlib
import ctypes
import http.client
import json
import os
import signal
import ssl
import subprocess
import sys
import time
from base64 import b64decode
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ADDRESS = "198.51.100.1"
TIMEOUT_SECONDS = 120
CLONE_NEWNS, CLONE_NEWNET, PR_SET_CHILD_SUBREAPER = 0x20000, 0x40000000, 36


class Failure(Exception):
    pass


def arguments(description):
    parser = argparse.ArgumentParser(description=description)
    for flag, default in [("--binary", "target/release/coracle"), ("--peers", "target/peers")]:
        parser.add_argument(flag, type=lambda text: Path(text).resolve(), default=ROOT / default, help=f"default: {default}")
    return parser


def require(*programs):
    for program in programs:
        if not program.exists():
            sys.exit(f"{program} is missing: build it (tests/peers/README.md), or give --binary and --peers")


def run(*command, stdin=""):
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    if done.returncode != 0:
        raise Failure(f"{Path(command[0]).name}: {(done.stderr or done.stdout).strip()}")
    return done.stdout


class Host:
    """Moves this process into new mount and network namespaces, whose default route leads nowhere.
    The working directory is in memory. Everything started there ends with the `with` block."""

    def __init__(self, logs):
        self.logs, self.processes = logs, {}
        logs.mkdir(parents=True, exist_ok=True)

    def __enter__(self):
        libc = ctypes.CDLL(None, use_errno=True)
        self.former = [os.open(f"/proc/self/ns/{kind}", os.O_RDONLY) for kind in ["mnt", "net"]]
        if libc.unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
            sys.exit(f"cannot make namespaces: {os.strerror(ctypes.get_errno())}; run as root")
        libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
        run("mount", "--make-rprivate", "/")
        for directory in ["/run", "/var/lib", "/var/log"]:
            run("mount", "-t", "tmpfs", "--make-shared", "tmpfs", directory)
        # A kubelet would set the machine's behaviour on panic and its overcommit.
        for directory in ["/proc/sys/kernel", "/proc/sys/vm"]:
            run("mount", "-o", "bind,ro", directory, directory)
        run("ip", "-batch", "-", stdin=f"link set lo up\nlink add lan address 02:00:00:00:00:01 type bridge\nlink set lan up\n"
            f"address add {ADDRESS}/24 dev lan\nroute add default via 198.51.100.254\n")
        for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
            del os.environ[name]
        os.chdir("/var/lib")
        return self

    def __exit__(self, *_):
        for process in reversed(self.processes.values()):
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(10)
        # Those that did not end, and orphans such as shims, which come to this process.
        while children := Path(f"/proc/self/task/{os.getpid()}/children").read_text().split():
            for child in map(int, children):
                os.kill(child, signal.SIGKILL)
            os.wait()
        for namespace in self.former:
            ctypes.CDLL(None).setns(namespace, 0)
            os.close(namespace)

    def add_neighbour(self, name, number):
        """Another host on this one's link, without a default route."""
        run("ip", "-batch", "-", stdin=f"netns add {name}\nlink add name {name} master lan up type veth peer name eth0 netns {name}\n")
        run("ip", "-n", name, "-batch", "-", stdin=f"link set lo up\nlink set eth0 up\naddress add 198.51.100.{number}/24 dev eth0\n")

    def start(self, program, flags, name=None):
        name = name or Path(program).name
        with open(self.logs / f"{name}.log", "w") as log:
            self.processes[name] = subprocess.Popen([program, *flags.split()], stdout=log, stderr=log)
        return self.processes[name]

    def log(self, name):
        return (self.logs / f"{name}.log").read_text(errors="replace")

    def until(self, what, look):
        """Repeats `look` until it returns something true."""
        deadline, last = time.monotonic() + TIMEOUT_SECONDS, "not yet"
        while time.monotonic() < deadline:
            for name, process in self.processes.items():
                if process.poll() is not None:
                    raise Failure(f"{name} ended: {self.log(name).strip()[-300:]}")
            try:
                if found := look():
                    return found
            except (Failure, OSError, LookupError, http.client.HTTPException) as error:
                last = error
            time.sleep(0.02)
        raise Failure(f"{what}: {last}")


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
        self.connection = http.client.HTTPSConnection(address, port, context=tls, timeout=TIMEOUT_SECONDS)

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
