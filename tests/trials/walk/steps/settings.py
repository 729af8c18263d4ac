"""Steps that change the settings, or must leave them alone."""

import signal

from ..cluster import as_flags
from ..judge import VARIED
from ..world import World


def _vary(world: World) -> str:
    """Changes or removes one setting in the original's model, and returns its name."""
    settings = dict(world.original.model.settings)
    name = world.dice.choice(list(VARIED))
    former = settings.pop(name, None)
    if former is None or world.dice.random() < 0.7:
        values = [f"{number}{VARIED[name]}" for number in range(20, 100)]
        settings[name] = world.dice.choice([value for value in values if value != former])
    world.original.expect(settings=settings)
    return name


def change_setting(world: World) -> None:
    name = _vary(world)
    world.original.change_setting(name, world.original.model.settings.get(name))


def run_in_foreground(world: World) -> None:
    """The settings of a run in the foreground hold for the next start in the background."""
    original = world.original
    original.stop()
    _vary(world)
    command = original.first.command("up", *original.common_flags(), *as_flags(original.model.settings))
    process = world.machine.host.launch(*world.machine.wrapper, *command)
    process.says("ready in")
    original.first.end_process(signal.SIGINT)
    process.wait()
    original.coracle("up", "-d")


def run_in_memory(world: World) -> None:
    world.original.stop()
    variable = f"CORACLE_DATA_DIR={world.original.first.path}"
    world.machine.refuses("env", variable, world.machine.binary, "up", "--memory", saying="--memory")
    world.original.coracle("up", "-d")
