"""Steps that save a cluster's state, and that replace it."""

import json
import signal
from dataclasses import replace
from pathlib import Path

from lab import until

from ..check import await_mount_failure, check, condemn
from ..cluster import Cluster
from ..judge import judge_repository
from ..model import Fate
from ..servers import Servers
from ..world import Backup, World
from .keys import rotate_key
from .stops import kill_midway

KEEP = 2


def back_up(world: World) -> None:
    backup = world.back_up(*world.dice.choice([("--no-volumes",), ()]))
    world.machine.coracle("backup", "verify", backup.file)


def back_up_stopped(world: World) -> None:
    world.original.stop()
    if world.shape.is_isolated and world.shape.control_planes > 1:
        world.original.first.refuses("backup", "refused.tar.gz", saying="control planes")
    else:
        world.back_up()
    world.original.start()


def _listed(world: World, repository: Path) -> dict[str, int]:
    listing = json.loads(world.machine.coracle("backup", "ls", f"--repository={repository}", "--output=json"))
    return {backup["name"]: backup["line"] for backup in listing}


def extend_line(world: World) -> None:
    """The original and its copies share one repository."""
    back_up_to_line(world, world.dice.choice([world.original, world.copy]))


def back_up_to_line(world: World, cluster: Cluster) -> None:
    # A copy may lack its volumes.
    cluster.coracle("backup", f"--repository={world.repository}", f"--keep={KEEP}", "--no-volumes")
    listed = _listed(world, world.repository)
    cluster.line = [*cluster.line, max(listed)][-KEEP:]
    condemn("after a backup", judge_repository([world.original.line, world.copy.line, *world.ended_lines], listed))


def drop_lines(world: World) -> None:
    """The lines of removed clusters go, and the others stay readable."""
    extend_line(world)
    repository = f"--repository={world.repository}"
    listed = _listed(world, world.repository)
    for line in filter(None, world.ended_lines):
        world.machine.coracle("backup", "prune", repository, f"--drop-line={listed[line[0]]}")
    world.ended_lines.clear()
    listed = _listed(world, world.repository)
    condemn("after a prune", judge_repository([world.original.line, world.copy.line], listed))
    world.machine.coracle("backup", "verify", repository, min(listed))


def back_up_stale_server(world: World) -> None:
    server = world.dice.choice(world.original.directories[1:])
    server.end_process(signal.SIGTERM)
    check(world.original)
    server.refuses("backup", f"--repository={world.repository}", "--keep=1", saying="is stopped")
    world.original.start()


def back_up_on_schedule(world: World) -> None:
    """A scheduled backup with volumes becomes the new copy, which inherits the schedule."""
    original = world.original
    assert isinstance(original, Servers), "only servers have a schedule"
    place = world.machine.home / world.machine.unique("scheduled")
    repository = place / original.first.host.name
    original.first.end_process(signal.SIGTERM)
    original.launch([original.first], "--backup-schedule=* * * * *", f"--backup-repository={place}")
    until("a scheduled backup", lambda: any(repository.glob("backups/[0-9]*")) and _listed(world, repository))
    original.first.end_process(signal.SIGTERM)
    original.start()
    world.copy = world.succeed(world.copy, original.model)
    world.copy.restore(f"--repository={repository}")
    world.copy.coracle("image", "import", world.machine.images)
    world.copy.first.leave_notes()


def drill(world: World) -> None:
    """The new copy comes from the latest backup, however old that is."""
    world.copy = world.succeed(world.copy, world.backup.model)
    world.copy.restore(world.backup.file)
    world.copy.first.leave_notes()


def drill_without_volumes(world: World) -> None:
    world.back_up("--no-volumes")
    drill(world)
    await_mount_failure(world.copy)


def relocate(world: World) -> None:
    backup = world.back_up()
    world.original = world.succeed(world.original, backup.model)
    world.original.restore(backup.file)
    world.original.first.leave_notes()


def _restore_in_place(world: World, backup: Backup) -> None:
    original = world.original
    if backup.model.rows is None:
        original.expect(secrets=backup.model.secrets, settings=backup.model.settings)
    else:
        original.model = replace(backup.model, fate=Fate.UNKNOWN)
    original.restore(backup.file, "--force")


def restore(world: World) -> None:
    world.original.stop()
    _restore_in_place(world, world.backup)


def kill_restore(world: World) -> None:
    world.original.stop()
    kill_midway(world, "restore", world.backup.file, "--force")
    _restore_in_place(world, world.backup)


def undo_restore(world: World) -> None:
    original = world.original
    before = original.model
    restore(world)
    check(original)
    original.stop()
    original.restore("--undo")
    if world.backup.model.rows is None:
        original.expect(secrets=before.secrets, settings=before.settings)
    else:
        original.model = replace(before, fate=Fate.SAVED)


def restore_snapshot(world: World) -> None:
    original = world.original
    secrets = original.model.secrets
    original.coracle("cluster", "backup")
    check(original)
    original.coracle("cluster", "restore")
    original.expect(secrets=secrets, fate=Fate.SAVED)


def restore_without_key(world: World) -> None:
    """A snapshot whose key has been retired replaces nothing, and stops nothing."""
    world.original.coracle("cluster", "backup")
    rotate_key(world)
    check(world.original)
    world.original.first.refuses("cluster", "restore", saying="key")
