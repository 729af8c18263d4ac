"""A test and a careless controller, whose report has one of each finding."""

import contextlib
import json
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from http.client import HTTPSConnection
from pathlib import Path
from urllib.parse import urlsplit

from lab import Namespace, run, tls_of

HERE = Path(__file__).resolve().parent
CORE, APPS = "/api/v1/namespaces/default", "/apis/apps/v1/namespaces/default"
PASSWORD = "never-in-a-report"
RULES = "faults: [{fault: error, verb: create, resource: deployments.apps}, {fault: throttle, verb: patch, nth: 9}]"


class Client:
    def __init__(self, kubeconfig: str, copy: Path) -> None:
        copy.write_text(run("kubectl", "config", "view", "--raw", "--flatten", "-o=json", "--kubeconfig", kubeconfig))
        server = urlsplit(json.loads(copy.read_text())["clusters"][0]["cluster"]["server"])
        self.connection = HTTPSConnection(server.netloc, context=tls_of(copy))

    def send(self, method: str, path: str, body: object = None) -> None:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        self.connection.request(method, path, json.dumps(body) if body else None, {"Content-Type": kind})
        self.connection.getresponse().read()


class Scenario:
    def __init__(self, binary: Path, announced: dict[str, str], directory: Path) -> None:
        self.command = (binary, "test", "--kubeconfig", announced["kubeconfig"])
        self.test = Client(announced["kubeconfig"], directory / "test.json")
        self.controller = Client(announced["controllerKubeconfig"], directory / "controller.json")
        self.page = directory / "report.html"

    def play(self, pause: float) -> None:
        send = self.controller.send
        run(*self.command, "rules", "set", "-", stdin=RULES)
        run(*self.command, "report", "--clear")
        self.test.send("POST", f"{CORE}/configmaps", {"metadata": {"name": "shop"}, "data": {"replicas": "2"}})
        send("GET", f"{CORE}/configmaps")
        send("GET", f"{CORE}/secrets/shop")
        send("POST", f"{CORE}/secrets", {"metadata": {"name": "shop"}, "stringData": {"password": PASSWORD}})
        labels = {"app": "shop"}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": "shop:1"}]}}
        spec = {"replicas": 2, "selector": {"matchLabels": labels}, "template": template}
        for _ in range(2):
            send("POST", f"{APPS}/deployments", {"metadata": {"name": "shop"}, "spec": spec})
        run(*self.command, "quiet", "--for=50ms")
        self.test.send("PATCH", f"{CORE}/configmaps/shop", {"data": {"replicas": "3"}})
        for turn in range(12):
            send("GET", f"{CORE}/configmaps/shop")
            if turn < 3:
                send("PATCH", f"{APPS}/deployments/shop", {"spec": {"replicas": 3}})
            send("PATCH", f"{CORE}/configmaps/shop", {"data": {"syncs": str(turn)}})
            time.sleep(pause)

    def write_page(self) -> Path:
        self.page.write_text(run(*self.command, "report", "-o=html"))
        return self.page


@contextlib.contextmanager
def scenario(binary: Path, pause: float = 0, flags: Sequence[str] = ()) -> Iterator[Scenario]:
    """Plays it in a network namespace, into which this thread moves. A pause spreads the loop, for a picture."""
    network = Namespace()
    network.ip("link set lo up")
    flags = [*flags, "--log-level=warn", "--apply", str(HERE / "cluster.yaml"), "--controller-account=default/operator"]
    with (
        tempfile.TemporaryDirectory() as directory,
        network.file,
        network.entered(),
        subprocess.Popen([binary, "test-cluster", *flags], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as cluster,
    ):
        assert cluster.stdout
        played = Scenario(binary, json.loads(cluster.stdout.readline()), Path(directory))
        with contextlib.closing(played.test.connection), contextlib.closing(played.controller.connection):
            played.play(pause)
            yield played
