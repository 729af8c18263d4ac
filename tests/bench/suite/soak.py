"""The small end: three servers under a cap each, with real pods, churn, and a server killed every few minutes.

The third server is never killed, because a restart would hide a slow leak.
"""

import contextlib
import itertools
import json
import random
import signal
import statistics
import sys
import time
from collections import defaultdict
from dataclasses import dataclass

from lab import Failure, Host, Lab, tls_of, until
from lab.api import ERRORS, Client
from lab.cluster import Cluster
from lab.node import Node

from . import usage
from .clusters import DEFAULT, deploy, ready_replicas
from .footprint import noise
from .results import Outcome, Side
from .setup import Setup, private_copy

CAP_MIB, PODS = 256, 30
MAPS, MAP_BYTES = 200, 4096
# Seconds between two writes, replacements of a pod, samples and kills, and for which a killed server stays away.
WRITE_INTERVAL, POD_INTERVAL, SAMPLE_INTERVAL, KILL_INTERVAL, DOWN_TIME = 0.1, 10, 10, 180, 10
# A short run has at least this many samples and kills.
MIN_SAMPLES, MIN_KILLS = 40, 4
REQUEST_TIMEOUT = 5
GROWTH_ALLOWED = 0.1
# The revisions grow until their second compaction, after ten minutes, which has to lie in the first half.
MIN_MINUTES_JUDGED = 20
CHART_POINTS = 120
# The data grows until the history is full, which takes longer than a run. So it has a bound instead of a level: the
# history's 128 MiB, and the revisions of ten minutes, each with its record.
MAX_DATA_MB = 200
# The last snapshot and the log hold the data twice, and the next snapshot once. The index holds it once, and may have
# as much unused room.
COPIES_OF_DATA = 5
# The store's reserve of 32 MiB, and the node's other files.
FIXED_MB = 40


@dataclass(frozen=True)
class Gauge:
    name: str
    unit: str
    # Growth up to this amount is noise, even where it is more than GROWTH_ALLOWED.
    slack: float = 0
    # The amount by which each new process rises before it is level.
    steps: float = 0

    def levels(self, samples: list[float]) -> tuple[float, float]:
        """The level of the third quarter of a run, and that of the last."""
        half, last = len(samples) // 2, len(samples) * 3 // 4
        return statistics.median(samples[half:last]), statistics.median(samples[last:])

    def is_flat(self, samples: list[float], restarts: bool = False) -> bool:
        earlier, later = self.levels(samples)
        return later - earlier <= max(self.slack, earlier * GROWTH_ALLOWED, self.steps if restarts else 0)


# A server needs about 10 MiB more once it leads the controllers, and up to 19 MiB for the store's first scrub.
MEMORY = Gauge("private memory", "MiB", 2, steps=29)
DESCRIPTORS = Gauge("descriptors", "", 5)
OTHER_FILES = Gauge("files outside the store", "MB", 2)
DISK = Gauge("disk", "MB")


def disk_limit(data_mb: float) -> float:
    return FIXED_MB + COPIES_OF_DATA * data_mb


class CappedNode(Node):
    def __init__(self, cluster: Cluster, setup: Setup, number: int) -> None:
        lab = cluster.lab
        super().__init__(lab, f"s{number}", 1 + number, private_copy(setup.coracle, lab.work / f"bin{number}"))
        self.cap = usage.Cap(lab, CAP_MIB)
        self.wrapper = self.cap.prefix
        self.samples: dict[Gauge, list[float]] = defaultdict(list)
        cluster.join(self, "server")

    def sample(self) -> None:
        """The memory is that of all under the cap: the server, and the shims of its pods."""
        self.samples[MEMORY].append(usage.own_memory(self.cap.processes()))
        self.samples[DESCRIPTORS].append(usage.descriptors(str(self.process.pid)))
        self.samples[DISK].append(usage.disk_bytes(self.data) / 1e6)
        self.samples[OTHER_FILES].append(usage.disk_bytes(self.data, without="store") / 1e6)

    def data_mb(self) -> float:
        """The size of the store's keys and values, with their revisions and the history."""
        [endpoint] = json.loads(self.ctl("endpoint", "status", "--write-out=json"))
        return float(endpoint["Status"]["dbSizeInUse"]) / 1e6


