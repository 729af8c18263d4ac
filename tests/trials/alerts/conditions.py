"""The troubles that etcd's alerts are about. Each is really produced, and none touches a metric."""

import base64
import contextlib
import itertools
import socket
import struct
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from prometheus import Alert

from lab import Lab, run
from lab.api import ERRORS, Refusal
from lab.store import Member, leader_among

FAULTFS = Path(__file__).resolve().parents[3] / "store/robustness/src/chaos/disk/faultfs.c"
# Of the seven numbers of that file's `struct control`, the third delays syncs and the last holds a snapshot.
CONTROL = struct.Struct("8xi12xi")
MIB = 1 << 20


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def put(member: Member, key: str, size: int = 1) -> int:
    """Returns the revision."""
    return int(member.call("kv/put", {"key": encoded(key), "value": encoded("x" * size)})["header"]["revision"])


class Cluster:
    """Members whose disks can be slowed, and the clients that use them until the lab ends."""

    def __init__(self, lab: Lab, members: list[Member]) -> None:
        self.members = members
        self._ended = threading.Event()
        lab.callback(self._ended.set)
        self._control = lab.work / "control"
        self._control.write_bytes(CONTROL.pack(0, 0))
        library = lab.work / "faultfs.so"
        run("cc", "-O2", "-shared", "-fPIC", "-o", library, FAULTFS, "-ldl", "-lpthread")
        for member in members:
            volume = lab.work / f"{member.name}-disk"
            journal = lab.work / f"{member.name}-journal"
            run("mount", "-t", "tmpfs", "-o", "X-mount.mkdir", "disk", volume)
            for directory in (volume / "saved", journal / "pages"):
                directory.mkdir(parents=True)
            member.data = volume / "data"
            member.environment = {
                "LD_PRELOAD": library,
                "CHAOS_VOLUME": volume,
                "CHAOS_JOURNAL": journal,
                "CHAOS_CONTROL": self._control,
            }

    def delay_syncs(self, milliseconds: int) -> None:
        self._command(CONTROL.pack(milliseconds, 0))

    def hold_next_snapshot(self) -> None:
        self._command(CONTROL.pack(0, 1))

    def _command(self, numbers: bytes) -> None:
        with self._control.open("r+b") as file:  # The members have it mapped, so it must not shrink.
            file.write(numbers)

    def repeat(self, step: Callable[[], object], pause: float) -> None:
        """Takes the step again and again in the background, whether it succeeds or not."""

        def loop() -> None:
            while not self._ended.wait(pause):
                with contextlib.suppress(*ERRORS):
                    step()

        threading.Thread(target=loop, daemon=True).start()

    def follower(self) -> Member:
        leader = leader_among(self.members)
        return next(member for member in self.members if member is not leader)


def lose_member(cluster: Cluster) -> None:
    cluster.follower().process.kill()


def isolate_member(cluster: Cluster) -> None:
    """Prometheus still reaches it, so only the members' own metrics tell."""
    cluster.follower().isolate()


def lose_quorum(cluster: Cluster) -> None:
    survivor = leader_among(cluster.members)
    for member in cluster.members:
        if member is not survivor:
            member.process.kill()
    # Each write takes seconds to fail, and the alert needs more than five failures a second.
    for _ in range(100):
        cluster.repeat(lambda: put(survivor, "refused"), pause=1)


def move_leadership(cluster: Cluster) -> None:
    def transfer() -> None:
        status = cluster.follower().call("maintenance/status")
        leader_among(cluster.members).call("maintenance/transfer-leadership", {"targetID": status["header"]["member_id"]})

    cluster.repeat(transfer, pause=2)


def slow_disks(cluster: Cluster) -> None:
    """The state is committed to sled only after 256 KiB of changes, so there are large writes too."""
    cluster.delay_syncs(1200)
    cluster.repeat(lambda: put(cluster.members[0], "large", MIB // 8), pause=1)


def congest_link(cluster: Cluster) -> None:
    """Bursts of other traffic keep packets to one member waiting for up to half a second."""
    member = cluster.follower()
    member.lab.switch.run(f"tc qdisc add dev {member.name} root tbf rate 1mbit burst 4k limit 1m")

    def burst() -> None:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            for _ in range(60):
                sender.sendto(bytes(1000), (member.address, 9))

    cluster.repeat(burst, pause=2)


def fill_quota(cluster: Cluster) -> None:
    for number in itertools.count():
        try:
            put(cluster.members[0], f"filling/{number}", MIB // 8)
        except Refusal as refusal:
            if "space exceeded" not in str(refusal):
                raise
            return


def delete_most(cluster: Cluster) -> None:
    """A member gives the space back by itself with a new snapshot, so the disk has to hold that up."""
    member = cluster.members[0]
    # The alert ignores a database with less than 100 MiB in use.
    for number in range(240):
        put(member, f"{'kept' if number < 105 else 'deleted'}/{number}", MIB)
    member.call("maintenance/defragment")
    cluster.hold_next_snapshot()
    member.call("kv/deleterange", {"key": encoded("deleted/"), "range_end": encoded("deleted0")})
    member.call("kv/compaction", {"revision": put(member, "last")})


@dataclass(frozen=True)
class Condition:
    produce: Callable[[Cluster], None]
    alerts: Sequence[Alert]
    flags: Sequence[str] = ()
    size: int = 3
    # The rules expect a scrape every 30 seconds, and get one every second.
    speedup: int = 30


def warning(name: str) -> Alert:
    return Alert(name, "warning")


def critical(name: str) -> Alert:
    return Alert(name, "critical")


CONDITIONS = {
    "lost-member": Condition(lose_member, [warning("etcdMembersDown")]),
    "isolated-member": Condition(isolate_member, [critical("etcdNoLeader")]),
    "lost-quorum": Condition(
        lose_quorum,
        [
            critical("etcdInsufficientMembers"),
            critical("etcdNoLeader"),
            warning("etcdHighNumberOfFailedGRPCRequests"),
            critical("etcdHighNumberOfFailedGRPCRequests"),
            warning("etcdHighNumberOfFailedProposals"),
        ],
    ),
    "leader-changes": Condition(move_leadership, [warning("etcdHighNumberOfLeaderChanges")]),
    "slow-disks": Condition(
        slow_disks,
        [
            warning("etcdHighFsyncDurations"),
            critical("etcdHighFsyncDurations"),
            warning("etcdHighCommitDurations"),
            critical("etcdGRPCRequestsSlow"),
        ],
        # As in etcd, the durations of requests are measured only on demand.
        flags=["--metrics=extensive"],
        # After a slow commit, a member rests for 30 seconds. The rule's range must span that.
        speedup=5,
    ),
    "congested-link": Condition(congest_link, [warning("etcdMemberCommunicationSlow")]),
    "full-quota": Condition(
        fill_quota,
        [critical("etcdDatabaseQuotaLowSpace"), warning("etcdExcessiveDatabaseGrowth")],
        flags=[f"--quota-backend-bytes={32 * MIB}"],
    ),
    "fragmentation": Condition(delete_most, [warning("etcdDatabaseHighFragmentationRatio")], size=1),
}
