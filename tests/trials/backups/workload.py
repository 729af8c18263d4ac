"""A database in a pod, on a claim of its own."""

import json
import re
from dataclasses import dataclass
from pathlib import Path

from lab import Failure, until
from lab.cluster import Cluster
from lab.node import Node

from .databases import Database

IMAGE = "localhost/databases:1"
# Seconds in which the largest database is filled.
LOAD_TIMEOUT = 600


@dataclass(frozen=True, eq=False)
class Workload:
    cluster: Cluster
    node: Node
    database: Database

    @property
    def name(self) -> str:
        """That of the pod and of the claim."""
        return f"{self.node.name}-{self.database.name}"

    def create(self) -> None:
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "5Gi"}}}
        mounts = [{"name": "data", "mountPath": "/data"}]
        pod = {
            "nodeSelector": {"kubernetes.io/hostname": self.node.name},
            # A writer that ends fails the trial.
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 1,
            "containers": [{"name": "writer", "image": IMAGE, "command": self.database.writer, "volumeMounts": mounts}],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": self.name}}],
        }
        for kind, spec in [("PersistentVolumeClaim", claim), ("Pod", pod)]:
            manifest = {"apiVersion": "v1", "kind": kind, "metadata": {"name": self.name}, "spec": spec}
            self.cluster.kubectl("create --filename=-", stdin=json.dumps(manifest))

    def wait_for_load(self) -> None:
        def is_loaded_or_ended() -> bool:
            return "loaded" in self._log() or self._has_ended()

        until(f"the load of {self.name}", is_loaded_or_ended, running=[self.node.process], pause=1, timeout=LOAD_TIMEOUT)
        self.require_running()

    def require_running(self) -> None:
        if self._has_ended():
            raise Failure(f"{self.name} has ended:\n{self._log()[-1000:]}")

    def volume(self) -> Path:
        """The directory of its claim. All hosts of a lab see the same files."""
        name = self.cluster.get(f"persistentvolumeclaim {self.name}")["spec"]["volumeName"]
        spec = self.cluster.get(f"persistentvolume {name}")["spec"]
        return Path((spec.get("local") or spec["hostPath"])["path"])

    def pauses(self) -> list[int]:
        """In milliseconds, from the node's log."""
        pattern = rf'a pod was paused for a backup pod="default/{self.name}" milliseconds=(\d+)'
        return [int(found) for found in re.findall(pattern, self.node.process.output())]

    def _log(self) -> str:
        return self.cluster.kubectl(f"logs {self.name}")

    def _has_ended(self) -> bool:
        return self.cluster.get(f"pod {self.name}")["status"]["phase"] in ("Succeeded", "Failed")
