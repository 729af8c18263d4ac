"""Directories that return from an earlier time: on three servers, and on two with a witness.

An old copy may lose acknowledged writes, which the checks of the other faults forbid. So these faults have clusters of
their own, without containers.
"""

import shutil
import signal
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from lab import Failure, Lab, run, tls_of, until
from lab.api import ERRORS
from lab.node import Node

from . import checks
from .api import NAMESPACE, Api
from .loops import Loops
from .trial import RECOVERY, WRITE_PAUSE, brief, say
from .writes import Writer

# Objects that only the lost history has, and objects that only the other one has.
DIVERGENT = 3


class SmallCluster:
    """Its first server is copied before the others join."""

    def __init__(self, name: str, servers: Sequence[Node], witness: Node | None, seed: int) -> None:
        self.name, self.servers, self.witness, self.seed = name, servers, witness, seed
        self.history: dict[str, list[checks.Write]] = {}
        self.rounds = 0

    def start(self) -> None:
        first = self.servers[0]
        flags = ["--runtime=none", *([f"--witness={self.witness.address}:2381"] if self.witness else [])]
        first.start("server", *flags)
        kubeconfig = first.data.with_suffix(".kubeconfig")
        shutil.copy(first.data / "admin.kubeconfig", kubeconfig)
        self.tls = tls_of(kubeconfig)
        self.api(first).create("/api/v1/namespaces", NAMESPACE)
        # The store purges its log, as it does with time.
        first.ctl("defrag")
        save_copy(first)
        # Copies, because the first server's directory will be away.
        token = shutil.copy(first.data / "server-token", first.data.with_suffix(".token"))
        for server in self.servers[1:]:
            server.start("server", *flags, f"--server={first.url}", f"--token-file={token}")
        if self.witness:
            token = shutil.copy(first.data / "witness-token", self.witness.data.with_suffix(".token"))
            self.witness.start("witness", f"--token-file={token}")
        self.settle()

    def run(self) -> list[str]:
        """The first violation, since the cluster may be split after it."""
        steps: list[tuple[str, Callable[[], None]]] = [
            ("the cluster starts", self.start),
            ("the first server is put back", self.put_back_first_server),
            ("a store is away for one start", self.take_store_away),
            ("an old copy takes over", self.let_old_copy_take_over),
        ]
        for name, step in steps:
            say(f"{self.name}: {name}")
            try:
                step()
            except ERRORS as error:
                return [f"{self.name}: {name}: {error}"]
        for node in [*self.servers, *filter(None, [self.witness])]:
            node.clean()
        return []

    def put_back_first_server(self) -> None:
        first = self.servers[0]
        with self.writing():
            first.stop()
            put_back(first)
            first.spawn()
            self.settle()
        self.await_set_aside(first, 0)

    def take_store_away(self) -> None:
        server = self.servers[-1]
        store, disk = server.data / "store", server.data.with_suffix(".disk")
        before = set_aside(server)
        with self.writing():
            server.stop()
            store.rename(disk)
            store.mkdir(mode=0o700)
            server.start()
            self.settle()
            server.stop()
            shutil.rmtree(store)
            disk.rename(store)
            server.spawn()
            self.settle()
        self.await_set_aside(server, before)

    def let_old_copy_take_over(self) -> None:
        """The copy elects a server that lags, or wins at the witness. Only the writes since the copy may be lost."""
        ahead, copied, *lagging = self.servers
        save_copy(copied)
        before = set_aside(ahead)
        for server in lagging:
            server.stop()
        self.create(ahead, "lost")
        for server in (ahead, copied):
            server.process.send_signal(signal.SIGSTOP)
        for server in (ahead, copied):
            server.stop()
        put_back(copied)
        for server in (copied, *lagging):
            server.spawn()
        self.create(copied, "kept")
        ahead.spawn()
        with self.writing():
            self.settle()
        # It has the only copy of the lost writes.
        self.await_set_aside(ahead, before)

    def api(self, server: Node) -> Api:
        return Api(server.address, self.tls)

    def wait(self, what: str, look: Callable[[], object]) -> None:
        running = [server.process for server in self.servers if server.process.returncode is None]
        until(what, look, running=running, pause=0.5, timeout=RECOVERY)

    def create(self, server: Node, prefix: str) -> None:
        body = {"metadata": {"generateName": f"{prefix}-"}}
        for _ in range(DIVERGENT):
            self.wait(f"a write at {server.name}", lambda: self.api(server).call("POST", "configmaps", body=body))

    def await_set_aside(self, server: Node, before: int) -> None:
        self.wait(f"{server.name} to set its store aside", lambda: set_aside(server) > before)

    def settle(self) -> None:
        """Every server takes writes, and the cluster can lose one again."""
        for server in self.servers:
            self.create(server, "probe")
        if self.witness:
            self.witness.process.says("either may be lost")

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Clients write at every server. Afterwards all servers have the same objects, and each acknowledged write."""
        self.rounds += 1
        loops = Loops()
        writers = [Writer(f"{server.name}-{self.rounds}", self.api(server), self.seed) for server in self.servers]
        for writer in writers:
            loops.add(writer.step, WRITE_PAUSE)
        try:
            yield
        finally:
            loops.stop()
        for writer in writers:
            self.history |= writer.history
        # A write with an unknown outcome may still come between two lists.
        until("equal servers", lambda: brief(self.violations()), lambda found: not found, pause=1, timeout=RECOVERY / 3)
        if loops.crashes:
            raise Failure(brief(loops.crashes))

    def violations(self) -> list[str]:
        lists = {server.name: self.api(server).items("configmaps") for server in self.servers}
        first = checks.view_of(lists[self.servers[0].name])
        found = []
        for name, objects in lists.items():
            recorded = [item for item in objects if "recorded" in item["metadata"].get("labels", {})]
            stored = {item["metadata"]["name"]: item["data"]["value"] for item in recorded}
            found += [f"at {name}, {line}" for line in checks.lost_writes(self.history, stored)]
            found += [f"unlike the first server, {name} {line}" for line in checks.differences(checks.view_of(objects), first)]
        return found


def save_copy(server: Node) -> None:
    """As a snapshot of its machine."""
    server.process.send_signal(signal.SIGSTOP)
    run("cp", "--archive", server.data, server.data.with_suffix(".copy"))
    server.process.send_signal(signal.SIGCONT)


def put_back(server: Node) -> None:
    shutil.rmtree(server.data)
    server.data.with_suffix(".copy").rename(server.data)


def set_aside(server: Node) -> int:
    return len(list(server.data.glob("store/set-aside-*")))


def violations(lab: Lab, binary: Path, seed: int) -> list[str]:
    """Runs both clusters at once."""
    names = ("three1", "three2", "three3", "pair1", "pair2", "witness")
    nodes = [Node(lab, name, number, binary) for number, name in enumerate(names, 11)]
    clusters = [SmallCluster("three servers", nodes[:3], None, seed), SmallCluster("two servers", nodes[3:5], nodes[5], seed)]
    with ThreadPoolExecutor(len(clusters)) as pool:
        return [line for found in pool.map(SmallCluster.run, clusters) for line in found]
