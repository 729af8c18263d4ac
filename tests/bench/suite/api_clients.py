"""The rows of the Go program `api-clients`: real clients beside upstream, and their cost at N and 10 N objects."""

import json
import re
import statistics
import subprocess
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from rig import ADDRESS, Api, Node

from lab import Host, run, until

from .instruments import isolated
from .results import Figure, Outcome
from .setup import Setup, ensure

RATE = "per s"
CPU = "CPU ms"
# Not an administrator, whose requests would skip RBAC and flow control.
USER = "operator"
ETCD = "http://127.0.0.1:2379"
# A line of the program's output: a workload's name and label, and its failure or the totals of each server.
Workload = dict[str, Any]


@dataclass
class Server:
    """A server in the program's plan. clients/server.go describes the fields."""

    name: str
    url: str
    kubeconfig: str
    processes: list[int]
    size: int = 1
    charge_whole_round: bool = False
    profiles: str = ""


def _grant(admin: Api) -> None:
    role = {"kind": "ClusterRole", "name": "cluster-admin"}
    bindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"
    admin.create(bindings, USER, roleRef=role, subjects=[{"kind": "User", "name": USER}])


def _coracle(setup: Setup, host: Node, name: str, port: int, *flags: str) -> Server:
    url = f"https://{ADDRESS}:{port}"
    line = f"up --runtime=none --data-dir={name} --bind-address={ADDRESS} --secure-port={port} --no-etcd-listener"
    process = host.launch(setup.coracle, *line.split(), *flags, name=name)
    process.says("ready in")
    _grant(Api(f"{name}/admin.kubeconfig", port=port))
    kubeconfig = Path(f"{name}.conf")
    kubeconfig.touch(0o600)
    line = f"certs kubeconfig user -cert-dir={name}/pki -client-name={USER} -server={url}"
    kubeconfig.write_text(run(setup.coracle, *line.split()))
    return Server(name, url, str(kubeconfig), [process.pid], charge_whole_round=True)


def _upstream(setup: Setup, host: Node, ours: Server, port: int) -> Server:
    """Starts kube-apiserver on etcd with the certificates of `ours`."""
    etcd, apiserver = setup.need_peers("etcd", "kube-apiserver")
    pki = f"{ours.name}/pki"
    flags = f"""--etcd-servers={ETCD} --advertise-address={ADDRESS} --secure-port={port} --authorization-mode=Node,RBAC
        --enable-admission-plugins=NodeRestriction --service-cluster-ip-range=10.96.0.0/12 --client-ca-file={pki}/ca.crt
        --tls-cert-file={pki}/apiserver.crt --tls-private-key-file={pki}/apiserver.key
        --service-account-issuer=https://kubernetes.default.svc --service-account-key-file={pki}/sa.pub
        --service-account-signing-key-file={pki}/sa.key"""
    processes = [
        host.start(etcd, f"--data-dir=etcd --listen-client-urls={ETCD} --advertise-client-urls={ETCD}"),
        host.start(apiserver, flags),
    ]
    admin = Api(f"{ours.name}/admin.kubeconfig", port=port)
    until("/readyz", lambda: admin.send("GET", "/readyz"), running=processes)
    _grant(admin)
    return Server("upstream", f"https://{ADDRESS}:{port}", ours.kubeconfig, [process.pid for process in processes])


def _drive(setup: Setup, host: Node, suite: str, servers: list[Server], profiled: Server) -> list[Workload]:
    if setup.profiles:
        setup.need("perf")
        (setup.profiles / suite).mkdir(parents=True, exist_ok=True)
        profiled.profiles = str(setup.profiles / suite)
    remote = Host(host.lab, "remote", 2)
    namespace = remote.file.fileno()
    plan = {
        "suite": suite,
        "servers": [asdict(server) for server in servers],
        "workloads": setup.workloads,
        "rounds": setup.rounds,
        "scale": setup.scale,
        "operations": setup.operations,
        "remote_namespace": f"/proc/self/fd/{namespace}",
    }
    # The program bounds each of its steps, and its progress goes to the terminal.
    program = setup.need("api-clients")
    done = subprocess.run(
        program, input=json.dumps(plan), stdout=subprocess.PIPE, text=True, pass_fds=[namespace], check=False
    )
    ensure(done.returncode == 0, f"api-clients has ended with status {done.returncode}; its error is above")
    return [json.loads(line) for line in done.stdout.splitlines()]


def _lines(workloads: list[Workload], line: Callable[[str, Any], list[Figure]]) -> list[list[Figure]]:
    """The figures of each workload that has passed."""
    return [
        line(re.sub(r"\d{4,}", lambda digits: f"{int(digits[0]):,}", one["label"]), one["totals"])
        for one in workloads
        if not one["failure"]
    ]


def _failures(workloads: list[Workload]) -> list[str]:
    return [f"{one['name']}: {one['failure']}" for one in workloads if one["failure"]]


def _mean(column: tuple[Figure, ...]) -> Figure:
    sides = [[one.ours for one in column], [one.theirs for one in column]]
    means = [statistics.geometric_mean([float(value) for value in side if value]) for side in sides if all(side)]
    return Figure("**geometric mean**", column[0].unit, *means)


def compared(workloads: list[Workload], peer: str) -> Outcome:
    """The lowest ratio of CPU time comes first. After a failure there is no mean, since it would lack a workload."""

    def line(label: str, sides: list[dict[str, float]]) -> list[Figure]:
        return [
            Figure(label, CPU, *(1000 * side["cpu"] / side["operations"] for side in sides)),
            Figure(label, RATE, *(side["operations"] / side["seconds"] for side in sides)),
        ]

    lines = sorted(_lines(workloads, line), key=lambda figures: figures[0].ratio() or 0)
    if not (failures := _failures(workloads)):
        lines.append([_mean(column) for column in zip(*lines, strict=True)])
    return Outcome([figure for figures in lines for figure in figures], peer, failures=failures)


def grown(workloads: list[Workload]) -> Outcome:
    """The highest factor comes first."""

    def line(label: str, sides: list[dict[str, float]]) -> list[Figure]:
        field, unit = ("stalled", "ms") if sides[0]["stalled"] else ("cpu", CPU)
        large, small = (1000 * side[field] / side["operations"] for side in sides)
        columns = {"at N": small, "at 10 N": large, "factor": large / small}
        return [Figure(f"{label}, {unit}", column, value) for column, value in columns.items()]

    lines = sorted(_lines(workloads, line), key=lambda figures: figures[-1].ours or 0, reverse=True)
    return Outcome([figure for figures in lines for figure in figures], failures=_failures(workloads))


def clients(setup: Setup) -> Outcome:
    setup.need("api-clients")
    with isolated() as host:
        ours = _coracle(setup, host, "coracle", 6443, "--no-controller-manager", "--no-scheduler")
        peers = [_upstream(setup, host, ours, 6444)] if setup.with_peers else []
        return compared(_drive(setup, host, "clients", [ours, *peers], ours), "upstream" if peers else "")


def growth(setup: Setup) -> Outcome:
    setup.need("api-clients")
    with isolated() as host:
        large = _coracle(setup, host, "large", 6443)
        large.size = 10
        small = _coracle(setup, host, "small", 6444)
        # The cluster that goes first is charged for longer, which must not make the factor look better.
        return grown(_drive(setup, host, "growth", [large, small], large))
