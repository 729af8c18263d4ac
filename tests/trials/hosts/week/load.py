"""Steady lookups and requests from a pod and from another host, none of which may fail."""

import contextlib
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from server import PAGE, Server, eventually

from lab import Failure

POD = "visitor"
# Rounds of the pod before and after the disturbance.
ROUNDS = 5
# Seconds between two requests through the Ingress.
PAUSE = 0.3


@contextlib.contextmanager
def steady(server: Server) -> Iterator[None]:
    """Runs the block under load, and fails if a single lookup or request did."""
    stop = threading.Event()
    server.start_pod(POD, ["visit"])
    try:
        _await_rounds(server)
        with ThreadPoolExecutor() as threads:
            outside = threads.submit(_request_until, server, stop)
            try:
                yield
                inside = _await_rounds(server)
            finally:
                stop.set()
    finally:
        server.delete_pod(POD)
    failures = {
        "in a pod": [line for line in inside if line != "round"],
        "through the Ingress": [result for result in outside.result() if result != PAGE],
    }
    if summary := [f"{len(lines)} failed {where}, first: {lines[0]}" for where, lines in failures.items() if lines]:
        raise Failure("\n".join(summary))
    print(f"  no failure in {len(inside)} rounds of the pod and {len(outside.result())} requests through the Ingress")


def _await_rounds(server: Server) -> list[str]:
    """The pod's whole log, once it has some more rounds than now."""

    def log() -> list[str]:
        return server.kubectl("logs", POD).splitlines()

    def phase() -> str:
        return str(server.get("pod", POD)["status"]["phase"])

    wanted = eventually(f"the log of {POD}", log).count("round") + ROUNDS
    eventually(f"{wanted} rounds of {POD}", lambda: log().count("round") >= wanted or phase() != "Running")
    if (now := eventually(f"the phase of {POD}", phase)) != "Running":
        raise Failure(f"the pod {POD} is {now}")
    return eventually(f"the log of {POD}", log)


def _request_until(server: Server, stop: threading.Event) -> list[str]:
    results = []
    while not stop.wait(PAUSE):
        try:
            results.append(server.page())
        except Failure as failure:
            results.append(f"failed at {time.strftime('%T', time.gmtime())}: {failure}")
    return results
