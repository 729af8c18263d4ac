"""A host that runs the program under test."""

import signal
from collections.abc import Sequence
from pathlib import Path

from .commands import Process, Word
from .hosts import Host, Lab

# By command: the message that ends its start.
READY = {"up": "ready in", "server": "ready in", "agent": "is registered", "witness": "witness listens"}


class Node(Host):
    """One process of Coracle, which can be restarted. Its pods are removed when the lab ends."""

    process: Process
    # The command that wraps the program, such as `env`, and its working directory.
    wrapper: Sequence[Word] = ()
    directory: Path | None = None

    def __init__(self, lab: Lab, name: str, number: int, binary: Path, *, local: bool = False) -> None:
        super().__init__(lab, name, number, local=local)
        self.binary, self.data, self.url = binary, lab.work / name, f"https://{self.address}:6443"
        self._arguments: tuple[str, ...] = ()

    def coracle(self, *arguments: Word) -> str:
        """The output of a command on this node's data directory."""
        return self.run(self.binary, *arguments, f"--data-dir={self.data}")

    def ctl(self, *arguments: str) -> str:
        return self.run(self.binary, "ctl", f"--cluster-dir={self.data}", *arguments)

    def import_images(self, archive: Path) -> None:
        self.data.mkdir(mode=0o700, exist_ok=True)
        self.coracle("image", "import", archive)

    def spawn(self, *arguments: str) -> None:
        """Starts the process without waiting. Without arguments, it gets those of the last start."""
        if not self._arguments:  # Only now, so that pods are removed before an external runtime stops.
            self.lab.callback(self.clean)
        self._arguments = arguments or self._arguments
        data = f"--{'root' if self._arguments[0] == 'kubelet' else 'data'}-dir={self.data}"
        self.process = self.launch(*self.wrapper, self.binary, *self._arguments, data, cwd=self.directory)

    def start(self, *arguments: str) -> None:
        """Like `spawn`, and waits until the process is ready."""
        self.spawn(*arguments)
        self.process.says(READY[self._arguments[0]])

    def stop(self, how: int = signal.SIGKILL) -> int | None:
        """The exit status, or None if the process never started."""
        return self.process.stop(how) if self.name in self.lab.processes else None

    def clean(self) -> None:
        """Kills the process, and removes its pods."""
        self.stop()
        self.remove_pods(self.binary, self.data)
