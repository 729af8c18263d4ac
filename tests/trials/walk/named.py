"""A named cluster of `coracle up -d`."""

from pathlib import Path

from lab.commands import Word

from .cluster import Cluster, Directory, as_flags
from .machine import Machine
from .model import Fate, Model
from .shapes import Shape


class Named(Cluster):
    def __init__(self, machine: Machine, shape: Shape, role: str, model: Model) -> None:
        super().__init__(machine, shape, role, model)
        self.directories = [Directory(machine, machine.host, self._new_path())]

    def _new_path(self) -> Path:
        return self.machine.clusters / self.machine.unique(self.role) / "data"

    @property
    def name(self) -> str:
        return self.first.path.parent.name

    def addresses(self) -> list[str]:
        """The machine's port leads to each control plane in turn."""
        return ["127.0.0.1"] * (2 * self.shape.control_planes - 1)

    def stores(self) -> list[Path]:
        return [self.first.path / "store", *sorted(self.first.path.glob("nodes/*/data/store"))]

    def create(self) -> None:
        self.coracle("up", "-d", *self.common_flags(), *as_flags(self.model.settings))
        self.coracle("image", "import", self.machine.images)

    def start(self) -> None:
        self.coracle("start")

    def restore(self, *arguments: Word) -> None:
        self.coracle("restore", *arguments)
        self.start()

    def change_setting(self, name: str, value: str | None) -> None:
        self.expect_stop(Fate.SAVED)
        change = ["--unset", name] if value is None else ["--", f"--{name}={value}"]
        self.machine.coracle("cluster", "set", self.name, *change)

    def move(self) -> None:
        path = self._new_path()
        self.machine.run("mv", self.first.path.parent, path.parent)
        self.first.path = path
