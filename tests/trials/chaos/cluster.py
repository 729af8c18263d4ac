"""Three servers and two agents in a lab."""

import json
from pathlib import Path

from lab import NETWORK, Host, Lab, run, tls_of, until
from lab.api import ERRORS

from .api import Api
from .node import Node
from .schedule import AGENTS, LEADER, SERVERS
from .workload import AGENT_LABEL

VIP = f"{NETWORK}.100"
CLOCK_SOURCE = Path(__file__).resolve().parents[2] / "e2e/shifted_clock.c"
# An agent's pressure condition would outlast a full disk by five minutes.
AGENT_FLAGS = (f"--node-labels={AGENT_LABEL}=yes", "--eviction-pressure-transition-period=30s")
SAVED = (
    "nodes",
    "pods",
    "deployments",
    "jobs",
    "persistentvolumeclaims",
    "persistentvolumes",
    "endpointslices",
    "events",
)


class Cluster:
    def __init__(self, lab: Lab, binary: Path) -> None:
        self.lab = lab
        Host(lab, "local", 1, local=True)
        clock = lab.work / "clock.so"
        run("cc", "-shared", "-fPIC", CLOCK_SOURCE, "-ldl", "-o", clock)
        self.nodes = {name: Node(lab, name, number, binary, clock) for number, name in enumerate(SERVERS + AGENTS, 2)}
        self.servers = [self.nodes[name] for name in SERVERS]
        first = self.servers[0]
        for name, node in self.nodes.items():
            role, *flags = ("server", f"--vip={VIP}") if name in SERVERS else ("agent", *AGENT_FLAGS)
            if node is not first:
                flags += [f"--server=https://{first.address}:6443", f"--token-file={lab.work}/{role}-token"]
            node.start(role, "--runtime=containers", f"--node-name={name}", *flags)
            node.await_start()
            if node is first:  # The others start again while its disk is away.
                for token in ("server-token", "agent-token"):
                    (lab.work / token).write_bytes((first.data / token).read_bytes())
        kubeconfig = lab.work / "kubeconfig"
        kubeconfig.write_text(first.run(binary, "server", "kubeconfig", f"--data-dir={first.data}"))
        self.tls = tls_of(kubeconfig)

    def api(self, server: Node | None = None) -> Api:
        return Api(server.address if server else VIP, self.tls)

    def find(self, name: str) -> Node:
        if name != LEADER:
            return self.nodes[name]
        return until("one holder of the virtual address", self._holders, lambda found: len(found) == 1)[0]

    def _holders(self) -> list[Node]:
        return [server for server in self.servers if f"{VIP}/" in server.ip("address")]

    def save_objects(self) -> None:
        """Beside the logs, as far as the API answers."""
        try:
            objects = {resource: self.api().items(resource) for resource in SAVED}
        except ERRORS:
            return
        (self.lab.logs / "objects.json").write_text(json.dumps(objects, indent=1))
