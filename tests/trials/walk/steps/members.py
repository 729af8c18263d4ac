"""Steps that damage stores, and that change the nodes and servers."""

import shutil
from pathlib import Path

from lab import Failure

from ..cluster import Cluster
from ..model import Fate
from ..servers import Servers
from ..world import World
from .backups import back_up_to_line

DEFAULT = "/api/v1/namespaces/default"
# Each attempt fails only if the store has dropped the entry within a moment, as it does after a key rotation.
MAX_DAMAGE_ATTEMPTS = 3


def _log_entry(cluster: Cluster) -> bytes:
    """Makes a log entry that all members have and that is not their last. Returns a text in it."""
    text = f"{cluster.machine.unique('entry')}-to-damage"
    cluster.ask("a write", lambda api: api.send("PATCH", DEFAULT, {"metadata": {"annotations": {"entry": text}}}))
    for _ in cluster.addresses():
        cluster.ask("a write", lambda api: api.send("PATCH", DEFAULT, {"metadata": {"annotations": {"entry": None}}}))
    return text.encode()


def _flip_bit(store: Path, text: bytes) -> bool:
    for segment in sorted(store.glob("wal/*")):
        if (offset := segment.read_bytes().find(text)) >= 0:
            with segment.open("r+b") as file:
                file.seek(offset)
                file.write(bytes([text[0] ^ 1]))
            return True
    return False


def _stop_and_damage(cluster: Cluster, store: Path) -> None:
    for _ in range(MAX_DAMAGE_ATTEMPTS):
        text = _log_entry(cluster)
        cluster.stop()
        if _flip_bit(store, text):
            cluster.machine.note(f"a bit has changed in {store}")
            return
        cluster.start()
    raise Failure(f"the log of {store} lacks an acknowledged write")


def damage_log(world: World) -> None:
    """An only member starts from its state, and one of three is rebuilt."""
    _stop_and_damage(world.original, world.dice.choice(world.original.stores()))
    world.original.start()


def salvage(world: World) -> None:
    """Without sled, the writes from the damaged entry on are lost. All of the model's came before it."""
    (store,) = world.original.stores()
    _stop_and_damage(world.original, store)
    shutil.rmtree(store / "sled")
    world.original.coracle("salvage", "--force")
    world.original.start()


def add_and_remove_node(world: World) -> None:
    world.original.coracle("node", "add")
    world.original.coracle("node", "rm", world.shape.spare)


def recover_control_planes(world: World) -> None:
    original = world.original
    original.first.refuses("server", "rm", "coracle-control-plane3", saying="control planes")
    original.stop()
    original.first.refuses("server", "recover", saying="quorum")
    for store in world.dice.sample(original.stores(), 2):
        world.machine.note(f"{store} is lost")
        shutil.rmtree(store)
    original.coracle("server", "recover")
    original.start()


def _servers(world: World) -> Servers:
    assert isinstance(world.original, Servers), "the plan has this step only for servers"
    return world.original


def recover_server(world: World) -> None:
    servers = _servers(world)
    servers.stop()
    servers.coracle("server", "recover")
    servers.regrow()


def remove_server(world: World) -> None:
    servers = _servers(world)
    server = world.dice.choice(servers.directories[1:])
    if world.dice.random() < 0.5:
        server.coracle("server", "leave")
    else:
        servers.coracle("server", "rm", server.host.name)
    server.coracle("down")
    servers.join(server)


def replace_server(world: World) -> None:
    """The database's server joins with a new directory, and its volume follows as the manual says.

    The new directory goes on with the line of backups, which knows it by the store that it has joined.
    """
    servers = _servers(world)
    back_up_to_line(world, servers)
    (volume,) = servers.first.path.glob("volumes/pvc-*")
    servers.expect_stop(Fate.SAVED)
    servers.coracle("down")
    servers.join(servers.first, f"--replace={servers.first.host.name}")
    servers.first.leave_notes()
    servers.coracle("image", "import", world.machine.images)
    world.machine.run("mv", volume, f"{servers.first.path}/volumes/")
    back_up_to_line(world, servers)
