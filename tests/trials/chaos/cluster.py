"""Three servers and two agents in a lab."""

import json
from pathlib import Path

from lab import Lab, run, tls_of
from lab.api import ERRORS
from lab.cluster import VIP, Cluster
from lab.node import Node

from .api import TIMEOUT, Api
from .keys import Keys
from .node import FaultyNode
from .schedule import AGENTS, LEADER, SERVERS
from .webhooks import ADDRESS
from .workload import AGENT_LABEL

CLOCK_SOURCE = Path(__file__).resolve().parents[2] / "harness/rust/shifted_clock.c"
# A node's pressure condition would outlast a full disk by five minutes.
SHORT_PRESSURE = "--eviction-pressure-transition-period=30s"
AGENT_FLAGS = (f"--node-labels={AGENT_LABEL}=yes", SHORT_PRESSURE)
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


class FaultyCluster(Cluster):
    def __init__(self, lab: Lab, binary: Path) -> None:
        super().__init__(lab)
        clock = lab.work / "clock.so"
        run("cc", "-shared", "-fPIC", CLOCK_SOURCE, "-ldl", "-o", clock)
        hosts = enumerate(SERVERS + AGENTS, 2)
        self.nodes = {name: FaultyNode(lab, name, number, binary, clock) for number, name in hosts}
        self.keys = Keys(lab.work / "keys.json", [self.nodes[name] for name in SERVERS])
        for name in SERVERS:
            self.join(self.nodes[name], "server", f"--vip={VIP}", f"--tls-san={ADDRESS}", SHORT_PRESSURE, *self.keys.flags)
        for name in AGENTS:
            self.join(self.nodes[name], "agent", *AGENT_FLAGS)
        self.tls = tls_of(self.kubeconfig)

    def api(self, server: Node | None = None, timeout: float = TIMEOUT) -> Api:
        return Api(server.address if server else VIP, self.tls, timeout)

    def find(self, name: str) -> FaultyNode:
        return self.nodes[self.leader().name if name == LEADER else name]

    def save_objects(self) -> None:
        """Beside the logs, as far as the API answers."""
        try:
            objects = {resource: self.api().items(resource) for resource in SAVED}
        except ERRORS:
            return
        (self.lab.logs / "objects.json").write_text(json.dumps(objects, indent=1))
