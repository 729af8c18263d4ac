"""The steps in which a pod takes all that it can get. The node has to end it, and nothing else."""

import re

import checks
import database
from server import Server, eventually

from lab import Failure

POD = "greedy"
FILL_MEMORY = ["perl", "-e", "push @all, 'x' x (1 << 20) . $_ for 1 .. 1e6"]
# It keeps its children when a fork is refused, and tries again.
FORK = ["perl", "-e", "while (1) { $child = fork; sleep 1 unless defined $child; sleep if defined $child && !$child }"]
# It keeps its file when the disk is full.
FILL_DISK = ["sh", "-c", "while :; do cat /dev/zero >>/scratch/file; sleep 1; done"]
# The sum of the limits in applications.yaml.
APPLICATIONS_MEMORY = (160 + 32) << 20
UNITS = {"": 1, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30}


def memory(server: Server) -> None:
    """A pod without limits fills the memory."""
    _survive(server, FILL_MEMORY, {"OOMKilled", "Evicted"})


def reserved_memory(server: Server) -> None:
    """A Guaranteed pod fills all the memory that the node still offers."""
    allocatable = server.get("nodes")["items"][0]["status"]["allocatable"]["memory"]
    quantity = re.fullmatch(r"(\d+)([KMG]i|)", allocatable)
    if not quantity:
        raise Failure(f"the node offers {allocatable} of memory, which has an unknown unit")
    rest = int(quantity[1]) * UNITS[quantity[2]] - APPLICATIONS_MEMORY
    _survive(server, FILL_MEMORY, {"OOMKilled", "Evicted"}, resources={"limits": {"cpu": "250m", "memory": str(rest)}})


def forks(server: Server) -> None:
    """A pod forks without end. Either memory or process ids run out first."""
    _survive(server, FORK, {"OOMKilled", "Evicted"})


def disk(server: Server) -> None:
    """A pod fills the disk of the store and the database."""
    with database.writing(server, pause=1):
        message = _survive(server, FILL_DISK, {"Evicted"})
    if "ephemeral-storage" not in message:
        raise Failure(f"the pod was not evicted for the disk: {message}")
    database.has_all_rows(server)
    database.is_whole(server)


def _survive(server: Server, command: list[str], reasons: set[str], **container: object) -> str:
    """Runs the pod until it ends for one of the reasons, and returns the message of its status."""

    def status() -> dict[str, str]:
        found = server.get("pod", POD)["status"]
        ends = [each["state"].get("terminated", {}) for each in found.get("containerStatuses", [])]
        reason = found.get("reason") or "".join(end.get("reason", "") for end in ends)
        return {"phase": found["phase"], "reason": reason, "message": found.get("message", "")}

    def taints() -> list[object]:
        return list(server.get("nodes")["items"][0]["spec"].get("taints", []))

    with checks.service_goes_on(server), checks.applications_go_on(server):
        server.start_pod(POD, command, **container)
        try:
            end = eventually("the end of the pod", status, lambda now: now["phase"] in ("Failed", "Succeeded"))
            print(f"  {end['reason']} {end['message']}")
            # A pod that the node rejects has the reason Evicted too.
            if end["reason"] not in reasons or "rejected" in end["message"]:
                raise Failure(f"the pod has ended with {end}, and not as {' or '.join(sorted(reasons))}")
            # The node recovers by itself, while the pod's object is still there.
            eventually("a node without taints", taints, lambda found: not found)
        finally:
            server.delete_pod(POD)
    return end["message"]
