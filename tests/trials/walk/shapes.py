"""The shapes of cluster that a walk can have."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Shape:
    flags: tuple[str, ...] = ()
    # The node of the database, if there is a choice.
    node: str = ""
    # The name that `coracle node add` gives to the next node, if the shape has workers.
    spare: str = ""
    control_planes: int = 1
    is_rootless: bool = False
    # True for `coracle server` on several hosts, and false for `coracle up`.
    has_servers: bool = False

    @property
    def is_isolated(self) -> bool:
        return "--isolated" in self.flags


NODES = ("--nodes=2",)
ISOLATED = ("--isolated", *NODES)
PLANES = ("--isolated", "--nodes=4", "--control-planes=3")
# The slowest come first, so that walks side by side end at about the same time.
SHAPES = {
    "planes": Shape(PLANES, "coracle-worker", "coracle-worker2", control_planes=3),
    "servers": Shape(node="s1", control_planes=3, has_servers=True),
    "isolated": Shape(ISOLATED, "coracle-worker", "coracle-worker2"),
    "rootless-isolated": Shape(ISOLATED, "coracle-worker", "coracle-worker2", is_rootless=True),
    "nodes": Shape(NODES, "node-2", "node-3"),
    "rootless": Shape(NODES, "node-2", "node-3", is_rootless=True),
    "single": Shape(),
}
