"""A user who types the commands of the pages."""

import os
import signal
import subprocess
import time

from lab import TIMEOUT, Failure

from .system import CLONE, System

# The beginnings of the commands that download packages. They have no time limit but that of the whole trial.
DOWNLOADING = ("sudo apt", "cargo install", "tests/run")


class Newcomer:
    def __init__(self, system: System) -> None:
        self._system = system

    def type(self, *lines: str, directory: str = CLONE) -> None:
        for line in lines:
            print(f"$ {line}", flush=True)
            online = line.startswith(DOWNLOADING)
            command = self._system.command(line, directory, online=online)
            limit = [] if online else ["timeout", str(3 * TIMEOUT)]
            if status := subprocess.run([*limit, *command], stdin=subprocess.DEVNULL, check=False).returncode:
                raise Failure(f"exit status {status} of: {line}")

    def time(self, line: str, directory: str) -> None:
        """Types a command that compiles, and prints its time and the size of the build's directory after it."""
        started = time.monotonic()
        self.type(line, directory=directory)
        print(f"took {(time.monotonic() - started) / 60:.1f} minutes: {line}", flush=True)
        self.type("du -sh target/* 2>/dev/null || true", directory=directory)

    def start_compilation(self, line: str, directory: str) -> None:
        """Kills the command at its first crate."""
        print(f"$ {line}", flush=True)
        command = self._system.command(f"exec 2>&1; {line}", directory, online=True)
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, start_new_session=True) as process:
            for output in process.stdout or []:
                print(output, end="", flush=True)
                if output.lstrip().startswith("Compiling "):
                    os.killpg(process.pid, signal.SIGKILL)
                    return
        raise Failure(f"nothing was compiled by: {line}")
