"""Requests from one host to its pod of the DaemonSet, and to the Service."""

import re
import socket
import sys
from dataclasses import dataclass
from pathlib import Path

from . import caller
from .api import Api
from .checks import Span, has
from .node import FaultyNode
from .workload import PORT


@dataclass(frozen=True)
class Pod:
    address: str
    container: str


def steady_pods(api: Api) -> dict[str, Pod]:
    """The ready pods of the DaemonSet, by node."""
    pods = [pod for pod in api.items("pods", "labelSelector=app%3Dsteady") if has(pod, "Ready")]
    statuses = {pod["spec"]["nodeName"]: pod["status"] for pod in pods}
    return {node: Pod(one["podIP"], one["containerStatuses"][0]["containerID"]) for node, one in statuses.items()}


class Probe:
    def __init__(self, node: FaultyNode, subject: str, address: str) -> None:
        self._node = node
        self._name = f"{node.name}-calls-{subject}"
        self.address = address
        # The spans in which a fault excuses the absence of answers.
        self.excused: list[Span] = []
        self.start()

    def start(self) -> None:
        """Needed again after a boot, which gives the host a new network namespace and its pod a new address."""
        arguments = ("-IS", caller.__file__, self.address, str(PORT))
        self._caller = self._node.launch(Path(sys.executable), *arguments, name=self._name)
        self._caller.says("calling")

    def stop(self) -> None:
        self._caller.stop()

    def answers(self) -> list[float]:
        """Their times, since the first start."""
        return [float(at) for at in re.findall(r" ([\d.]+) answered\n", self._caller.output())]

    def is_answered(self) -> bool:
        """Makes one more request."""
        return not caller.failure(self._node.socket(self.address, socket.SOCK_STREAM), self.address, PORT)
