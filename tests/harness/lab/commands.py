"""Commands that end, processes that stay, and waiting for their effects."""

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from http.client import HTTPException
from pathlib import Path

Word = str | Path
# Seconds for any one command or wait.
TIMEOUT = int(os.environ.get("TIMEOUT", "120"))
# A trial that is not about stops does not wait for pods that ignore SIGTERM.
os.environ.setdefault("CORACLE_GRACE_PERIOD", "0")


class Failure(Exception):
    """A step that did not have the expected result."""


def run(*command: Word, stdin: str | bytes = b"", check: bool = True, timeout: float = TIMEOUT) -> str:
    """The standard output of a command."""
    data, line = stdin.encode() if isinstance(stdin, str) else stdin, " ".join(map(str, command))
    try:
        done = subprocess.run(command, input=data, capture_output=True, timeout=timeout, check=False)
    except subprocess.TimeoutExpired as expired:
        raise Failure(f"no end after {timeout} s: {line}") from expired
    if check and done.returncode != 0:
        said = (done.stdout + done.stderr).decode(errors="replace").strip()
        raise Failure(f"exit status {done.returncode} of {line}: {said}")
    return done.stdout.decode(errors="replace")


class Process(subprocess.Popen[bytes]):
    """A program whose output is appended to a log."""

    def __init__(self, command: Sequence[Word], log: Path, cwd: Path | None) -> None:
        self.log = log
        with log.open("ab") as file:
            self._seen = file.tell()
            # Ctrl-C does not reach it, so that processes end in order. It gets SIGTERM if this process is killed.
            tied = ["setpriv", "--pdeathsig=TERM", *command]
            super().__init__(tied, stdin=subprocess.DEVNULL, stdout=file, stderr=file, cwd=cwd, start_new_session=True)

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def says(self, pattern: str, pause: float = 0.2) -> None:
        """Waits for the next match in the log."""
        wanted, what = re.compile(pattern.encode()), f"{pattern!r} in {self.log}"
        found = until(what, lambda: wanted.search(self.log.read_bytes(), self._seen), running=[self], pause=pause)
        assert found, "`until` returns only what holds"
        self._seen = found.end()

    def stop(self, how: int = signal.SIGTERM, timeout: float = TIMEOUT) -> int:
        """Sends the signal, and SIGKILL after the timeout. Returns the exit status."""
        self.send_signal(how)
        try:
            return self.wait(timeout)
        except subprocess.TimeoutExpired:
            self.kill()
            return self.wait()


def until[T](
    what: str,
    look: Callable[[], T],
    holds: Callable[[T], object] = bool,
    running: Iterable[Process] = (),
    pause: float = 0.2,
    timeout: float = TIMEOUT,
) -> T:
    """Repeats `look`, also after errors, and returns the first result that holds. Fails once one of `running` ends."""
    deadline = time.monotonic() + timeout
    while True:
        ended = [process for process in running if process.poll() is not None]
        try:
            if holds(seen := look()):
                return seen
            last = str(seen)
        except (Failure, OSError, LookupError, HTTPException) as error:
            last = f"{type(error).__name__}: {error}"
        if ended:
            raise Failure(f"waiting for {what}: {ended[0].log.stem} has ended with {ended[0].poll()}:\n{ended[0].output()[-1000:]}")
        if time.monotonic() > deadline:
            raise Failure(f"waiting for {what}: after {timeout} s still {last}")
        time.sleep(pause)


def script(main: Callable[[], int | None]) -> None:
    """Runs the main function of a command, which then reports failures and Ctrl-C without a traceback."""
    try:
        sys.exit(main())
    except (Failure, OSError, subprocess.CalledProcessError) as failure:
        sys.exit(f"failed: {failure}")
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
