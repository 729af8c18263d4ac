"""A `coracle up` in a terminal of the machine, and the ways to talk to it.

kubectl takes many seconds for each call under emulation. It runs on this host instead, and ssh forwards its
connections to the address that the kubeconfig names in the machine.
"""

import re
from pathlib import Path

from lab import Failure, run
from lab.vm.machine import COMMAND_TIMEOUT, Machine
from lab.vm.terminal import Terminal

KUBECTL_TIMEOUT = 150


class Cluster:
    def __init__(self, machine: Machine, terminal: Terminal, prefix: str, port: int) -> None:
        """The prefix goes before each command of the cluster's owner. A login at the port sees its localhost."""
        self.machine = machine
        self.terminal = terminal
        self.prefix = prefix
        self.port = port
        self.kubeconfig: Path = machine.folder / "kubeconfig"
        self.forward: str | None = None

    def connect(self) -> None:
        """Waits until the cluster is ready, and takes the kubeconfig that it names."""
        path = self.terminal.expect(r"export KUBECONFIG=(.+)\n")
        config = self.as_owner(f"cat {path}")
        self.kubeconfig.write_text(config)
        server = re.search(r"server: https://(127\.0\.0\.1:\d+)", config)
        if not server:
            raise Failure(f"{path} names no server at 127.0.0.1")
        self.nearby("true")
        forward = f"{server[1]}:{server[1]}"
        run(*self._ssh("-O", "forward", "-L", forward))
        self.forward = forward

    def disconnect(self) -> None:
        if self.forward:
            run(*self._ssh("-O", "cancel", "-L", self.forward))

    def notes(self) -> list[str]:
        """The remarks of `coracle up`, which it prints in one piece with the kubeconfig's path."""
        self.terminal.expect(r"(Ctrl-C stops)")
        return re.findall(r"^note: (.*)", self.terminal.text(), re.MULTILINE)

    def as_owner(self, command: str) -> str:
        return self.machine.run("user", f"{self.prefix} {command}")

    def nearby(self, script: str, stdin: bytes = b"") -> str:
        """The output of a script of root in the network namespace in which the cluster was started."""
        return run(*self._ssh(), script, stdin=stdin, timeout=COMMAND_TIMEOUT)

    def kubectl(self, *arguments: str | Path, timeout: float = KUBECTL_TIMEOUT) -> str:
        flags = ("--kubeconfig", self.kubeconfig, "--cache-dir", self.machine.folder / "kubectl")
        return run(*self.machine.outside("kubectl", *flags, *arguments), timeout=timeout)

    def _ssh(self, *options: str) -> list[str]:
        return self.machine.ssh("root", "-p", str(self.port), *options)
