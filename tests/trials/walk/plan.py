"""The steps of a walk, as a pure function of its shape and seed."""

import random
from collections.abc import Callable, Sequence

from .shapes import Shape
from .steps import backups, keys, members, settings, stops, upgrades, volumes
from .world import World

Step = Callable[[World], None]


def name_of(step: Step) -> str:
    return step.__name__.replace("_", "-")


def deck(shape: Shape) -> list[Step]:
    """The steps of one round. Everyday commands are in it several times."""
    steps: list[Step] = [
        *[stops.restart, stops.crash, keys.renew, volumes.export] * 2,
        *[backups.back_up] * 4,
        *[backups.extend_line] * 8,
        stops.restart_other,
        stops.hurry,
        stops.crash_and_down,
        stops.terminate,
        stops.kill_down,
        volumes.move,
        volumes.lose_volume,
        volumes.supply_volume,
        volumes.undo_deletion,
        backups.back_up_stopped,
        backups.drop_lines,
        backups.drill,
        backups.drill_without_volumes,
        backups.restore,
        backups.kill_restore,
        settings.change_setting,
        keys.revoke,
        keys.rotate_authorities,
        keys.rotate_key,
        members.damage_log,
    ]
    if shape.has_servers:
        steps += [backups.back_up_stale_server, backups.back_up_on_schedule, keys.rotate_without_server]
        steps += [members.recover_server, members.remove_server, members.replace_server]
    else:
        steps += [backups.relocate, backups.undo_restore, backups.restore_snapshot, backups.restore_without_key]
        steps += [upgrades.roll_back, upgrades.roll_back_data]
        steps += [volumes.clone, settings.run_in_foreground, settings.run_in_memory]
    steps.append(members.salvage if shape.control_planes == 1 else keys.rotate_tokens)
    if shape.spare:
        steps += [stops.stop_node, members.add_and_remove_node]
    if shape.is_isolated:
        steps.append(stops.pause_node)
    if shape.is_isolated and shape.control_planes > 1:
        steps.append(members.recover_control_planes)
    return steps


def plan(steps: Sequence[Step], seed: str, count: int) -> list[Step]:
    """Rounds of all steps in a random order. A longer walk begins as a shorter one does."""
    dice = random.Random(seed)
    planned: list[Step] = []
    while len(planned) < count:
        planned += dice.sample(steps, len(steps))
    return planned[:count]
