"""Steps that stop pods, nodes and processes."""

import signal

from lab.commands import Word

from ..cluster import Directory
from ..model import Fate
from ..world import World


def restart(world: World) -> None:
    world.original.restart()


def restart_other(world: World) -> None:
    world.dice.choice([world.copy, world.neighbour]).restart()


def hurry(world: World) -> None:
    world.original.expect_stop(Fate.UNKNOWN)
    for directory in world.original.directories:
        directory.coracle("down", "--now")
    world.original.start()


def _kill(world: World, directories: list[Directory]) -> None:
    """Pods outlive the process, except on isolated nodes."""
    if world.shape.is_isolated:
        world.original.expect_stop(Fate.UNKNOWN)
    for directory in directories:
        directory.end_process(signal.SIGKILL)


def crash(world: World) -> None:
    directories = world.original.directories
    _kill(world, world.dice.sample(directories, world.dice.randint(1, len(directories))))
    world.original.start()


def crash_and_down(world: World) -> None:
    _kill(world, [world.original.first])
    world.original.restart()


def terminate(world: World) -> None:
    """The end of `up` stops its pods, and that of a server does not."""
    if not world.shape.has_servers:
        world.original.expect_stop(Fate.SAVED)
    world.dice.choice(world.original.directories).end_process(signal.SIGTERM)
    world.original.start()


def kill_midway(world: World, *arguments: Word) -> None:
    """Runs a command for the original, and kills it at a random moment unless it has ended."""
    first = world.original.first
    timeout = ["timeout", "--foreground", "--signal=KILL", f"{world.dice.uniform(0.05, 1.5):.2f}"]
    world.machine.attempt(*timeout, *first.command(*arguments), host=first.host)


def kill_down(world: World) -> None:
    kill_midway(world, "down")
    world.original.restart()


def stop_node(world: World) -> None:
    world.original.expect_stop(Fate.SAVED)
    world.original.coracle("node", "stop", world.shape.node)
    if world.dice.random() < 0.3:
        world.original.restart()
    world.original.coracle("node", "start", world.shape.node)


def pause_node(world: World) -> None:
    world.original.coracle("node", "pause", world.shape.node)
    world.back_up()
    world.original.coracle("node", "resume", world.shape.node)