class Ledger:
    """Rewrites ConfigMaps in turn, and first reads each to find the last write that was acknowledged."""

    def __init__(self, api: Client, maps: int) -> None:
        self._acknowledged, self._numbers = [0] * maps, itertools.count(1)
        self.writes = self.errors = 0
        self.lost: list[str] = []
        for key in range(maps):
            api.create(f"{DEFAULT}/configmaps", f"m{key}", data={"number": "0"})

    def _check(self, api: Client, key: int) -> dict[str, str]:
        found = api.get(f"{DEFAULT}/configmaps/m{key}")
        if int(found["data"]["number"]) < self._acknowledged[key]:
            self.lost.append(
                f"m{key} has write {found['data']['number']} after {self._acknowledged[key]} was acknowledged"
            )
        return {name: found["metadata"][name] for name in ("name", "resourceVersion")}

    def write(self, api: Client) -> None:
        number = next(self._numbers)
        key = number % len(self._acknowledged)
        try:
            # With the version, a write that has timed out cannot take effect after a later one.
            body = {
                "metadata": self._check(api, key),
                "data": {"number": str(number), "text": noise(MAP_BYTES, number)},
            }
            api.send("PUT", f"{DEFAULT}/configmaps/m{key}", body)
        except ERRORS:
            self.errors += 1
        else:
            self._acknowledged[key] = number
            self.writes += 1

    def check_all(self, api: Client) -> None:
        for key in range(len(self._acknowledged)):
            self._check(api, key)


class Timer:
    def __init__(self, interval: float) -> None:
        self._interval, self._next = interval, time.monotonic() + interval

    def is_due(self) -> bool:
        if due := time.monotonic() >= self._next:
            self._next += self._interval
        return due


