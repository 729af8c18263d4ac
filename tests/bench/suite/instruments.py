"""Rows that run a program which also works alone, such as a command of `bench`, and read the figures that it prints."""

import json
import math
import re
import statistics
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from rig import Node

from lab import Failure, Lab, run
from lab.commands import Word

from .results import Figure, Outcome, Side
from .setup import ROOT, Setup

# Seconds for one program, of which the envelope takes longest.
TIMEOUT = 2 * 3600
SECONDS = {"s": 1, "ms": 1e-3, "µs": 1e-6, "ns": 1e-9}


def table(text: str) -> list[list[str]]:
    """The cells of all Markdown tables in a text, without their headings."""
    rows: list[list[str]] = []
    for line in text.splitlines():
        if line.startswith("|---"):
            rows.pop()
        elif line.startswith("|"):
            rows.append([cell.strip(" *") for cell in line[1:-1].split("|")])
    if not rows:
        raise Failure(f"no table in {text[:300]!r}")
    return rows


def medians(text: str) -> Side:
    """The figures of tables with the columns figure, min, median, max and unit."""
    return {(name, unit): float(median) for name, _, median, _, unit in table(text)}


def duration(text: str, unit: str) -> float:
    """A duration as Rust prints it, in a unit."""
    number, given = matches(r"([\d.]+) ?(s|ms|µs|ns)\b", text)[0]
    return float(number) * SECONDS[given] / SECONDS[unit]


def matches(pattern: str, text: str) -> list[tuple[str, ...]]:
    if not (found := [match.groups() for match in re.finditer(pattern, text, re.MULTILINE)]):
        raise Failure(f"no {pattern!r} in {text[:300]!r}")
    return found


@contextmanager
def isolated() -> Iterator[Node]:
    """A host of its own, whose working directory is on the disk that is measured."""
    with Lab() as lab:
        yield Node(lab, lab.work)


def _alone(*command: Word) -> str:
    with isolated():
        return run(*command, timeout=TIMEOUT)


def bench(setup: Setup, line: str, *more: Word) -> list[Word]:
    return [*setup.need("bench"), f"--binary={setup.coracle}", *line.split(), *more]


def start(setup: Setup) -> Outcome:
    setup.need("kubectl")
    runs = f"--runs={setup.count(5)}"
    started = medians(_alone(*bench(setup, f"startup {runs} --idle-seconds=1")))
    # The row `idle` has those.
    figures: Side = {key: value for key, value in started.items() if not key[0].startswith("idle")}
    return Outcome.of(figures | medians(_alone(*bench(setup, f"pods {runs}"))))


def hollow_pods(setup: Setup) -> Outcome:
    setup.need("kubectl")
    command: list[Word] = [ROOT / "tests/bench/hollow-pods", setup.coracle, str(pods := setup.count(5000))]
    rates = [float(matches(r"(\d+) pods per second", _alone(*command))[0][0]) for _ in range(setup.count(3))]
    return Outcome.of({(f"{pods:,} simulated pods, from a Deployment to ready", "per s"): statistics.median(rates)})


def api(setup: Setup) -> Outcome:
    with isolated():
        for program in setup.need_peers("etcd", "kube-apiserver"):
            Path(program.name).symlink_to(program)
        output = run(*bench(setup, f"api --peers=/var/lib --pods={setup.count(10_000, 100)}"), timeout=TIMEOUT)
    figures = []
    for label, ours, theirs, _ in table(output):
        name, unit = label.rsplit(", ", 1)
        figures.append(Figure(name, unit, float(ours), float(theirs)))
    return Outcome(figures, "upstream")


def flood(setup: Setup) -> Outcome:
    figures: Side = {}
    for name, alone, flooded, _, served, _ in table(_alone(*bench(setup, f"flood --seconds={setup.count(10)}"))):
        figures[name, "ms at p99, alone"] = duration(alone, "ms")
        figures[name, "ms at p99, in the flood"] = duration(flooded, "ms")
        figures[name, "per s of the flood"] = float(served)
    return Outcome.of(figures)


def rbac(setup: Setup) -> Outcome:
    lines = matches(r"^(.+): (\d+ ns) a check", run(*setup.need("rbac_cost")))
    return Outcome.of({(f"one RBAC check among {name}", "µs"): duration(time, "µs") for name, time in lines})


def store(setup: Setup, flags: str) -> Outcome:
    etcd = setup.need_peers("etcd")[0]
    line = f"compare --dir=. --repeats=1 --output=json {flags}"
    results = json.loads(_alone(*bench(setup, line, f"--etcd={etcd}")))
    rates = {"per_second": "per s", "p99": "ms at p99", "cpu_per_1000": "CPU µs each"}
    costs = {
        "ready_seconds": ("start to the first answer", "s"),
        "idle_mib": ("idle memory (RSS)", "MiB"),
        "idle_cpu": ("idle CPU", "% of a core"),
        "full_mib": ("memory after 100,000 puts of 1 KiB", "MiB"),
        "full_peak_mib": ("its peak on the way", "MiB"),
        "disk_mib": ("files after those puts", "MiB"),
    }

    def side(name: str) -> Side:
        figures: Side = {}
        for row in results[name]["rows"]:
            row["cpu_per_1000"] *= 1000
            figures |= {(row["row"], unit): row[field] for field, unit in rates.items()}
        if totals := results[name]["figures"]:
            figures |= {key: totals[field] for field, key in costs.items()}
        return figures

    return Outcome.of(side("coracle"), side("etcd"), "etcd")


