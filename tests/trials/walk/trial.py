"""One walk in a lab and a process of its own, and several of those side by side."""

import multiprocessing
import random
import time
from collections.abc import Sequence
from multiprocessing.connection import wait
from pathlib import Path

from lab import Lab, script
from lab.api import ERRORS

from .check import condemn
from .machine import Machine
from .plan import Step, name_of
from .shapes import SHAPES
from .world import World

FORK = multiprocessing.get_context("fork")


class Walk:
    def __init__(self, binary: Path, shape: str, seed: int, steps: Sequence[Step], logs: Path) -> None:
        self.shape = shape
        self._binary = binary
        self._seed = seed
        self._steps = steps
        self._logs = logs
        # The number of steps whose check has passed, in memory that both processes share.
        self.passed = FORK.Value("i", 0)
        self.process = FORK.Process(target=script, args=[self._run])

    def _say(self, text: str) -> None:
        print(f"{self.shape}: {text}", flush=True)

    def _run(self) -> int:
        shape = SHAPES[self.shape]
        with Lab(self._logs) as lab:
            world = World(Machine(lab, self._binary, is_rootless=shape.is_rootless), shape)
            lab.callback(world.close)
            place = "the set-up"
            try:
                world.populate()
                for number, step in enumerate(self._steps, 1):
                    place = f"step {number}, {name_of(step)}"
                    self._take(world, step, place)
                    self.passed.value = number
                world.save_evidence()
                condemn("a process has panicked", self._panics())
            except ERRORS as error:
                self._say(f"VIOLATION in {place}: {error}")
                world.save_evidence()
                return 1
        return 0

    def _take(self, world: World, step: Step, place: str) -> None:
        begun = time.monotonic()
        world.machine.note(f"== {place}")
        world.dice = random.Random(f"{self._seed} {self.shape} {place}")
        step(world)
        world.check()
        self._say(f"{place} ({time.monotonic() - begun:.1f} s)")

    def _panics(self) -> list[str]:
        texts = {log.name: log.read_text(errors="replace") for log in self._logs.glob("*log")}
        return [f"{name}: {line}" for name, text in texts.items() for line in text.splitlines() if "panicked" in line]


def run_side_by_side(walks: Sequence[Walk], jobs: int) -> None:
    """Returns when all have ended. After an interruption, those that run get the time to remove their labs."""
    try:
        for walk in walks:
            while len(running := FORK.active_children()) >= jobs:
                wait([process.sentinel for process in running])
            walk.process.start()
        for walk in walks:
            walk.process.join()
    finally:
        running = FORK.active_children()
        for process in running:
            process.terminate()
        for process in running:
            process.join()