class Soak:
    def __init__(self, lab: Lab, setup: Setup) -> None:
        Host(lab, "local", 1, local=True)
        cluster = Cluster(lab)
        self.servers = [CappedNode(cluster, setup, number) for number in (1, 2, 3)]
        self._apis = {one: Client(one.address, tls_of(cluster.kubeconfig), REQUEST_TIMEOUT) for one in self.servers}
        self._api, self._pods, self._dice = self._apis[self.servers[-1]], setup.count(PODS, 3), random.Random(0)
        spec = {"containers": [{"name": "c", "image": "coracle/hello:1"}], "terminationGracePeriodSeconds": 1}
        deploy(self._api, {"metadata": {"labels": {"app": "web"}}, "spec": spec}, self._pods)
        self.await_pods()
        self.ledger = Ledger(self._api, MAPS)
        self.minutes: list[float] = []
        self.kills = self.replaced = 0
        self.most_data_mb = 0.0

    def await_pods(self) -> None:
        running = [server.process for server in self.servers]
        until(f"{self._pods} ready pods", lambda: ready_replicas(self._api) == self._pods, running=running)

    def _replace_pod(self) -> None:
        with contextlib.suppress(*ERRORS):  # The next one is soon.
            pod = self._dice.choice(self._api.get(f"{DEFAULT}/pods")["items"])
            self._api.send("DELETE", f"{DEFAULT}/pods/{pod['metadata']['name']}")
            self.replaced += 1

    def _churn(self, seconds: float, servers: list[CappedNode]) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            time.sleep(WRITE_INTERVAL)
            self.ledger.write(self._apis[self._dice.choice(servers)])
            if self._pod_timer.is_due():
                self._replace_pod()
            for server in servers:
                if server.process.poll() is not None:
                    raise Failure(f"{server.name} has ended by itself:\n{server.process.output()[-1000:]}")
            if self._sample_timer.is_due() and servers == self.servers:
                self.minutes.append((time.monotonic() - self._began) / 60)
                for server in servers:
                    server.sample()

    def run(self, seconds: float) -> None:
        self._began = time.monotonic()
        self._pod_timer, self._sample_timer = Timer(POD_INTERVAL), Timer(min(SAMPLE_INTERVAL, seconds / MIN_SAMPLES))
        rounds = max(MIN_KILLS, round(seconds / KILL_INTERVAL))
        down = min(DOWN_TIME, seconds / rounds / 4)
        half = (seconds / rounds - down) / 2
        for victim in itertools.islice(itertools.cycle(self.servers[:-1]), rounds):
            self._churn(half, self.servers)
            victim.process.stop(signal.SIGKILL)
            self.kills += 1
            self._churn(down, [server for server in self.servers if server is not victim])
            victim.spawn()
            self._churn(half, self.servers)
            self.most_data_mb = max(self.most_data_mb, self.servers[-1].data_mb())
            latest = (
                f"{one.name} {' '.join(f'{row[-1]:.0f}' for row in one.samples.values())}" for one in self.servers
            )
            units = "MiB, descriptors, MB, MB outside the store"
            print(f"minute {self.minutes[-1]:.0f}: {units}: {'; '.join(latest)}", file=sys.stderr, flush=True)
        self.await_pods()
        for api in self._apis.values():
            until("a server's answer", lambda: api.send("GET", "/readyz"))  # noqa: B023
            self.ledger.check_all(api)

    def _series(self) -> dict[str, list[list[float]]]:
        series = {}
        for gauge, server in itertools.product((MEMORY, DESCRIPTORS, DISK), self.servers):
            if len(samples := server.samples[gauge]) < 4:
                continue
            points = [[round(minute, 2), round(value, 1)] for minute, value in zip(self.minutes, samples, strict=False)]
            series[f"{gauge.name}, {gauge.unit or 'number'}/{server.name}"] = points[:: -(-len(points) // CHART_POINTS)]
        return series

    def outcome(self) -> Outcome:
        minutes = round((time.monotonic() - self._began) / 60)
        out_of_memory = sum(server.cap.kills() for server in self.servers)
        most = max((value for server in self.servers for value in server.samples[MEMORY]), default=0)
        most_disk = max((value for server in self.servers for value in server.samples[DISK]), default=0)
        figures: Side = {
            ("length", "min"): minutes,
            ("servers killed", ""): self.kills,
            ("pods replaced", ""): self.replaced,
            ("writes acknowledged", ""): self.ledger.writes,
            ("writes without an acknowledgement", ""): self.ledger.errors,
            ("acknowledged writes lost", ""): len(self.ledger.lost),
            ("processes killed for memory", ""): out_of_memory,
            ("private memory under one cap, at most", "MiB"): most,
            ("disk of one server, at most", "MB"): most_disk,
            ("data in the store, at most", "MB"): self.most_data_mb,
        }
        failures = self.ledger.lost[:10] + [f"{out_of_memory} processes were killed for memory"] * bool(out_of_memory)
        if self.ledger.errors > self.ledger.writes:
            failures.append("most writes were not acknowledged")
        is_judged = minutes >= MIN_MINUTES_JUDGED
        if self.most_data_mb > MAX_DATA_MB:
            failures.append(f"the store has {self.most_data_mb:.0f} MB of data")
        if is_judged and most_disk > disk_limit(self.most_data_mb):
            failures.append(f"a server has {most_disk:.0f} MB on disk for {self.most_data_mb:.0f} MB of data")
        for gauge, server in itertools.product((MEMORY, DESCRIPTORS, OTHER_FILES), self.servers):
            if len(samples := server.samples[gauge]) < 4:
                continue
            earlier, later = gauge.levels(samples)
            figures[f"{gauge.name} of {server.name}, third and last quarter", gauge.unit] = (
                f"{earlier:.0f}; {later:.0f}"
            )
            if is_judged and not gauge.is_flat(samples, restarts=server is not self.servers[-1]):
                failures.append(f"{gauge.name} of {server.name} is not flat: from {earlier:.1f} to {later:.1f}")
        outcome = Outcome.of(figures)
        outcome.failures, outcome.series = failures, self._series()
        if not is_judged:
            outcome.missing.append(f"whether the levels are flat, which takes {MIN_MINUTES_JUDGED} minutes")
        return outcome


def small_servers(setup: Setup) -> Outcome:
    with Lab(setup.directory / "small-servers-logs") as lab:
        soak, failures = Soak(lab, setup), []
        try:
            soak.run(setup.minutes * 60)
        except ERRORS as error:
            failures.append(str(error))
        outcome = soak.outcome()
        outcome.failures += failures
        return outcome