def wal(setup: Setup) -> Outcome:
    rows = table(_alone(*bench(setup, f"wal --dir=. --seconds={setup.seconds(3)}")))
    return Outcome(
        [Figure(f"{count} appending", "per s", float(ours), float(log)) for count, log, ours, _ in rows],
        "its log alone",
    )


def failover(setup: Setup) -> Outcome:
    etcd = setup.need_peers("etcd")[0]
    sides: dict[str, Side] = {"coracle": {}, "etcd": {}}
    for flag in ["", "--silent"]:
        output = _alone(*bench(setup, f"failover --dir=. --plain --rounds={setup.count(9)} {flag}", f"--etcd={etcd}"))
        for label, _, median, most, _ in table(output):
            side, name = label.split(": ")
            sides[side] |= {(name, "s, median"): float(median), (name, "s at most"): float(most)}
    return Outcome.of(sides["coracle"], sides["etcd"], "etcd")


def server_loss(setup: Setup) -> Outcome:
    checker, *_ = setup.need("robustness", "kubectl", "dig", "nft")
    figures: Side = {}
    for scenario, name in [("three", "three servers"), ("witness", "two and a witness")]:
        command = [ROOT / "tests/trials/availability/run", scenario, f"--binary={setup.coracle}", f"--checker={checker}"]
        output = run(*map(str, command), timeout=TIMEOUT)
        for fault, anywhere, at_vip in matches(r"^(\S.*?) +(\d+\.\d\d) +(\d+\.\d\d) +\d+\.\d$", output):
            figures |= {(f"{name}: {fault}", "s"): float(anywhere), (f"{name}: {fault}", "s at --vip"): float(at_vip)}
    return Outcome.of(figures)


def nftables(setup: Setup) -> Outcome:
    figures: Side = {}
    for services in (setup.count(10_000), setup.count(44_000)):
        output = run(*setup.need("scale"), "nftables", str(services))
        whole, further = matches(r"Services in (\S+), one more in (\S+)", output)[0]
        figures[f"{services:,} Services into nftables", "s"] = duration(whole, "s")
        figures[f"one more beside {services:,}", "ms"] = duration(further, "ms")
    return Outcome.of(figures)


def egress(setup: Setup) -> Outcome:
    setup.need("iperf3", "kubectl", "jq")
    # Its user has no way into the row's directory.
    settings = ["--unset=TMPDIR", f"DURATION={setup.count(5)}"]
    output = run("env", *settings, ROOT / "tests/bench/egress", setup.coracle, timeout=TIMEOUT)
    ways = ["one stream out", "one stream in", "16 streams out", "16 streams in"]
    rates = {line[0]: line[1:] for line in matches(r"^(coracle|slirp \d+)" + r" +(\d+\.\d+)" * len(ways), output)}

    def side(name: str) -> Side:
        return {(way, "Gbit/s"): float(rate) for way, rate in zip(ways, rates[name], strict=True)}

    if "slirp 65520" not in rates:
        return Outcome(Outcome.of(side("coracle")).figures, missing=["slirp4netns: it is not installed"])
    return Outcome.of(side("coracle"), side("slirp 65520"), "slirp4netns")


def pod_network(setup: Setup) -> Outcome:
    setup.need("iperf3", "kubectl", "nft")
    settings = [f"CORACLE={setup.coracle}", f"DURATION={setup.count(2)}"]
    (_, plain, _), *rows = table(run("env", *settings, ROOT / "tests/trials/network/throughput", timeout=TIMEOUT))
    return Outcome(
        [Figure(f"`{name}`", "Gbit/s", float(rate), float(plain)) for name, rate, _ in rows], "the plain link"
    )


def _phases(setup: Setup, nodes: int, pods: int) -> Side:
    sizes = f"--nodes={setup.count(nodes, 3)} --pods={setup.count(pods)} --churn={math.ceil(setup.seconds(60))}"
    with isolated():
        run(*bench(setup, f"envelope {sizes} --restart --json=figures"), timeout=TIMEOUT)
        phases = json.loads(Path("figures").read_text())
    costs = {
        "seconds": ("time", "s"),
        "cpu_seconds": ("CPU time", "s"),
        "rss_mib": ("RSS at the end", "MiB"),
        "own_mib": ("private memory at the end", "MiB"),
        "peak_mib": ("peak of RSS", "MiB"),
    }
    figures: Side = {}
    for phase in ["start", "load", "churn", "restart"]:
        figures |= {(f"{phase}: {name}", unit): phases[phase][field] for field, (name, unit) in costs.items()}
    return figures | {
        (f"p99 of {kind} in the churn", "ms"): phases["churn"][kind]["p99_ms"] for kind in ["writes", "lists"]
    }


def many_pods(setup: Setup) -> Outcome:
    return Outcome.of(_phases(setup, 100, 10_000))


def envelope(setup: Setup) -> Outcome:
    """A column for each size, so that the growth can be read from a line."""
    outcome = Outcome()
    for nodes, pods in [(500, 15_000), (5000, 15_000), (5000, 150_000)]:
        size = f"{setup.count(pods):,} pods on {setup.count(nodes, 3):,} nodes"
        try:
            figures = _phases(setup, nodes, pods)
        except Failure as failure:
            outcome.failures.append(f"{size}: {failure}")
        else:
            outcome.figures += [Figure(", ".join(key), size, value) for key, value in figures.items()]
    return outcome
