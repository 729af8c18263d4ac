"""The three clusters of a walk, and their backups."""

import contextlib
import json
import random
import shutil
from dataclasses import dataclass, replace
from pathlib import Path

from lab import Host
from lab.api import ERRORS

from . import shop
from .check import await_nodes, check
from .cluster import Cluster
from .machine import Machine
from .model import Model
from .named import Named
from .servers import Servers
from .shapes import Shape

SETTINGS = {"runtime": "containers", "anonymous-auth": "false", "max-pods": "50"}


@dataclass(frozen=True)
class Backup:
    file: Path
    # Its rows are None if the backup has no volumes.
    model: Model


class World:
    """Most steps act on the original. The copy is restored from its backups, and the neighbour is unrelated."""

    # The original's latest backup in a file.
    backup: Backup

    def __init__(self, machine: Machine, shape: Shape) -> None:
        self.machine = machine
        self.shape = shape
        # The choices within the present step.
        self.dice = random.Random(0)
        self.repository = machine.home / "repository"
        # The lines that removed clusters have left in the repository.
        self.ended_lines: list[list[str]] = []
        self._hosts: dict[str, list[Host]] = {}
        if shape.has_servers:
            self._hosts["original"] = [Host(machine.lab, f"s{number}", 10 + number) for number in (1, 2, 3)]
            self._hosts["copy"] = [Host(machine.lab, "drill", 20)]
        self.original = self._new_cluster("original", Model(SETTINGS))
        self.copy = self._new_cluster("copy", Model(SETTINGS))
        self.neighbour = Named(machine, Shape(), "neighbour", Model(SETTINGS))

    def _new_cluster(self, role: str, model: Model) -> Cluster:
        if self.shape.has_servers:
            return Servers(self.machine, self.shape, role, model, self._hosts[role])
        return Named(self.machine, self.shape, role, model)

    @property
    def clusters(self) -> list[Cluster]:
        """The original comes last, so that its check sees what those of the others have written."""
        return [self.neighbour, self.copy, self.original]

    def populate(self) -> None:
        _found(self.original)
        _found(self.neighbour)
        self.copy = self._new_cluster("copy", self.back_up().model)
        self.copy.restore(self.backup.file)
        self.copy.first.leave_notes()
        self.check()

    def check(self) -> None:
        for cluster in self.clusters:
            check(cluster)
        await_nodes(self.original)

    def back_up(self, *flags: str) -> Backup:
        file = self.machine.home / f"{self.machine.unique('backup')}.tar.gz"
        self.original.coracle("backup", file, "--images", *flags)
        model = self.original.model
        self.backup = Backup(file, replace(model, rows=None) if "--no-volumes" in flags else model)
        return self.backup

    def succeed(self, cluster: Cluster, model: Model) -> Cluster:
        """Removes a cluster, and returns one for its role that has no directory yet."""
        cluster.remove()
        self.ended_lines.append(cluster.line)
        return self._new_cluster(cluster.role, model)

    def save_evidence(self) -> None:
        """Puts the logs of the clusters, and their objects as far as they answer, beside the log of the commands."""
        logs = self.machine.lab.logs
        for pattern in ("*/log", "*/data/*log", "*/data/nodes/*/*log"):
            for log in self.machine.clusters.glob(pattern):
                shutil.copy(log, logs / ".".join(log.relative_to(self.machine.clusters).parts))
        paths = ["/api/v1/nodes", "/api/v1/persistentvolumes", shop.PODS, shop.JOBS, f"{shop.NAMESPACE}/events"]
        for cluster in self.clusters:
            with contextlib.suppress(*ERRORS):
                objects = {Path(path).name: cluster.api().items(path) for path in paths}
                (logs / f"{cluster.role}.json").write_text(json.dumps(objects, indent=1))

    def close(self) -> None:
        for cluster in self.clusters:
            for directory in cluster.directories:
                directory.abandon()


def _found(cluster: Cluster) -> None:
    cluster.create()
    cluster.first.leave_notes()
    cluster.ask("the application", lambda api: shop.install(api, cluster.shape.node))
    # The database has to bind the claim, or the Job's pod might do so on another node.
    cluster.ask("the database", lambda api: api.execute(shop.DATABASE, "cat /tmp/id"))
    check(cluster)
