"""An upgrade, and the ways back from it."""

from ..check import check
from ..model import Fate
from ..world import World
from .keys import rotate_key


def _run_newer(world: World, *arguments: str) -> None:
    _, *words = world.original.first.command("upgrade", *arguments, "--yes")
    world.original.expect_stop(Fate.SAVED)
    world.machine.run("./newer", *words)


def _upgrade(world: World) -> None:
    """The newer binary has one more byte at its end."""
    world.machine.run("cp", "--remove-destination", world.machine.binary, "newer")
    world.machine.run("truncate", "--size=+1", "newer")
    _run_newer(world, "apply")
    check(world.original)


def roll_back(world: World) -> None:
    """The binary can go back even if the store's snapshot no longer opens."""
    _upgrade(world)
    if world.dice.random() < 0.5:
        rotate_key(world)
        check(world.original)
        world.original.first.refuses("upgrade", "rollback", "--data", "--yes", saying="key")
        check(world.original)
    _run_newer(world, "rollback")


def roll_back_data(world: World) -> None:
    original = world.original
    before = original.model.secrets
    _upgrade(world)
    after = original.model.secrets
    _run_newer(world, "rollback", "--data")
    original.expect(secrets=before)
    if world.dice.random() < 0.5:
        check(original)
        _run_newer(world, "rollback", "--undo")
        original.expect(secrets=after)
