"""Rows in which a server under a cap holds four times as much data as it may have memory."""

import base64
import json
import shutil
import signal
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from urllib.parse import quote

from lab import Host, Lab, until
from lab.api import ERRORS, Client, Refusal
from lab.commands import Process, Word

from . import usage
from .clusters import DEFAULT, Cluster, Coracle, Stock, beside
from .footprint import noise
from .results import Outcome, Side
from .setup import Setup, Unavailable, ensure, private_copy

CAP_MIB = 384
VALUES, VALUE_BYTES = 15_000, 100_000
# The log, the snapshots and the engine each have a copy for a while.
DISK_FACTOR = 4
PAGE = 100


class Server(ABC):
    """Holds numbered values, which are given and returned as text."""

    # The length of the text of one value.
    length: int

    @abstractmethod
    def start(self, prefix: Sequence[str]) -> None: ...

    @abstractmethod
    def kill(self) -> None: ...

    @abstractmethod
    def put(self, number: int, text: str) -> None: ...

    @abstractmethod
    def get(self, number: int) -> str: ...

    @abstractmethod
    def pages(self) -> Iterator[list[str]]:
        """All values in the order of their numbers."""


class Store(Server):
    """etcd's API as JSON, which has values in base64."""

    length = VALUE_BYTES // 3 * 4

    def __init__(self, lab: Lab, *command: Word) -> None:
        # By default etcd's gateway asks the DNS for localhost, and in the lab waits for its time-out.
        urls = [f"--{flag}-client-urls=http://127.0.0.1:2379" for flag in ("listen", "advertise")]
        self._host, self._command = Host(lab, "store", 1, local=True), [*command, *urls, f"--data-dir={lab.work}/data"]
        self._client = Client("127.0.0.1", None, port=2379)
        self._process: Process

    def _call(self, verb: str, key: str, **fields: object) -> list[str]:
        body = {"key": base64.b64encode(key.encode()).decode(), **fields}
        return [pair["value"] for pair in json.loads(self._client.send("POST", f"/v3/kv/{verb}", body)).get("kvs", [])]

    def start(self, prefix: Sequence[str]) -> None:
        self._process = self._host.launch("env", *prefix, *self._command)
        until("the store", lambda: self._call("range", "none"), lambda _: True, running=[self._process])

    def kill(self) -> None:
        self._process.stop(signal.SIGKILL)
        self._client.connection.close()

    def put(self, number: int, text: str) -> None:
        self._call("put", f"k{number:06}", value=text)

    def get(self, number: int) -> str:
        return "".join(self._call("range", f"k{number:06}"))

    def pages(self) -> Iterator[list[str]]:
        first, end = 0, base64.b64encode(b"l").decode()
        while page := self._call("range", f"k{first:06}", range_end=end, limit=PAGE):
            first += len(page)
            yield page


class Maps(Server):
    """The ConfigMaps of a whole cluster."""

    length = VALUE_BYTES
    PATH = f"{DEFAULT}/configmaps"

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    def start(self, prefix: Sequence[str]) -> None:
        self._cluster.start(prefix)

    def kill(self) -> None:
        self._cluster.kill()

    def put(self, number: int, text: str) -> None:
        self._cluster.api.create(self.PATH, f"m{number:06}", data={"text": text})

    def get(self, number: int) -> str:
        return str(self._cluster.api.get(f"{self.PATH}/m{number:06}")["data"]["text"])

    def pages(self) -> Iterator[list[str]]:
        token = ""
        while True:
            page = self._cluster.api.get(f"{self.PATH}?limit={PAGE}&continue={quote(token)}")
            yield [item["data"]["text"] for item in page["items"] if "text" in item["data"]]
            if not (token := page["metadata"].get("continue")):
                return


def _steps(server: Server, cap: usage.Cap, count: int) -> dict[str, Callable[[], None]]:
    pool = noise(server.length + 4 * count)

    def value(number: int) -> str:
        return pool[4 * number : 4 * number + server.length]

    def write() -> None:
        for number in range(count):
            server.put(number, value(number))

    def read() -> None:
        # A prime step visits each value once, and defeats reading ahead.
        for number in (step * 104_729 % count for step in range(count)):
            ensure(server.get(number) == value(number), f"value {number} is not the one that was written")

    def list_all() -> None:
        right = [text == value(number) for number, text in enumerate(text for page in server.pages() for text in page)]
        ensure(right == [True] * count, f"the list has {len(right)} of {count} values, and {sum(right)} are right")

    def restart() -> None:
        server.kill()
        server.start(cap.prefix)

    return {
        "start": lambda: server.start(cap.prefix),
        f"write {count * VALUE_BYTES / 1e6:,.0f} MB": write,
        "read each value": read,
        "list all in pages": list_all,
        "kill -9 and restart": restart,
        "read each value again": read,
    }


def _cause(error: Exception) -> str:
    """A few words for the table."""
    if isinstance(error, Refusal):
        return f"answers {error.code}"
    if isinstance(error, TimeoutError):
        return "times out"
    return "drops the connection" if isinstance(error, ConnectionError) else "fails"


def _measure(setup: Setup, make: Callable[[Lab], Server], failures: list[str]) -> Side:
    """The seconds of each step, up to the first that fails."""
    figures: Side = {}
    with Lab() as lab:
        count = setup.count(VALUES)
        if shutil.disk_usage(lab.work).free < (needed := DISK_FACTOR * count * VALUE_BYTES):
            raise Unavailable(f"the disk of --dir has less than {needed / 1e9:.0f} GB free")
        cap = usage.Cap(lab, CAP_MIB)
        most = 0.0
        for name, step in _steps(make(lab), cap, count).items():
            began = time.monotonic()
            try:
                step()
                ensure(not cap.kills(), "a process was killed")
            except ERRORS as error:
                figures[name, "s"] = "killed for memory" if cap.kills() else _cause(error)
                failures.append(f"{name}: {figures[name, 's']}: {error}")
                return figures
            figures[name, "s"] = time.monotonic() - began
            most = max(most, usage.own_memory(cap.processes()))
        figures["private memory after a step, at most", "MiB"] = most
        figures["files at the end", "MB"] = sum(usage.disk_bytes(one) for one in _data(lab.work)) / 1e6
    return figures


def _data(work: Path) -> list[Path]:
    return [one for one in (work / "data", work / "lib") if one.exists()]


def _beside(setup: Setup, ours: Callable[[Lab], Server], peer: str, theirs: Callable[[Lab], Server]) -> Outcome:
    """That the peer does not fit under the cap is one of its figures, and no failure of the run."""
    failures: list[str] = []
    outcome = beside(lambda: _measure(setup, ours, failures), peer, lambda: _measure(setup, theirs, []))
    outcome.failures += failures
    return outcome


def store(setup: Setup) -> Outcome:
    def ours(lab: Lab) -> Server:
        return Store(lab, private_copy(setup.coracle, lab.work / "bin"), "store")

    def theirs(lab: Lab) -> Server:
        return Store(lab, private_copy(setup.need_peers("etcd")[0], lab.work / "bin"))

    return _beside(setup, ours, "etcd", theirs)


def up(setup: Setup) -> Outcome:
    def ours(lab: Lab) -> Server:
        return Maps(Coracle(lab, lab.work, private_copy(setup.coracle, lab.work / "bin")))

    setup.need("busybox")
    return _beside(setup, ours, "upstream", lambda lab: Maps(Stock(lab, lab.work, setup)))
