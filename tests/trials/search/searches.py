"""One search for bugs, and what it has reported."""

import contextlib
import re
import shlex
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from subprocess import DEVNULL, PIPE, STDOUT, Popen

HERE = Path(__file__).resolve().parent
# A suspect is printed once it is shrunk. The search then confirms it, or withdraws it if the controller was only late.
SUSPECT = re.compile(r"to replay seed (\d+):")
VERDICT = re.compile(r"# (Seed|Warning: seed) (\d+) (.*)")


@dataclass
class Outcome:
    """What a search has printed, with the seconds from its start."""

    suspects: dict[str, float] = field(default_factory=dict)
    # The first report of each kind.
    reports: dict[str, str] = field(default_factory=dict)
    withdrawn: set[str] = field(default_factory=set)
    exit_code: int = 0
    seconds: float = 0

    def read(self, line: str, seconds: float) -> None:
        if suspect := SUSPECT.match(line):
            self.suspects.setdefault(suspect[1], seconds)
            self.withdrawn.add(suspect[1])
        elif verdict := VERDICT.match(line):
            kind, seed = "failure" if verdict[1] == "Seed" else "printed finding", verdict[2]
            if "no replay" in verdict[3]:
                kind = "unrepeated warning"
            times = f"after {self.suspects.get(seed, seconds):.0f} s, judged after {seconds:.0f} s"
            self.reports.setdefault(kind, f"{kind} {times}: seed {seed} {verdict[3].rstrip('.')}")
            self.withdrawn.discard(seed)

    def has_found(self) -> bool:
        """A warning that no replay repeats may have nothing to do with the bug."""
        return "failure" in self.reports or "printed finding" in self.reports

    def is_valid(self) -> bool:
        """False if the exit code and the output disagree, as when the test fails without faults."""
        return ("failure" in self.reports) == (self.exit_code != 0)

    def __str__(self) -> str:
        parts = [*self.reports.values()] or ["nothing reported"]
        if self.withdrawn:
            parts.append(f"suspects withdrawn: {len(self.withdrawn)}")
        parts.append(f"{'' if self.is_valid() else 'UNEXPECTED '}exit code {self.exit_code} after {self.seconds:.0f} s")
        return "; ".join(parts)


@contextlib.contextmanager
def tied(*command: str | Path) -> Iterator[Popen[str]]:
    """A process that ends with the block, or with this thread. Both its outputs go to one pipe."""
    line = ["setpriv", "--pdeathsig=TERM", *command]
    with Popen(line, stdin=DEVNULL, stdout=PIPE, stderr=STDOUT, text=True) as process:
        try:
            yield process
        finally:
            process.terminate()


def search(binary: Path, name: str, part: str, seeds: int, logs: Path) -> Outcome:
    """Searches the `bug` or the `twin` of this name."""
    subject = [sys.executable, str(HERE / "subject"), name]
    flags = [f"--crds={HERE / 'widgets.yaml'}", f"--controller=exec {shlex.join([*subject, part])}", f"--seeds={seeds}"]
    started = time.monotonic()
    outcome = Outcome()
    with (
        (logs / f"{name}-{part}.log").open("w", buffering=1) as log,
        tied(binary, "run", *flags, "--", *subject, "test") as process,
    ):
        for line in process.stdout or ():
            seconds = time.monotonic() - started
            log.write(f"{seconds:6.1f}  {line}")
            outcome.read(line, seconds)
        outcome.exit_code, outcome.seconds = process.wait(), time.monotonic() - started
    return outcome
