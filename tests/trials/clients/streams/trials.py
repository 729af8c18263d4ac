"""Files through each client into the pod `box`, out of it, and through a forwarded port and back.

kubectl is the other end of uploads and downloads, so a client's fault in one direction cannot hide in the other.
"""

import hashlib
import http.client
import http.server
import json
import os
import subprocess
import sys
import threading
import time
from pathlib import Path

import kr8s.objects
import kubernetes
from kubernetes.stream import portforward, stream

SIZES = (10, 5_000_000)
TIMEOUT = 120


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, timeout=TIMEOUT, **options, check=False)
    assert done.returncode == 0, (done.stdout + done.stderr).decode(errors="replace")[-1500:]
    return done.stdout


def post(connection, source, target):
    connection.request("POST", "/", source.read_bytes())
    target.write_bytes(connection.getresponse().read())


class Echo(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Python:
    def api(self):
        return kubernetes.client.CoreV1Api(kubernetes.config.new_client_from_config())

    def execute(self, *command):
        call = self.api().connect_get_namespaced_pod_exec
        streams = {"stdin": True, "stdout": True, "stderr": True}
        return stream(call, "box", "default", command=list(command), binary=True, _preload_content=False, **streams)

    def upload(self, source, target):
        session = self.execute("sh", "-c", f"cat >{target}")
        session.write_stdin(source.read_bytes())
        session.close()

    def download(self, source, target):
        session = self.execute("cat", source)
        session.run_forever(TIMEOUT)
        target.write_bytes(session.read_stdout(0))

    def forward(self, source, target, port):
        forward = portforward(self.api().connect_get_namespaced_pod_portforward, "box", "default", ports=str(port))
        connection = http.client.HTTPConnection("box")
        connection.sock = forward.socket(port)
        post(connection, source, target)


class Kr8s:
    """It has no upload: it offers only version 4 of the protocol, and refuses input with that."""

    def download(self, source, target):
        target.write_bytes(kr8s.objects.Pod.get("box").exec(["cat", source]).stdout)

    def forward(self, source, target, port):
        with kr8s.objects.Pod.get("box").portforward(port, local_port="auto") as local:
            post(http.client.HTTPConnection("127.0.0.1", local, timeout=TIMEOUT), source, target)


class Ansible:
    def copy(self, **arguments):
        arguments = dict(namespace="default", pod="box", kubeconfig=os.environ["KUBECONFIG"], **arguments)
        module = ("-m", "kubernetes.core.k8s_cp", "-a", json.dumps(arguments, default=str))
        run(sys.executable, "-m", "ansible", "adhoc", "localhost", *module, stdin=subprocess.DEVNULL)

    def upload(self, source, target):
        self.copy(state="to_pod", local_path=source, remote_path=target)

    def download(self, source, target):
        self.copy(state="from_pod", local_path=target, remote_path=source)


class Fabric8:
    def java(self, *arguments):
        run("java", "-XX:TieredStopAtLevel=1", Path(__file__).with_name("Fabric8.java"), *map(str, arguments))

    def upload(self, source, target):
        self.java("upload", source, target)

    def download(self, source, target):
        self.java("download", source, target)

    def forward(self, source, target, port):
        self.java("forward", source, target, port)


def checksum(content):
    return f"{len(content)} bytes with SHA-256 {hashlib.sha256(content).hexdigest()[:16]}"


def attempt(client, operation, source, port):
    """The checksum of what arrives."""
    name = f"{type(client).__name__}-{operation}-{source.name}"
    inside, outside = f"/tmp/{name}", source.with_name(name)
    if operation == "upload":
        client.upload(source, inside)
        # A client need not wait for the command that it feeds.
        deadline = time.monotonic() + 10
        while True:
            arrived = run("kubectl", "exec", "box", "--", "sh", "-c", f"cat {inside}; true")
            if len(arrived) >= source.stat().st_size or time.monotonic() > deadline:
                return checksum(arrived)
    if operation == "download":
        run("kubectl", "cp", source, f"box:{inside}")
        client.download(inside, outside)
    else:
        client.forward(source, outside, port)
    return checksum(outside.read_bytes())


def main():
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Echo)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    failures = 0
    for size in SIZES:
        source = Path(sys.argv[1], str(size))
        source.write_bytes(os.urandom(size))
        for client in (Python(), Kr8s(), Ansible(), Fabric8()):
            for operation in ("upload", "download", "forward"):
                if not hasattr(client, operation):
                    continue
                try:
                    found = attempt(client, operation, source, server.server_port)
                except Exception as error:  # noqa: BLE001 Each client has errors of its own.
                    found = repr(error)
                is_whole = found == checksum(source.read_bytes())
                failures += not is_whole
                print(type(client).__name__, operation, size, "ok" if is_whole else f"FAILED: {found}", flush=True)
    sys.exit(f"{failures} trials failed" if failures else 0)


main()
