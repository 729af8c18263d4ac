"""A small ext4 in a loop image, which can be filled and lose its power."""

import contextlib
import errno
import fcntl
import os
import struct
from pathlib import Path

from .commands import run, until

SIZE = 1 << 30
BLOCK = 4096
EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2


def mounts_below(directory: Path) -> list[Path]:
    """In the order of mounting, with the directory itself."""
    points = [Path(line.split()[4]) for line in Path("/proc/thread-self/mountinfo").read_text().splitlines()]
    return [point for point in points if point.is_relative_to(directory)]


def _lies_on(device: int, link: Path) -> bool:
    """A file system that has lost its power answers with an error."""
    try:
        return link.stat().st_dev == device
    except OSError as error:
        return error.errno == errno.EIO


class Disk:
    def __init__(self, path: Path) -> None:
        self.path, self._image, self._ballast = path, path.with_suffix(".img"), path / "ballast"
        path.mkdir()
        run("truncate", "-s", str(SIZE), self._image)
        run("mkfs.ext4", "-q", "-m0", "-b", str(BLOCK), self._image)

    def mount(self) -> None:
        run("mount", "-o", "loop", self._image, self.path)

    def unmount(self) -> None:
        """Waits for the loop device to go, or the next mount would find the same file system in memory."""
        for point in reversed(mounts_below(self.path)):
            run("umount", "--lazy", point, check=False)
        until(f"the release of {self._image}", self._users, lambda users: not users)

    def _users(self) -> str:
        """The loop device if there is one, and the processes that have it mounted or hold a file of it."""
        if not (device := run("losetup", "--noheadings", "--output=NAME", "-j", self._image).strip()):
            return ""
        found = [device]
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):  # It has ended.
                number, files = os.stat(device).st_rdev, [process / "cwd", *process.glob("fd/*")]
                if f" {device} " in (process / "mountinfo").read_text() or any(_lies_on(number, one) for one in files):
                    found.append(f"{process.name} {(process / 'cmdline').read_bytes()!r}")
        return "\n    ".join(found)

    def fill(self) -> None:
        """Takes every block that is free now."""
        with self._ballast.open("ab") as file:
            chunk = SIZE
            while chunk >= BLOCK:
                try:
                    os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, chunk)
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise
                    chunk //= 2

    def free(self) -> None:
        self._ballast.unlink()

    def lose_power(self) -> None:
        """Drops all that is only in memory."""
        directory = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(directory, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        finally:
            os.close(directory)
