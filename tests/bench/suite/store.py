"""The row of the store beside etcd: rate and server CPU of puts and gets, by 1 and 100 clients on 1 and 3 members."""

import json
import statistics

from lab import run, until
from lab.api import Client
from lab.commands import Word

from . import usage
from .instruments import TIMEOUT, bench, isolated
from .results import Figure, Outcome, Side
from .setup import Setup

OPERATIONS = 3000
RATE = "per s"
CPU = "CPU µs"
WORKLOADS = {"put-100-256B": "puts", "get-100": "gets"}


def _one_client(setup: Setup, members: int, *program: Word) -> dict[tuple[str, str], float]:
    """One round on a new store. clientv3 sends to all members in turn, so it does not matter which one leads."""
    client = setup.need("one-client")[0]
    ports = {f"m{number}": 2379 + 2 * number for number in range(members)}
    peers = ",".join(f"{name}=http://127.0.0.1:{port + 1}" for name, port in ports.items())
    with isolated() as host:
        for name, port in ports.items():
            own, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{port + 1}"
            flags = f"""--name={name} --data-dir={name} --initial-cluster={peers} --listen-client-urls={own}
                --advertise-client-urls={own} --listen-peer-urls={peer} --initial-advertise-peer-urls={peer}"""
            host.launch("env", *program, *flags.split(), name=name)
        for port in ports.values():
            member = Client("127.0.0.1", None, port=port)
            until("a member", lambda: member.send("GET", "/health"), running=host.lab.processes.values())  # noqa: B023
        endpoints = "--endpoints=" + ",".join(f"http://127.0.0.1:{port}" for port in ports.values())
        pids = [str(process.pid) for process in host.lab.processes.values()]
        count = setup.count(OPERATIONS, 10)
        run(client, endpoints, f"--count={count // 10}")  # Warms the members up.
        figures = {}
        for verb in WORKLOADS.values():
            name = f"{verb}, 1 client"
            before = usage.processor_seconds(pids)
            figures[name, RATE] = json.loads(run(client, endpoints, f"--count={count}", f"--only={verb}"))[verb]
            figures[name, CPU] = (usage.processor_seconds(pids) - before) / count * 1e6
        return figures


def _sides(setup: Setup, members: int) -> tuple[Side, Side]:
    etcd = setup.need_peers("etcd")[0]
    rounds = [
        {"coracle": _one_client(setup, members, setup.coracle, "store"), "etcd": _one_client(setup, members, etcd)}
        for _ in range(setup.rounds)
    ]
    line = f"""compare --dir=. --plain --no-figures --output=json --members={members} --repeats={setup.rounds}
        --scale={setup.scale / 2} --rows={",".join(WORKLOADS)}"""
    with isolated():
        many = json.loads(run(*bench(setup, line, f"--etcd={etcd}"), timeout=TIMEOUT))

    def side(name: str) -> Side:
        figures: Side = {key: statistics.median(one[name][key] for one in rounds) for key in rounds[0][name]}
        for row in many[name]["rows"]:
            if verb := WORKLOADS.get(row["row"]):
                figures[f"{verb}, 100 clients", RATE] = row["per_second"]
                figures[f"{verb}, 100 clients", CPU] = row["cpu_per_1000"] * 1000
        size = "1 member" if members == 1 else f"{members} members"
        return {(f"{label}, {size}", unit): value for (label, unit), value in figures.items()}

    return side("coracle"), side("etcd")


def store(setup: Setup) -> Outcome:
    """The lowest ratio of rates comes first."""
    setup.need("bench", "one-client")
    figures: list[Figure] = []
    for members in (1, 3):
        figures += Outcome.of(*_sides(setup, members)).figures
    ratios = {one.name: one.ratio() or 0 for one in figures if one.unit == RATE}
    return Outcome(sorted(figures, key=lambda one: ratios[one.name]), "etcd")
