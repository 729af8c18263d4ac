"""Writers on all PostgreSQL servers, and a watch for two primaries."""

import contextlib
import threading
import uuid
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from servers import Database

from lab import Failure

# Seconds between two writes to one server, and between two looks at the roles.
PAUSE = 0.2


class Load:
    def __init__(self, databases: Sequence[Database]) -> None:
        self._databases, self._stopping = databases, threading.Event()
        self.committed: dict[Database, list[str]] = {database: [] for database in databases}
        self.looks = 0
        steps: list[Callable[[], None]] = [self._look, *(partial(self._write, database) for database in databases)]
        threads = ThreadPoolExecutor(len(steps))
        self._loops = [threads.submit(self._repeat, step) for step in steps]

    def _repeat(self, step: Callable[[], None]) -> None:
        while not self._stopping.wait(PAUSE):
            step()

    def _write(self, database: Database) -> None:
        row = uuid.uuid4().hex
        with contextlib.suppress(Failure):  # A standby refuses, and an interrupted write may or may not count.
            database.query(f"INSERT INTO written VALUES ('{row}')")
            self.committed[database].append(row)

    def _look(self) -> None:
        primaries = [database for database in self._databases if database.is_primary()]
        # The first is asked again, since the role may have moved between two questions.
        if len(primaries) > 1 and primaries[0].is_primary():
            raise Failure(f"two primaries: {primaries[0].name} and {primaries[1].name}")
        self.looks += 1

    def stop(self) -> None:
        self._stopping.set()

    def finish(self) -> set[str]:
        """The committed rows. Fails if there were two primaries."""
        self.stop()
        for loop in self._loops:
            loop.result()
        return {row for rows in self.committed.values() for row in rows}
