"""Namespaces of the kernel. Python has `os.unshare` and `os.setns` only from 3.12 on."""

import contextlib
import ctypes
import os
import signal
import socket
from collections.abc import Iterator
from pathlib import Path

from .commands import Failure, Word, run, until

CLONE_FS, CLONE_NEWNS, CLONE_NEWNET = 0x200, 0x20000, 0x40000000
OWN_NETWORK, OWN_MOUNTS = "/proc/thread-self/ns/net", "/proc/thread-self/ns/mnt"
LIBC = ctypes.CDLL(None, use_errno=True)


def _call(function: str, *arguments: int) -> None:
    if LIBC[function](*arguments) != 0:
        raise Failure(f"{function}: {os.strerror(ctypes.get_errno())}; namespaces need root")


class Namespace:
    """A network namespace: the one at a path, or a new one without a name, which ends with its last user."""

    def __init__(self, path: Word | None = None) -> None:
        with open(OWN_NETWORK) as former:
            if not path:
                _call("unshare", CLONE_NEWNET)
            self.file = open(path or OWN_NETWORK)  # noqa: SIM115
            _call("setns", former.fileno(), CLONE_NEWNET)

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        """Moves this thread into it."""
        with open(OWN_NETWORK) as former:
            try:
                _call("setns", self.file.fileno(), CLONE_NEWNET)
                yield
            finally:
                _call("setns", former.fileno(), CLONE_NEWNET)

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
    directory = os.getcwd()
    with open(OWN_MOUNTS) as former:
        _call("unshare", CLONE_NEWNS)
        mounts = os.readlink(OWN_MOUNTS)
        try:
            run("mount", "--make-rprivate", "/")
            yield
        finally:
            try:
                until("the end of all processes", lambda: _kill(_members(mounts)), lambda killed: not killed)
            finally:
                _call("unshare", CLONE_FS)  # `setns` refuses a thread that shares its root with others.
                _call("setns", former.fileno(), CLONE_NEWNS)
                os.chdir(directory)


def _members(mounts: str) -> list[int]:
    """The other processes in a mount namespace, which orphans such as shims do not leave."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # It has ended.
            if os.readlink(process / "ns/mnt") == mounts and int(process.name) != os.getpid():
                found.append(int(process.name))
    return found


def _kill(processes: list[int]) -> list[int]:
    """Kills them with their descendants, such as containers, which have mounts of their own."""
    for process in processes:
        with contextlib.suppress(ProcessLookupError, FileNotFoundError):
            lists = Path(f"/proc/{process}/task").glob("*/children")
            children = [int(child) for file in lists for child in file.read_text().split()]
            os.kill(process, signal.SIGKILL)
            _kill(children)
    return processes
