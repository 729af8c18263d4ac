"""The test programs of etcd's packages `common` and `e2e`, from the Go module that ../peers/etcd pins."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab import run

from .expectations import Results

PEERS = Path(__file__).resolve().parents[1] / "peers"
PACKAGES = ("common", "e2e")
SECONDS = 1200
# Most tests that are known to fail wait for ever, for a line of the log.
SECONDS_IF_FAILING = 45
# The tests have fixed ports, and some name outside addresses. Their processes end with the PID namespace.
ISOLATED = (
    "setpriv", "--pdeathsig=KILL", "unshare", "--net", "--pid", "--kill-child", "--mount-proc",
    "sh", "-c", 'ip link set lo up && "$@"; exit', "sh",
)


def parse(package: str, output: str) -> Results:
    """The results in the output of `-test.v=test2json`. A test that has not ended has failed."""
    started = {name: "FAIL" for name in re.findall(r"\x16=== RUN +(\S+)", output)}
    ended = {name: result for result, name in re.findall(r"\x16 *--- (PASS|FAIL|SKIP): (\S+)", output)}
    return {f"{package}/{name}": result.lower() for name, result in (started | ended).items()}


class Suite:
    def __init__(self, binary: Path, peers: Path, tools: str, logs: Path) -> None:
        self.peers = peers
        self.logs = logs
        self.programs = {"etcd": binary} | {name: peers / name if tools == "stock" else binary for name in ("etcdctl", "etcdutl")}
        for peer, last_program in [("etcd", "etcdutl"), ("etcd-tests", "etcd-e2e.test")]:
            if not (peers / last_program).exists():
                subprocess.run([PEERS / "build", peer, "--into", peers], check=True)
        module = json.loads(run("go", "-C", PEERS / "etcd", "mod", "download", "-json", "go.etcd.io/etcd/tests/v3"))
        self.fixtures = Path(module["Dir"], "fixtures")

    def tests(self) -> list[str]:
        return [
            f"{package}/{name}"
            for package in PACKAGES
            for name in run(self.peers / f"etcd-{package}.test", "-test.list=^Test").split()
        ]

    def run(self, tests: Sequence[str], failing: Collection[str], jobs: int) -> Results:
        pool = ThreadPoolExecutor(jobs)
        try:
            parts = pool.map(lambda test: self._run_test(test, SECONDS_IF_FAILING if test in failing else SECONDS), tests)
            return {name: result for part in parts for name, result in part.items()}
        finally:
            pool.shutdown(cancel_futures=True)

    def _run_test(self, test: str, seconds: int) -> Results:
        package, name = test.split("/")
        log = self.logs / f"{test}.log"
        log.parent.mkdir(parents=True, exist_ok=True)
        started = time.monotonic()
        with tempfile.TemporaryDirectory(prefix="etcd-") as work, log.open("w") as output:
            for folder in ("bin", package):
                Path(work, folder).mkdir()
            for program, target in self.programs.items():
                Path(work, "bin", program).symlink_to(target)
            shutil.copytree(self.fixtures, Path(work, "fixtures"))
            flags = ["-test.v=test2json", f"-test.run=^{name}$", f"-test.timeout={seconds}s", f"-bin-dir={work}/bin"]
            # The exit status also tells of goroutines that the test itself has left behind.
            subprocess.call(
                [*ISOLATED, self.peers / f"etcd-{package}.test", *flags],
                cwd=Path(work, package),
                env={"PATH": os.environ["PATH"], "HOME": work, "TMPDIR": work},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )
        results = {test: "fail"} | parse(package, log.read_text(errors="replace"))
        print(f"{results[test]} {test} ({time.monotonic() - started:.0f} s)", flush=True)
        return results
