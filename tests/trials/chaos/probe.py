"""Requests from one host to its pod of the DaemonSet, and to the Service."""

import socket
import time
from dataclasses import dataclass, field

from .api import Api
from .checks import Span, has
from .node import FaultyNode
from .workload import PORT

# Seconds for an answer. Until a lost node is noticed, a part of the Service's requests get none.
TIMEOUT = 0.5


@dataclass(frozen=True)
class Pod:
    address: str
    container: str


def steady_pods(api: Api) -> dict[str, Pod]:
    """The ready pods of the DaemonSet, by node."""
    pods = [pod for pod in api.items("pods", "labelSelector=app%3Dsteady") if has(pod, "Ready")]
    statuses = {pod["spec"]["nodeName"]: pod["status"] for pod in pods}
    return {node: Pod(one["podIP"], one["containerStatuses"][0]["containerID"]) for node, one in statuses.items()}


@dataclass
class Probe:
    node: FaultyNode
    address: str
    # Times of the answers, and the spans in which a fault excuses their absence.
    answers: list[float] = field(default_factory=list)
    excused: list[Span] = field(default_factory=list)

    def step(self) -> bool:
        try:
            with self.node.socket(self.address, socket.SOCK_STREAM) as connection:
                connection.settimeout(TIMEOUT)
                connection.connect((self.address, PORT))
                connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                with connection.makefile("rb") as answer:
                    if b"hello from" not in answer.read():
                        return False
        except OSError:
            return False
        self.answers.append(time.monotonic())
        return True
