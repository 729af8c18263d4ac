"""Members of a store, each on a host of its own."""

import contextlib
import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from .api import Client
from .commands import until
from .hosts import NETWORK, Host, Lab

CLIENT_PORT = 2379
PEER_PORT = 2380


class Member(Host):
    """The member `storeNUMBER` of a cluster with `size` members. It runs once `start` is called."""

    def __init__(self, lab: Lab, number: int, size: int, binary: Path, flags: Sequence[str] = ()) -> None:
        super().__init__(lab, f"store{number}", number)
        self.url = f"http://{self.address}:{CLIENT_PORT}"
        self.data = lab.work / self.name
        self.environment: dict[str, str | Path] = {}
        self._size = size
        self._binary = binary
        self._flags = flags

    def start(self) -> None:
        peer = f"http://{self.address}:{PEER_PORT}"
        peers = [f"store{number}=http://{NETWORK}.{number}:{PEER_PORT}" for number in range(1, self._size + 1)]
        self.process = self.launch(
            "env",
            *[f"{name}={value}" for name, value in self.environment.items()],
            self._binary,
            "store",
            f"--name={self.name}",
            f"--data-dir={self.data}",
            f"--listen-client-urls={self.url}",
            f"--advertise-client-urls={self.url}",
            f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}",
            f"--initial-cluster={','.join(peers)}",
            *self._flags,
        )

    def call(self, path: str, request: Mapping[str, Any] | None = None) -> Any:
        """The response of a method of etcd's JSON gateway, such as `kv/put`."""
        return json.loads(self._send("POST", f"/v3/{path}", request))

    def leads(self) -> bool:
        return self.process.poll() is None and "etcd_server_is_leader 1" in self._send("GET", "/metrics").splitlines()

    def is_healthy(self) -> bool:
        """False without a leader, and under an alarm."""
        return bool(json.loads(self._send("GET", "/health"))["health"] == "true")

    def isolate(self) -> None:
        """Packets to and from the other members vanish. Clients still reach this one."""
        rules = f"type filter hook input priority 0; tcp sport {PEER_PORT} drop; tcp dport {PEER_PORT} drop;"
        sending = rules.replace("input", "output")
        self.run("nft -f -", stdin=f"table inet isolation {{\nchain in {{ {rules} }}\nchain out {{ {sending} }}\n}}\n")

    def rejoin(self) -> None:
        self.run("nft delete table inet isolation")

    def _send(self, method: str, path: str, body: Mapping[str, Any] | None = None) -> str:
        client = Client(self.address, None, port=CLIENT_PORT)
        with contextlib.closing(client.connection):
            return client.send(method, path, body)


def new_members(lab: Lab, binary: Path, flags: Sequence[str] = (), size: int = 3) -> list[Member]:
    """The members of a new cluster, not yet started. This process needs a local `Host` to reach them."""
    return [Member(lab, number, size, binary, flags) for number in range(1, size + 1)]


def start_all(members: Sequence[Member]) -> None:
    for member in members:
        member.start()
    wait_for_health(members)


def wait_for_health(members: Sequence[Member]) -> None:
    for member in members:
        until(f"the health of {member.name}", member.is_healthy, running=[member.process])


def leader_among(members: Sequence[Member]) -> Member:
    return until("a leader of the store", lambda: [member for member in members if member.leads()])[0]
