"""The rows by name, and a process for each, so that no row inherits the namespaces or the failure of another."""

import multiprocessing
import os
import tempfile
import time
from collections.abc import Callable
from multiprocessing.connection import Connection

from lab.api import ERRORS

from . import capped, footprint, instruments, one_client, services, soak
from .results import Outcome
from .setup import Setup, Unavailable

ROWS: dict[str, Callable[[Setup], Outcome]] = {
    # These are first because the next rows run during their long wait.
    "after-churn": lambda setup: footprint.after_churn(setup, setup.count(100)),
    "after-churn-one-node": lambda setup: footprint.after_churn(setup, 1),
    "first-answer": footprint.first_answer,
    "idle": footprint.idle,
    "pod-overhead": footprint.pod_overhead,
    "large-updates": footprint.large_updates,
    "start": instruments.start,
    "hollow-pods": instruments.hollow_pods,
    "many-pods": instruments.many_pods,
    "capped-store": capped.store,
    "capped-up": capped.up,
    "server-loss": instruments.server_loss,
    "api": instruments.api,
    "flood": instruments.flood,
    "rbac": instruments.rbac,
    "copy": services.copy,
    "dns": services.dns,
    "nftables": instruments.nftables,
    "egress": instruments.egress,
    "pod-network": instruments.pod_network,
    "store": lambda setup: instruments.store(setup, f"--plain --scale={setup.scale / 2}"),
    "store-tls": lambda setup: instruments.store(setup, f"--no-figures --scale={setup.scale / 2}"),
    "store-three": lambda setup: instruments.store(
        setup, f"--plain --members=3 --no-figures --scale={setup.scale / 5}"
    ),
    "one-client": one_client.one_client,
    "wal": instruments.wal,
    "failover": instruments.failover,
    "envelope": instruments.envelope,
    "small-servers": soak.small_servers,
}


def _work(name: str, setup: Setup, pipe: Connection) -> None:
    began = time.monotonic()
    os.setsid()  # Ctrl-C comes once, from `stop`.
    setup.resting = lambda: pipe.send(None)
    try:
        with tempfile.TemporaryDirectory(prefix=f"{name}-") as scratch:
            tempfile.tempdir = os.environ["TMPDIR"] = os.environ["HOME"] = scratch
            if os.geteuid() != 0:
                raise Unavailable("its namespaces need root")
            outcome = ROWS[name](setup)
    except Unavailable as reason:
        outcome = Outcome(missing=[str(reason)])
    except ERRORS as error:
        outcome = Outcome(failures=[str(error)])
    except KeyboardInterrupt:
        outcome = Outcome(failures=["it was interrupted"])
    outcome.seconds = round(time.monotonic() - began)
    pipe.send(outcome)


class Running:
    """A row in its process."""

    def __init__(self, name: str, setup: Setup) -> None:
        self._pipe, end = multiprocessing.Pipe(duplex=False)
        self._process = multiprocessing.get_context("fork").Process(target=_work, args=(name, setup, end))
        self._process.start()
        end.close()
        self.rests = False

    def wait(self) -> Outcome | None:
        """None if the row has begun to rest; the next call then waits for its end."""
        try:
            outcome: Outcome | None = self._pipe.recv()
        except EOFError:
            outcome = Outcome(failures=["its process has ended without a result"])
        self.rests = outcome is None
        if outcome:
            self._process.join()
        return outcome

    def stop(self) -> None:
        """Waits until the row has cleaned up."""
        self._process.terminate()
        self._process.join()
