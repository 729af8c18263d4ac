"""The row of one client that waits for each answer, through etcd's own client library."""

import json
import statistics

from lab import run, until
from lab.api import Client
from lab.commands import Word

from .clusters import beside
from .instruments import isolated
from .results import Outcome, Side
from .setup import Setup

OPERATIONS, RUNS = 3000, 3


def _rates(setup: Setup, members: int, *program: Word) -> Side:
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
        endpoints = ",".join(f"http://127.0.0.1:{port}" for port in ports.values())
        command: list[Word] = [client, f"--endpoints={endpoints}", f"--count={setup.count(OPERATIONS)}"]
        runs = [json.loads(run(*command)) for _ in range(setup.count(RUNS))]
    size = "one member" if members == 1 else f"{members} members"
    return {(f"{verb}, {size}", "per s"): statistics.median(one[verb] for one in runs) for verb in runs[0]}


def one_client(setup: Setup) -> Outcome:
    def measure(*program: Word) -> Side:
        return _rates(setup, 1, *program) | _rates(setup, 3, *program)

    return beside(lambda: measure(setup.coracle, "store"), "etcd", lambda: measure(*setup.need_peers("etcd")))
