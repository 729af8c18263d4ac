"""The Rust tests of real nodes, each in a process of its own as under nextest."""

import json
import re
from dataclasses import dataclass
from pathlib import Path

from guest import Guest

from lab import Failure, run

# Tests without root start as root, and run the cluster as this user.
NOBODY = 65534
WITHOUT_ROOT = "rootless|without_root"
# This one expects the refusal of a limit, which a delegated cgroup would enforce.
WITHOUT_CGROUP = "verbs::without_root_kind_refuses_a_limit_and_an_address_that_cannot_work"
# Regular expressions for the names of tests, by nextest's name of their program.
PATTERNS = {
    "container-runtime::runtime": "^containers::",
    "kubelet-lite::pods": "^real::",
    "tests::e2e": f"^(pods|probes|node_features|node_monitoring|hardening|isolated_nodes|clean|survival)::|{WITHOUT_ROOT}",
}


@dataclass(frozen=True)
class Test:
    program: Path
    name: str

    @property
    def account(self) -> str:
        return "user" if re.search(WITHOUT_ROOT, self.name) else "root"

    def run(self, guest: Guest) -> None:
        enter = guest.delegate(NOBODY) if self.account == "user" and self.name != WITHOUT_CGROUP else ""
        guest.run(f"{enter}\n{self.program} --include-ignored --exact {self.name}")


def use_binary(guest: Guest, tests: list[Test], binary: Path) -> None:
    """Puts `binary` where the tests look for `coracle`, since the emulation of an unoptimized one takes hours."""
    # A test's program is target/PROFILE/build/PACKAGE/HASH/out/NAME.
    for profile in {test.program.parents[4] for test in tests}:
        guest.run(f"mount --bind {binary} {profile}/coracle")


def select(listing: Path) -> list[Test]:
    """`listing` is nextest's list of the programs that it has built."""
    built = json.loads(listing.read_text())["rust-binaries"] if listing.exists() else {}
    tests = []
    for name, pattern in PATTERNS.items():
        if name not in built:
            raise Failure(f"{listing} lacks the program {name}: run `tests/run --all` first")
        program = Path(built[name]["binary-path"])
        names = [line.removesuffix(": test") for line in run(program, "--list", "--format=terse").splitlines()]
        chosen = [Test(program, test) for test in names if re.search(pattern, test)]
        if not chosen:
            raise Failure(f"no test of {name} matches {pattern}")
        tests += chosen
    return tests
