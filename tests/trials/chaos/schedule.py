"""The faults of a run, as a pure function of its seed."""

import random
from dataclasses import dataclass
from enum import Enum

SERVERS = ("s1", "s2", "s3")
AGENTS = ("a1", "a2")
# Stands for the server that leads the store when the fault begins.
LEADER = "leader"
# Seconds from the end of a fault to the next. With the longest short fault, seven kinds fit into two minutes.
REST = 7
SHORT = (4, 10)
# Seconds that outlast the grace period of nodes, and the share of such faults after the first round.
LONG, LONG_SHARE = 70, 0.15
STEPS = (-3600, -120, 120, 3600)


class Kind(Enum):
    KILL = "kill -9"
    PAUSE = "pause"
    PARTITION = "partition"
    CLOCK = "clock step"
    FULL_DISK = "full disk"
    POWER_CUT = "power cut"
    # Only this fault shows a write that was acknowledged before it was on any disk.
    BLACKOUT = "blackout"


@dataclass(frozen=True)
class Fault:
    kind: Kind
    hosts: tuple[str, ...]
    at: int
    lasts: int
    step: int = 0

    def __str__(self) -> str:
        step = f" by {self.step:+} s" if self.step else ""
        return f"{self.kind.value}{step} on {', '.join(self.hosts)} for {self.lasts} s"


def schedule(seed: int, duration: int) -> list[Fault]:
    """Rounds of all kinds in a random order, one fault at a time. A longer run begins as a shorter one does."""
    dice, at = random.Random(seed), REST
    faults: list[Fault] = []
    while True:
        for kind in dice.sample(list(Kind), len(Kind)):
            is_long = len(faults) >= len(Kind) and dice.random() < LONG_SHARE
            lasts = LONG if is_long else dice.randint(*SHORT)
            if at + lasts > duration:
                return faults
            hosts = SERVERS if kind is Kind.BLACKOUT else (dice.choice([LEADER, LEADER, *SERVERS, *AGENTS]),)
            faults.append(Fault(kind, hosts, at, lasts, dice.choice(STEPS) if kind is Kind.CLOCK else 0))
            at += lasts + REST
