"""One search for bugs, and what it has reported."""

import contextlib
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent


@dataclass(frozen=True)
class Outcome:
    exit_code: int
    seconds: float
    # The seconds until the first document on standard output, and its first line.
    reported_after: float | None
    headline: str

    def is_reported(self) -> bool:
        return self.reported_after is not None

    def is_silent(self) -> bool:
        return not self.is_reported() and self.exit_code == 0

    def __str__(self) -> str:
        end = f"exit code {self.exit_code} after {self.seconds:.0f} s"
        if self.is_reported():
            kind = "failure" if self.exit_code else "printed finding"
            return f"{kind} after {self.reported_after:.0f} s ({end}): {self.headline}"
        return f"nothing reported ({end})" if self.is_silent() else f"the search broke down ({end})"


@contextlib.contextmanager
def tied(*command: str | Path, stdout: int | None = None, stderr: int | None = None) -> Iterator[subprocess.Popen[str]]:
    """A process that ends with the block, or with this thread."""
    line = ["setpriv", "--pdeathsig=TERM", *command]
    with subprocess.Popen(line, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr, text=True) as process:
        try:
            yield process
        finally:
            process.terminate()


def search(binary: Path, name: str, part: str, seeds: int, logs: Path) -> Outcome:
    """Searches the `bug` or the `twin` of this name. Its log gets both outputs."""
    subject = [sys.executable, str(HERE / "subject"), name]
    flags = [f"--crds={HERE / 'widgets.yaml'}", f"--controller=exec {shlex.join([*subject, part])}", f"--seeds={seeds}"]
    started = time.monotonic()
    reported_after, headline = None, ""
    with (
        (logs / f"{name}-{part}.log").open("w", buffering=1) as log,
        tied(binary, "run", *flags, "--", *subject, "test", stdout=subprocess.PIPE, stderr=log.fileno()) as process,
    ):
        for line in process.stdout or ():
            log.write(line)
            if reported_after is None and line.startswith("#"):
                reported_after, headline = time.monotonic() - started, line.strip("# \n")
        return Outcome(process.wait(), time.monotonic() - started, reported_after, headline)
