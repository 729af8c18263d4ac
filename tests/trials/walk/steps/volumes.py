"""Steps that move, copy and take away the database's volume."""

import shutil

from lab import Failure, run, until

from .. import shop
from ..check import await_mount_failure, check
from ..model import Fate
from ..world import World


def move(world: World) -> None:
    cluster = world.dice.choice([world.original, world.original, world.copy])
    cluster.stop()
    cluster.move()
    cluster.start()


def clone(world: World) -> None:
    """The new copy comes from `cp`, and starts before or after its original. Only root reads all files of pods."""
    world.copy = world.succeed(world.copy, world.original.model)
    world.original.stop()
    run("cp", "--archive", world.original.first.path.parent, world.copy.first.path.parent)
    for cluster in world.dice.sample([world.original, world.copy], 2):
        cluster.start()


def lose_volume(world: World) -> None:
    original = world.original
    backup = world.back_up()
    original.stop()
    (volume,) = original.first.path.glob("volumes/pvc-*")
    shutil.rmtree(volume)
    original.expect(rows=None, fate=Fate.UNKNOWN)
    original.start()
    await_mount_failure(original)
    check(original)
    original.coracle("restore", backup.file, "--volumes")
    original.expect(rows=backup.model.rows)


def supply_volume(world: World) -> None:
    """The copy gets the original's volume if it lacks its own, which otherwise stays as it is."""
    backup = world.back_up()
    world.copy.coracle("restore", backup.file, "--volumes")
    if world.copy.model.rows is None:
        world.copy.expect(rows=backup.model.rows)


def undo_deletion(world: World) -> None:
    """The volume goes to the bin and comes back, in the original or in a copy whose volume has the same name."""
    cluster = world.dice.choice([one for one in (world.original, world.copy) if one.model.rows is not None])
    # A Job that is created again runs again.
    cluster.ask("the end of the Jobs", shop.end_tasks)
    cluster.expect_stop(Fate.SAVED)
    cluster.ask("the deletion", lambda api: api.discard(shop.NAMESPACE))
    until("the release of the volume", lambda: not cluster.api().items("/api/v1/persistentvolumes"))
    if world.dice.random() < 0.5:
        cluster.stop()
        cluster.move()
        cluster.start()
    cluster.coracle("undo", "namespace/shop", "--yes")


def export(world: World) -> None:
    target = world.machine.home / world.machine.unique("export")
    world.original.coracle("export", target)
    if not any(target.rglob("ca.key")):
        raise Failure("the export lacks the cluster's keys")
    shutil.rmtree(target)
