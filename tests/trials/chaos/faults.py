"""The beginning and the end of each kind of fault."""

import signal
import time
from collections.abc import Sequence
from typing import assert_never

from .node import FaultyNode
from .schedule import Fault, Kind


def inflict(fault: Fault, nodes: Sequence[FaultyNode]) -> None:
    """Returns when the fault is over. The nodes may still be starting."""
    node = nodes[0]
    match fault.kind:
        case Kind.KILL:
            node.stop()
            time.sleep(fault.lasts)
            node.spawn()
        case Kind.PAUSE:
            node.process.send_signal(signal.SIGSTOP)
            time.sleep(fault.lasts)
            node.process.send_signal(signal.SIGCONT)
        case Kind.PARTITION:
            node.cut()
            time.sleep(fault.lasts)
            node.reconnect()
        case Kind.CLOCK:
            node.shift_clock(fault.step)
            time.sleep(fault.lasts)
            node.shift_clock(0)
        case Kind.FULL_DISK:
            for _ in range(fault.lasts):  # What the node frees is taken too.
                node.disk.fill()
                time.sleep(1)
            node.disk.free()
        case Kind.POWER_CUT | Kind.BLACKOUT:
            _cut_power(nodes, fault.lasts)
        case _:
            assert_never(fault.kind)


def _cut_power(nodes: Sequence[FaultyNode], seconds: int) -> None:
    end = time.monotonic() + seconds
    for node in nodes:  # No node may react to the failure of its disk, or of another node.
        node.process.send_signal(signal.SIGSTOP)
    for node in nodes:
        node.disk.lose_power()
    for node in nodes:  # A host without power resets no connection.
        node.cut()
    for node in nodes:
        node.clean()
    time.sleep(max(0, end - time.monotonic()))
    for node in nodes:
        node.disk.mount()
        node.reset_network()
    for node in nodes:
        node.spawn()
