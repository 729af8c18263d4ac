"""A cluster of `coracle server`, with one server on each of its hosts."""

import re
import shlex
import signal
from collections.abc import Sequence
from pathlib import Path

from lab import Host
from lab.commands import Process, Word

from .cluster import Cluster, Directory, as_flags
from .machine import Machine
from .model import Model
from .shapes import Shape


class Servers(Cluster):
    def __init__(self, machine: Machine, shape: Shape, role: str, model: Model, hosts: Sequence[Host]) -> None:
        super().__init__(machine, shape, role, model)
        self.directories = [Directory(machine, host, self._new_path(host)) for host in hosts]
        # By host, the flags that its service would have, and its last process.
        self._flags: dict[Host, list[str]] = {}
        self._processes: dict[Host, Process] = {}

    def _new_path(self, host: Host) -> Path:
        return self.machine.home / self.machine.unique(host.name)

    def _runs(self, server: Directory) -> bool:
        return server.host in self._processes and self._processes[server.host].poll() is None

    def _new_flags(self, server: Directory) -> list[str]:
        return [f"--node-name={server.host.name}", *self.common_flags(), *as_flags(self.model.settings)]

    def launch(self, servers: Sequence[Directory], *further: str) -> None:
        """Starts them together, since none is ready without a quorum."""
        for server in servers:
            command = server.command("server", *self._flags[server.host], *further)
            self.machine.note(f"{server.host.name}$ {' '.join(map(str, command))} &")
            self._processes[server.host] = server.host.launch(*self.machine.wrapper, *command)
        for server in servers:
            self._processes[server.host].says("ready in")

    def join(self, server: Directory, *further: str) -> None:
        """Joins a host with a new data directory."""
        peer = next(other for other in self.directories if other is not server)
        server.path = self._new_path(server.host)
        self._flags[server.host] = self._new_flags(server)
        token = peer.path / "server-token"
        self.launch([server], f"--server=https://{peer.host.address}:6443", f"--token-file={token}", *further)

    def regrow(self) -> None:
        """Starts the first server as the only one, and joins the others."""
        self.launch([self.first])
        for server in self.directories[1:]:
            self.join(server)

    def addresses(self) -> list[str]:
        return [server.host.address for server in self.directories if self._runs(server)] or [self.first.host.address]

    def stores(self) -> list[Path]:
        return [server.path / "store" for server in self.directories]

    def create(self) -> None:
        self._flags[self.first.host] = self._new_flags(self.first)
        self.regrow()
        self.coracle("image", "import", self.machine.images)

    def start(self) -> None:
        self.launch([server for server in self.directories if not self._runs(server)])

    def restore(self, *arguments: Word) -> None:
        (printed,) = re.findall(r"start it with: coracle server(.*)", self.coracle("restore", *arguments))
        self._flags[self.first.host] = shlex.split(re.sub(r"--data-dir[= ]\S+", "", printed))
        self.regrow()

    def change_setting(self, name: str, value: str | None) -> None:
        for server in self.directories:
            kept = [flag for flag in self._flags[server.host] if not flag.startswith(f"--{name}=")]
            self._flags[server.host] = kept if value is None else [*kept, f"--{name}={value}"]
            server.end_process(signal.SIGTERM)
            self.launch([server])

    def move(self) -> None:
        host = self.first.host
        path = self._new_path(host)
        self.machine.run("mv", self.first.path, path)
        self._flags[host] = [flag.replace(f"{self.first.path}/", f"{path}/") for flag in self._flags[host]]
        self.first.path = path
