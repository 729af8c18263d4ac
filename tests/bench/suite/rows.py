"""The rows by name, and a process for each, so that no row inherits the namespaces or the failure of another."""

import multiprocessing
import os
import tempfile
import time
from collections.abc import Callable
from multiprocessing.connection import Connection

from lab.api import ERRORS

from . import api_clients, backups, footprint, images, instruments, pods, services, soak, store, traffic
from .results import Outcome
from .setup import Setup, Unavailable

ROWS: dict[str, Callable[[Setup], Outcome]] = {
    "first-answer": footprint.first_answer,
    "idle": footprint.idle,
    "pod-overhead": footprint.pod_overhead,
    "images": images.images,
    "pods": pods.pods,
    "streams": traffic.streams,
    "ports": traffic.ports,
    "egress": traffic.egress,
    "backups": backups.backups,
    "server-loss": instruments.server_loss,
    "clients": api_clients.clients,
    "growth": api_clients.growth,
    "dns": services.dns,
    "store": store.store,
    "failover": instruments.failover,
    "envelope": instruments.envelope,
    "small-servers": soak.small_servers,
}


def _work(name: str, setup: Setup, pipe: Connection) -> None:
    began = time.monotonic()
    os.setsid()  # Ctrl-C comes once, from `stop`.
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

    def wait(self) -> Outcome:
        try:
            outcome: Outcome = self._pipe.recv()
        except EOFError:
            outcome = Outcome(failures=["its process has ended without a result"])
        self._process.join()
        return outcome

    def stop(self) -> None:
        """Waits until the row has cleaned up."""
        self._process.terminate()
        self._process.join()
