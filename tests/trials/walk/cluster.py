"""What all shapes of cluster have in common: a model, a data directory, commands and an API."""

import contextlib
import itertools
import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, TypeVar

from lab import Failure, Host, until
from lab.commands import Word

from .api import Api, Credentials
from .machine import Machine
from .model import Fate, Model
from .shapes import Shape

T = TypeVar("T")
# A file of the user in each data directory, which no command may delete.
NOTES = "notes.txt"


def as_flags(settings: Mapping[str, str]) -> list[str]:
    return [f"--{name}={value}" for name, value in settings.items()]


@dataclass
class Directory:
    """A data directory on a host, and the commands for it."""

    machine: Machine
    host: Host
    path: Path

    def command(self, *arguments: Word) -> list[Word]:
        if not self.path.is_relative_to(self.machine.clusters):
            choice = f"--data-dir={self.path}"
        elif arguments[0] == "cluster":
            choice = self.path.parent.name
        else:
            choice = f"--cluster={self.path.parent.name}"
        return [self.machine.binary, *arguments, choice]

    def coracle(self, *arguments: Word) -> str:
        return self.machine.run(*self.command(*arguments), host=self.host)

    def refuses(self, *arguments: Word, saying: str) -> None:
        self.machine.refuses(*self.command(*arguments), saying=saying, host=self.host)

    def ctl(self, *arguments: Word) -> str:
        return self.machine.run(self.machine.binary, "ctl", f"--cluster-dir={self.path}", *arguments, host=self.host)

    def leave_notes(self) -> None:
        self.machine.run("touch", self.path / NOTES)

    def end_process(self, how: int) -> None:
        """Signals the process that holds the directory, and waits for its end."""
        pid = int((self.path / "lock").read_text().split()[0])
        self.machine.note(f"signal {how} for the process of {self.path}")
        os.kill(pid, how)
        until(f"the end of the process of {self.path} after signal {how}", lambda: _has_ended(pid))

    def abandon(self) -> None:
        """Pods and their cgroups would outlive the lab."""
        with contextlib.suppress(Failure):
            self.coracle("down", "--now")


class Cluster(ABC):
    """Its methods run commands, and tell the model what those have to do to the database's process."""

    # The first is where the user types commands, and has the database's volume.
    directories: list[Directory]

    def __init__(self, machine: Machine, shape: Shape, role: str, model: Model) -> None:
        self.machine = machine
        self.shape = shape
        self.role = role
        self.model = replace(model, fate=Fate.UNKNOWN)
        # The names of its backups in the repository.
        self.line: list[str] = []
        self._turns = itertools.count()

    @property
    def first(self) -> Directory:
        return self.directories[0]

    def coracle(self, *arguments: Word) -> str:
        return self.first.coracle(*arguments)

    def expect(self, **changes: Any) -> None:
        self.model = replace(self.model, **changes)

    def expect_stop(self, fate: Fate) -> None:
        """Only the first stop after a check meets the process that the model knows."""
        if self.model.fate is Fate.KEPT:
            self.expect(fate=fate)

    def common_flags(self) -> list[str]:
        return [*self.shape.flags, "--encrypt-secrets", f"--token-auth-file={self.machine.tokens}"]

    def credentials(self) -> Credentials:
        return Credentials.from_kubeconfig(self.first.path / "admin.kubeconfig", self.machine.lab.work)

    def api(self) -> Api:
        """A new connection, to each address in turn."""
        addresses = self.addresses()
        credentials = self.credentials()
        return Api(addresses[next(self._turns) % len(addresses)], credentials.port, credentials.administrator)

    def ask(self, what: str, request: Callable[[Api], T]) -> T:
        """The first answer. Only errors are retried, so that a wrong answer reaches the judge."""
        return until(f"{what} of the {self.role}", lambda: request(self.api()), lambda _: True)

    def stop(self) -> None:
        self.expect_stop(Fate.SAVED)
        for directory in self.directories:
            directory.coracle("down")

    def restart(self) -> None:
        self.stop()
        self.start()

    @abstractmethod
    def addresses(self) -> list[str]:
        """One new connection to each reaches all control planes."""

    @abstractmethod
    def stores(self) -> list[Path]:
        """The directories of the store's members."""

    @abstractmethod
    def create(self) -> None:
        """Starts a new cluster with the model's settings and the application's image."""

    @abstractmethod
    def start(self) -> None:
        """Starts what is stopped, and waits until it is ready."""

    @abstractmethod
    def restore(self, *arguments: Word) -> None:
        """Runs `coracle restore` on the stopped or new cluster, and starts it as the manual says."""

    @abstractmethod
    def change_setting(self, name: str, value: str | None) -> None:
        """Sets or removes one setting of the running cluster."""

    @abstractmethod
    def move(self) -> None:
        """Renames the first directory of the stopped cluster."""

    def remove(self) -> None:
        self.coracle("rm", "--force")
        left = [str(path.relative_to(self.first.path)) for path in self.first.path.rglob("*") if not path.is_dir()]
        if left != [NOTES]:
            raise Failure(f"rm has to leave only {NOTES} of the {self.role}, but has left {left}")


def _has_ended(pid: int) -> bool:
    """True also for a zombie whose other threads are gone. Some builds of Python lack `os.pidfd_open`."""
    try:
        status = Path(f"/proc/{pid}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True
    return "\nState:\tZ" in status and "\nThreads:\t1\n" in status
