"""Threads that repeat a step until they are stopped."""

import contextlib
import threading
import traceback
from collections.abc import Callable

from lab.api import ERRORS


class Loops:
    def __init__(self) -> None:
        self.done = threading.Event()
        self._threads: list[threading.Thread] = []
        # A thread that has ended unnoticed would let the run pass without its load.
        self.crashes: list[str] = []

    def add(self, step: Callable[[], object], pause: float) -> None:
        self._threads.append(threading.Thread(target=self._repeat, args=(step, pause), daemon=True))
        self._threads[-1].start()

    def _repeat(self, step: Callable[[], object], pause: float) -> None:
        try:
            while not self.done.is_set():
                with contextlib.suppress(*ERRORS):
                    step()
                self.done.wait(pause)
        except Exception:  # noqa: BLE001
            self.crashes.append(traceback.format_exc())

    def stop(self) -> None:
        self.done.set()
        for thread in self._threads:
            thread.join()
