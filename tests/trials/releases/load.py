"""Writes to the API, rows in PostgreSQL and visits of an Ingress, which go on during all restarts."""

import base64
import itertools
import threading
from collections.abc import Sequence
from pathlib import Path

from undo.database import Shop

from lab import tls_of, until
from lab.api import ERRORS, Client

SECRETS = "/api/v1/namespaces/default/secrets"
# Seconds between two requests of a thread.
PAUSE = 0.1
REQUEST_TIMEOUT = 30


class Load:
    def __init__(self, shop: Shop, servers: Sequence[str]) -> None:
        self._shop = shop
        self._servers = servers
        self._tls = tls_of(shop.cluster.kubeconfig)
        self._stop = threading.Event()
        self._acknowledged: dict[str, list[str]] = {server: [] for server in servers}
        self._visits = 0
        self._failed_visits: list[str] = []

    def start(self) -> None:
        self._shop.call("kubectl", "create", "-f", Path(__file__).with_suffix(".yaml"))
        self._shop.call("kubectl", "rollout", "status", "daemonset/web")
        until("the first row", self._writer_log)
        # Enough requests to reach each pod from each server.
        until("the Ingress", lambda: [visit(server) for server in [*self._servers] * 10])
        for work in (self._write, self._visit):
            thread = threading.Thread(target=work)
            thread.start()
            self._shop.cluster.lab.callback(thread.join)
            self._shop.cluster.lab.callback(self._stop.set)

    def _write(self) -> None:
        clients = [Client(server, self._tls, REQUEST_TIMEOUT) for server in self._servers]
        for number, client in enumerate(itertools.cycle(clients)):
            if self._stop.wait(PAUSE):
                return
            name = f"write-{number}"
            try:
                client.create(SECRETS, name, stringData={"name": name})
            except ERRORS:
                continue  # A server that restarts takes no writes.
            self._acknowledged[client.connection.host].append(name)

    def _visit(self) -> None:
        for server in itertools.cycle(self._servers):
            if self._stop.wait(PAUSE):
                return
            try:
                visit(server)
                self._visits += 1
            except ERRORS as error:
                self._failed_visits.append(f"{server}: {error!r}")

    def _writer_log(self) -> list[str]:
        """The ids of the committed rows, and the errors of psql."""
        return self._shop.call("kubectl", "logs", "writer").splitlines()

    def _counts(self) -> tuple[int, ...]:
        return *map(len, self._acknowledged.values()), len(self._writer_log()), self._visits

    def check(self) -> str:
        """Fails if any part of the load has stalled, or has lost something. Returns a summary."""
        before = until("the writer's log", self._counts)
        until("more load", self._counts, lambda now: all(new > old for new, old in zip(now, before, strict=True)))
        written = set(itertools.chain(*self._acknowledged.values()))
        for server in self._servers:
            secrets = Client(server, self._tls).get(SECRETS)["items"]
            lost = written - {base64.b64decode(secret["data"]["name"]).decode() for secret in secrets}
            assert not lost, f"{server} lacks {sorted(lost)}"
        rows = self._writer_log()
        stored = until("the orders", lambda: self._shop.sql("select id from orders order by id"))
        assert rows == stored[: len(rows)], f"only in the writer's log: {set(rows) - set(stored)}"
        assert not self._failed_visits, self._failed_visits
        return f"{len(written)} writes and {len(rows)} rows are kept, and all {self._visits} visits were served"


def visit(server: str) -> str:
    return Client(server, None, REQUEST_TIMEOUT, port=80).send("GET", "/")
