"""A terminal in the machine, in which one command runs until Ctrl-C."""

import re
import subprocess
import time
from pathlib import Path

from ..commands import Failure
from .machine import Machine

# Seconds for a line to appear. The slowest is the one after a cluster has stopped its pods.
LINE_TIMEOUT = 180


class Terminal:
    def __init__(self, machine: Machine, launcher: str, transcript: Path) -> None:
        """Logs the user in on a pseudo-terminal. The launcher is the command that its shell is started through."""
        self.machine = machine
        self.transcript = transcript
        with transcript.open("w") as log:
            login = [*machine.ssh("user", "-tt"), f"{launcher} /opt/checks/terminal"]
            self.ssh = subprocess.Popen(login, stdin=subprocess.PIPE, stdout=log, stderr=log, bufsize=0)
        self.shell = self.expect(r"terminal: (\d+)\n")

    def text(self) -> str:
        return self.transcript.read_text(errors="replace")

    def type(self, keys: str) -> None:
        assert self.ssh.stdin, "opened with a pipe"
        try:
            self.ssh.stdin.write(keys.encode())
        except BrokenPipeError as error:
            raise Failure("the terminal has closed") from error

    def expect(self, pattern: str) -> str:
        """The first group of the pattern, once the terminal shows it."""
        deadline = time.monotonic() + LINE_TIMEOUT
        while True:
            closed, text = self.ssh.poll() is not None, self.text()
            if found := re.search(pattern, text):
                return found[1]
            if closed or re.search(r"terminal: exit status \d+\n", text) or time.monotonic() > deadline:
                raise Failure(f"the terminal does not show {pattern!r}, but ends in:\n{text[-1000:]}")
            time.sleep(0.2)

    def interrupt(self) -> int:
        """Presses Ctrl-C, and returns the command's exit status."""
        self.type("\x03")
        return int(self.expect(r"terminal: exit status (\d+)\n"))

    def cgroup(self) -> str:
        """The path, type and enabled controllers of the shell's cgroup."""
        script = f"""cd "/sys/fs/cgroup$(cut -d : -f 3 /proc/{self.shell}/cgroup)" &&
            pwd && cat cgroup.type cgroup.subtree_control"""
        return " ".join(self.machine.run("root", script).split())

    def close(self) -> None:
        self.ssh.terminate()
        self.ssh.communicate()
