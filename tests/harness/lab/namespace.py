"""Namespaces of the kernel. Python has `os.unshare` and `os.setns` only from 3.12 on."""

import contextlib
import ctypes
import os
import signal
import socket
from collections.abc import Callable, Iterator
from pathlib import Path

from .commands import Failure, Word, run, until

CLONE_FS, CLONE_NEWNS, CLONE_NEWNET = 0x200, 0x20000, 0x40000000
OWN = Path("/proc/thread-self/ns")
LIBC = ctypes.CDLL(None, use_errno=True)


def _call(function: str, *arguments: int) -> None:
    if LIBC[function](*arguments) != 0:
        raise Failure(f"{function}: {os.strerror(ctypes.get_errno())}; namespaces need root")


@contextlib.contextmanager
def _returning(kind: str) -> Iterator[None]:
    """Brings this thread back to its present namespace of a kind."""
    with (OWN / kind).open() as former:
        try:
            yield
        finally:
            _call("unshare", CLONE_FS)  # A thread that shares its root with others cannot change its mounts.
            _call("setns", former.fileno(), 0)


class Namespace:
    """A network namespace: the one at a path, or a new one without a name, which ends with its last user."""

    def __init__(self, path: Word | None = None) -> None:
        with _returning("net"):
            if not path:
                _call("unshare", CLONE_NEWNET)
            self.file = Path(path or OWN / "net").open()  # noqa: SIM115

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        with _returning("net"):
            _call("setns", self.file.fileno(), CLONE_NEWNET)
            yield

    def socket(self, address: str, kind: int) -> socket.socket:
        """A socket of the address's family."""
        with self.entered():
            return socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind)

    def run(self, line: Word, *more: Word, stdin: str = "", check: bool = True) -> str:
        """The output of a command. A first argument of type `str` is split at spaces."""
        with self.entered():
            return run(*words(line), *more, stdin=stdin, check=check)

    def ip(self, *commands: str) -> str:
        return self.run("ip -batch -", stdin="\n".join(commands) + "\n")


def words(line: Word) -> list[Word]:
    return [*line.split()] if isinstance(line, str) else [line]


@contextlib.contextmanager
def private_mounts() -> Iterator[None]:
    """Moves this thread into a new mount namespace, and at the end kills all that was started there."""
    with contextlib.chdir("."), _returning("mnt"):
        _call("unshare", CLONE_NEWNS)
        try:
            run("mount", "--make-rprivate", "/")
            yield
        finally:
            kill_all(neighbours)


def neighbours(member: int | None = None) -> list[str]:
    """The other processes in the mount namespace of `member` or of this thread, which orphans do not leave."""
    found = []
    mounts = (Path(f"/proc/{member}/ns/mnt") if member else OWN / "mnt").readlink()
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # It has ended.
            if (process / "ns/mnt").readlink() == mounts and int(process.name) != (member or os.getpid()):
                found.append(process.name)
    return found


def kill_all(listing: Callable[[], list[str]]) -> None:
    """Kills the processes with these ids, and their descendants such as containers, until none is listed."""

    def kill(processes: list[str]) -> list[str]:
        for process in processes:
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                children = " ".join(file.read_text() for file in Path("/proc", process).glob("task/*/children"))
                os.kill(int(process), signal.SIGKILL)
                kill(children.split())
        return processes

    until("the end of all processes", lambda: kill(listing()), lambda killed: not killed)
