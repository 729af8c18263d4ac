"""The programs and sizes of a run."""

import os
import shutil
import time
from dataclasses import dataclass
from pathlib import Path

from lab import Failure

ROOT = Path(__file__).resolve().parents[3]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
RESULTS = TARGET / "bench/results.json"


class Unavailable(Exception):
    """The reason why this machine cannot run a row or a peer."""


@dataclass
class Setup:
    coracle: Path
    # Searched in this order for all other programs, and then PATH.
    folders: list[Path]
    # On the disk that is measured.
    directory: Path
    scale: float
    time_scale: float
    minutes: float
    with_peers: bool
    rounds: int
    # For `api-clients`: prefixes of the workloads to run, a factor for their operations, and perf's directory.
    workloads: list[str]
    operations: float
    profiles: Path | None

    def find(self, name: str) -> Path | None:
        found = shutil.which(name, path=os.pathsep.join([*map(str, self.folders), os.environ["PATH"]]))
        return Path(found) if found else None

    def need(self, *names: str) -> list[Path]:
        found = {name: self.find(name) for name in names}
        if missing := [name for name, path in found.items() if not path]:
            raise Unavailable(f"there is no {', '.join(missing)} (tests/bench/README.md tells where to get it)")
        return [path for path in found.values() if path]

    def need_peers(self, *names: str) -> list[Path]:
        if not self.with_peers:
            raise Unavailable("--alone was given")
        return self.need(*names)

    def count(self, full: int, least: int = 1) -> int:
        return max(least, round(full * self.scale))

    def seconds(self, full: float) -> float:
        return full * self.time_scale

    def wait(self, full: float) -> None:
        time.sleep(self.seconds(full))


def private_copy(program: Path, directory: Path) -> Path:
    """A copy that is not in the page cache, so that its pages count for those who run it and for nobody else."""
    directory.mkdir(parents=True)
    copy = Path(shutil.copy(program, directory))
    with copy.open("rb") as file:
        os.fsync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return copy


def ensure(holds: object, failure: str) -> None:
    if not holds:
        raise Failure(failure)
