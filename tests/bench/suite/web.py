"""nginx as a pod and as a process of a host, and the loads that it answers."""

import re
from pathlib import Path

from lab import Host, Namespace, run, until
from lab.commands import Process
from lab.images import libraries, save, tar

from . import usage
from .clusters import DEFAULT, Cluster
from .setup import Setup, ensure

IMAGE, CONFIGURATION = "localhost/web:1", "/web.conf"
PORT, NODE_PORT = 8080, 30080
GB = 10**9
CONNECTIONS = 32
PAGE = "x" * 128


def _configuration(directory: Path, servers: str) -> str:
    """One process, which keeps its user and its command line."""
    kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    temporary = " ".join(f"{kind}_temp_path {directory}/{kind};" for kind in kinds)
    return f"""daemon off; master_process off; user root; pid {directory}/pid; error_log stderr; events {{}}
        http {{ access_log off; sendfile on; keepalive_requests {GB}; {temporary} {servers} }}"""


def _site(directory: Path) -> str:
    return f"server {{ listen {PORT}; location /page {{ return 200 {PAGE}; }} location /file {{ root {directory}; }} }}"


def start_nginx(host: Host, name: str, servers: str) -> Process:
    directory = host.lab.work / name
    directory.mkdir(exist_ok=True)
    (directory / "nginx.conf").write_text(_configuration(directory, servers))
    return host.launch("nginx -e stderr -c", directory / "nginx.conf", name=name)


def await_page(client: Namespace, url: str) -> None:
    until(f"the page of {url}", lambda: client.run(f"curl --silent --max-time 5 {url}/page") == PAGE)


def serve_on_host(host: Host, size: int) -> str:
    """Serves `/page`, and `size` bytes as `/file`. Returns the URL."""
    directory = host.lab.work / host.name
    start_nginx(host, host.name, _site(directory))
    run("truncate", f"--size={size}", directory / "file")
    await_page(host, url := f"http://{host.address}:{PORT}")
    return url


def serve_in_pod(setup: Setup, cluster: Cluster, size: int) -> None:
    """The same from the pod `web`, behind the Service `web` and its node port. The pod has `tar` for `kubectl cp`."""
    nginx, busybox = setup.need("nginx", "busybox")
    files: dict[str, bytes | Path] = {**libraries(nginx), "bin/nginx": nginx, "bin/busybox": busybox}
    files |= {"etc/passwd": b"root:x:0:0::/:\n", "etc/group": b"root:x:0:\n"}
    files[CONFIGURATION[1:]] = _configuration(Path("/tmp"), _site(Path("/tmp"))).encode()
    links = {f"bin/{name}": "busybox" for name in ["sh", "tar", "test", "true", "truncate"]}
    command = ["sh", "-c", f"truncate -s {size} /tmp/file && exec nginx -e stderr -c {CONFIGURATION}"]
    archive = Path("web.tar").resolve()
    save(archive, {IMAGE: ([tar(files, links, ["tmp"])], {"Env": ["PATH=/bin"], "Cmd": command})})
    cluster.import_image(archive)
    labels = {"app": "web"}
    pod = {"containers": [{"name": "web", "image": IMAGE}]}
    cluster.api.create(f"{DEFAULT}/pods", "web", metadata={"labels": labels}, spec=pod)
    ports = [{"port": PORT, "nodePort": NODE_PORT}]
    cluster.api.create(f"{DEFAULT}/services", "web", spec={"type": "NodePort", "selector": labels, "ports": ports})
    await_page(pod_network(), f"http://127.0.0.1:{PORT}")
    until("the running pod", lambda: cluster.is_running("web"))


def pod_network() -> Namespace:
    def servers() -> list[str]:
        return [pid for pid in usage.own_descendants() if usage.runs(pid, CONFIGURATION)]

    return Namespace(f"/proc/{until('the process of the pod', servers)[0]}/ns/net")


def download(client: Namespace, url: str, size: int) -> None:
    received = client.run(f"curl --silent --show-error --fail --output /dev/null -w %{{size_download}} {url}/file")
    ensure(received == str(size), f"{url} has sent {received} of {size} bytes")


def request(url: str, seconds: int) -> int:
    """Asks for the page over kept-alive connections, and returns the number of answers."""
    report = run(
        "wrk", "--threads=1", f"--connections={CONNECTIONS}", f"--duration={seconds}", "--timeout=30", f"{url}/page"
    )
    return answers(report)


def answers(report: str) -> int:
    """The number of requests in a report of wrk, all of which must have succeeded."""
    found = re.search(r"(\d+) requests in", report)
    count = int(found[1]) if found else 0
    ensure(count and "Non-2xx" not in report and "Socket errors" not in report, f"the load has failed:\n{report}")
    return count
