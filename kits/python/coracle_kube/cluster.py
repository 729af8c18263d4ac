"""One test cluster and its controls."""

import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from datetime import datetime
from importlib import metadata
from pathlib import Path
from typing import Any, Literal, Self

from .defaults import as_default
from .error import Error

StrPath = str | os.PathLike[str]


def find_binary() -> str:
    """The program that CORACLE names, else the one of this package's wheel, else the one in PATH."""
    if named := os.environ.get("CORACLE"):
        return named
    # PATH lacks the scripts of a virtual environment that is not activated.
    with suppress(metadata.PackageNotFoundError):
        for file in metadata.files("coracle-kube") or []:
            if file.name == "coracle" and os.path.isfile(file.locate()):
                return os.path.abspath(file.locate())
    if found := shutil.which("coracle"):
        return found
    raise Error("cannot find the program coracle: set CORACLE to its path, or add it to PATH")


@dataclass(frozen=True, kw_only=True)
class Options:
    """The flags of `coracle test-cluster`. `state` is --from, and `flags` are passed as they are."""

    crds: Sequence[StrPath] = ()
    apply: Sequence[StrPath] = ()
    nodes: int | None = None
    level: Literal["api", "cleanup", "cluster"] | None = None
    rules: StrPath | None = None
    state: StrPath | None = None
    clock_start: str | None = None
    controller_account: str | None = None
    flags: Sequence[str] = ()
    binary: StrPath | None = None

    def __post_init__(self) -> None:
        # A string is a sequence too, so no type checker sees this mistake.
        for name in ("crds", "apply", "flags"):
            if isinstance(getattr(self, name), str | os.PathLike):
                raise TypeError(f"{name} is a list: write {name}=[{getattr(self, name)!r}]")

    def _arguments(self) -> list[str]:
        values = [
            *(("crds", path) for path in self.crds),
            *(("apply", path) for path in self.apply),
            ("nodes", self.nodes),
            ("level", self.level),
            ("rules", self.rules),
            ("from", self.state),
            ("clock-start", self.clock_start),
            ("controller-account", self.controller_account),
        ]
        return [*(f"--{flag}={value}" for flag, value in values if value is not None), *self.flags]


class Cluster:
    """A running cluster. It ends with `stop`, with its `with` block, or with this process.

    The newest running cluster is the default of the process.
    Durations are written as on the command line, such as "200ms" or "24h".
    """

    server: str
    version: str
    pid: int
    kubeconfig: Path
    """The administrator's file, for the test itself."""
    controller_kubeconfig: Path
    """The file for the controller under test, which faults and the report aim at."""

    def __init__(self, options: Options | None = None) -> None:
        options = options or Options()
        self.binary = os.fspath(options.binary or find_binary())
        with ExitStack() as undo:
            # A pipe that nobody reads would fill up and stall the cluster.
            self._log = undo.enter_context(tempfile.TemporaryFile())
            command = [self.binary, "test-cluster", *options._arguments()]
            try:
                process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._log)
            except OSError as error:
                raise Error(f"cannot run {self.binary}: {error.strerror}; set CORACLE to the program's path") from error
            self._process = undo.enter_context(process)
            # A forked child of the test may hold the cluster's stdin open too.
            undo.callback(process.terminate)
            assert process.stdout
            line = process.stdout.readline()
            try:
                ready = json.loads(line)
            except ValueError:
                output = line.decode(errors="replace")
                raise Error(f"{self.binary} test-cluster did not start:\n{output}{self.log()}") from None
            self.server, self.version, self.pid = ready["server"], ready["version"], ready["pid"]
            self.kubeconfig, self.controller_kubeconfig = Path(ready["kubeconfig"]), Path(ready["controllerKubeconfig"])
            undo.enter_context(as_default(self.kubeconfig, self.server))
            self._undo = undo.pop_all()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stop(self) -> None:
        """Ends the cluster and waits for that. A second call does nothing."""
        self._undo.close()

    def log(self) -> str:
        """The log of the cluster so far; empty after `stop`."""
        if self._log.closed:
            return ""
        file = self._log.fileno()
        return os.pread(file, os.fstat(file).st_size, 0).decode(errors="replace")

    def command(self, *arguments: StrPath, stdin: str = "") -> str:
        """Runs `coracle test ARGUMENTS` on this cluster, and returns its output."""
        environment = {**os.environ, "KUBECONFIG": str(self.kubeconfig)}
        command = [self.binary, "test", *(os.fspath(argument) for argument in arguments)]
        done = subprocess.run(command, input=stdin, env=environment, capture_output=True, encoding="utf-8", check=False)
        if done.returncode != 0:
            raise Error(f"coracle {' '.join(command[1:])} failed:\n{done.stderr}")
        return done.stdout

    def set_rules(self, rules: str | Mapping[str, Any]) -> None:
        """Replaces the lists `pods` and `faults`, as far as the document has them. A string is YAML or JSON."""
        self.command("rules", "set", "-", stdin=rules if isinstance(rules, str) else json.dumps(dict(rules)))

    def clear_rules(self) -> None:
        self.command("rules", "clear")

    def add_node(self, name: str, *flags: str) -> None:
        """Adds a hollow node, with flags such as "--label=zone=a"."""
        self.command("node", "add", name, *flags)

    def stop_node(self, name: str) -> None:
        self.command("node", "stop", name)

    def start_node(self, name: str) -> None:
        self.command("node", "start", name)

    def remove_node(self, name: str) -> None:
        self.command("node", "rm", name)

    def report(self, *flags: str) -> dict[str, Any]:
        """The JSON of `coracle test report FLAGS`."""
        report: dict[str, Any] = json.loads(self.command("report", "-o", "json", *flags))
        return report

    def wait_until_quiet(self, *flags: str) -> None:
        """Runs `coracle test quiet FLAGS`, such as "--for=500ms"."""
        self.command("quiet", *flags)

    def save(self, file: StrPath | None = None) -> None:
        """Saves the state in the cluster's memory, or in a file for `Options.state` and `reset`."""
        self.command("save", *([file] if file else []))

    def reset(self, file: StrPath | None = None) -> None:
        """Brings the running cluster back to the saved state."""
        self.command("reset", *([file] if file else []))

    def now(self) -> datetime:
        """The time of the cluster's clock."""
        return datetime.fromisoformat(json.loads(self.command("clock", "-o", "json"))["now"])

    def advance(self, duration: str, *flags: str) -> None:
        """Moves the cluster's clock on by a duration, or to "now". With "--step" it stops at every timer."""
        self.command("clock", "advance", duration, *flags)
