"""The execution of trials one after another, and the table of their results."""

import contextlib
import os
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import Literal

from catalog import Trial

# Seconds in which a trial removes its pods and machines, between SIGTERM and SIGKILL.
STOP_TIMEOUT = 120
POLL_INTERVAL = 0.1
NONE_FAILED_SOME_SKIPPED = 3


@dataclass(frozen=True)
class Result:
    name: str
    verdict: Literal["passed", "failed", "skipped"]
    reason: str = ""
    seconds: float = 0
    log: Path | None = None

    def cells(self) -> tuple[str, ...]:
        verdict = f"{self.verdict}: {self.reason}" if self.reason else self.verdict
        duration = timedelta(seconds=round(self.seconds)) if self.log else "-"
        return self.name, verdict, str(duration), str(self.log or "-")


class Execution:
    def __init__(self, logs: Path, timeout: float) -> None:
        """The timeout is that of one trial, in seconds."""
        self._logs, self._timeout = logs, timeout
        self.interrupts = 0

    def interrupt(self, *_: object) -> None:
        """A signal handler. The first call stops the running trial and skips the rest; the second kills it."""
        self.interrupts += 1

    def run(self, trial: Trial) -> Result:
        if reason := "interrupted" if self.interrupts else trial.obstacle():
            return Result(trial.name, "skipped", reason)
        log, started = self._logs / f"{trial.name}.log", time.monotonic()
        print(f"running {trial.name}; its log is {log}", file=sys.stderr, flush=True)
        try:
            reason = self._execute(trial, log)
        except OSError as error:
            reason = str(error)
        return Result(trial.name, "failed" if reason else "passed", reason, time.monotonic() - started, log)

    def _execute(self, trial: Trial, log: Path) -> str:
        """The reason of the failure; empty if the trial passed."""
        log.parent.mkdir(parents=True, exist_ok=True)
        with log.open("wb") as file:
            process = subprocess.Popen(
                trial.command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, start_new_session=True
            )
        deadline = time.monotonic() + self._timeout
        try:
            while (status := process.poll()) is None:
                if self.interrupts:
                    return "interrupted"
                if time.monotonic() > deadline:
                    return "timed out"
                time.sleep(POLL_INTERVAL)
        finally:
            self._stop(process)
        if status < 0:
            return f"signal {-status}"
        return f"exit status {status}" if status else ""

    def _stop(self, process: subprocess.Popen[bytes]) -> None:
        """Ends the trial's process group, including what its script has left running."""
        deadline = time.monotonic() + STOP_TIMEOUT
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGTERM)
            while _is_running(process.pid) and self.interrupts < 2 and time.monotonic() < deadline:
                time.sleep(POLL_INTERVAL)
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def _is_running(group: int) -> bool:
    """True if a process group has a member other than a zombie, which a container's init may never reap."""
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # It has ended.
            state, _, member_of = (process / "stat").read_bytes().rpartition(b")")[2].split()[:3]
            if int(member_of) == group and state != b"Z":
                return True
    return False


def table(results: Sequence[Result]) -> str:
    rows = [("trial", "result", "duration", "log"), *(result.cells() for result in results)]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = ["  ".join(map(str.ljust, row, widths)).rstrip() for row in rows]
    counts = Counter(result.verdict for result in results)
    return "\n".join([*lines, "", f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped"])


def exit_status(results: Sequence[Result]) -> int:
    verdicts = {result.verdict for result in results}
    if "failed" in verdicts:
        return 1
    return NONE_FAILED_SOME_SKIPPED if "skipped" in verdicts else 0
