"""The public suites: their test binaries, and a measured run of one."""

import contextlib
import hashlib
import json
import os
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from outcome import Outcome, results_of

from lab import Failure, run
from lab.namespace import kill_all

HERE = Path(__file__).resolve().parent
BUILD_TIMEOUT = 3600
# Seconds between two looks at the servers. What they use after the last look is not counted.
SAMPLE_INTERVAL = 0.1


@dataclass
class Suite:
    name: str
    package: str

    def build(self, into: Path) -> Built:
        """Compiles the test binary, unless the one for these pins is there."""
        go = ["env", "CGO_ENABLED=0", "go", "-C", str(HERE)]
        listed = run(*go, "list", "-f", "{{.Module.Version}} {{.Dir}}", self.package, timeout=BUILD_TIMEOUT)
        version, directory = listed.strip().split(" ", 1)
        pins = hashlib.sha256((HERE / "go.mod").read_bytes()).hexdigest()[:8]
        program = into / f"{self.name}-{pins}.test"
        if not program.exists():
            print(f"building {self.package}", file=sys.stderr)
            into.mkdir(parents=True, exist_ok=True)
            run(*go, "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", program, self.package, timeout=BUILD_TIMEOUT)
        return Built(f"{self.name} {version}", program, Path(directory))


SUITES = [
    Suite("jobset-controller", "sigs.k8s.io/jobset/test/integration/controller"),
    Suite("jobset-webhook", "sigs.k8s.io/jobset/test/integration/webhook"),
    Suite("lws-controllers", "sigs.k8s.io/lws/test/integration/controllers"),
    Suite("lws-webhooks", "sigs.k8s.io/lws/test/integration/webhooks"),
    Suite("trust-manager-bundle", "github.com/cert-manager/trust-manager/test/integration/bundle"),
    Suite("trust-manager-clusterbundle", "github.com/cert-manager/trust-manager/test/integration/clusterbundle"),
]


@dataclass
class Built:
    title: str
    program: Path
    # The suite reads its manifests by paths from here.
    directory: Path

    def run(self, assets: Path, label: str) -> Outcome:
        """Runs the suite on the programs in `assets`, always in the same order of tests."""
        log, report = (self.program.with_suffix(f".{label}.{ending}") for ending in ("log", "json"))
        report.unlink(missing_ok=True)
        choices = ("CORACLE_ENVTEST", "KUBEBUILDER_", "TEST_ASSET_", "USE_EXISTING_CLUSTER")
        environment = {name: value for name, value in os.environ.items() if not name.startswith(choices)}
        environment["KUBEBUILDER_ASSETS"] = str(assets)
        command = [str(self.program), "-ginkgo.seed=1", "-ginkgo.no-color", f"-ginkgo.json-report={report}"]
        servers: dict[str, tuple[float, float]] = {}
        begun = time.monotonic()
        with (
            log.open("wb") as output,
            subprocess.Popen(
                command, cwd=self.directory, env=environment, stdout=output, stderr=output, start_new_session=True
            ) as suite,
        ):
            try:
                while suite.poll() is None:
                    servers |= usage_of_children(suite.pid)
                    time.sleep(SAMPLE_INTERVAL)
            finally:
                # The stock servers outlive a suite that is interrupted, or that does not stop them.
                kill_all(lambda: members_of_session(suite.pid))
        outcome = Outcome(
            results=results_of(json.loads(report.read_text())) if report.exists() else {},
            seconds=time.monotonic() - begun,
            processor_seconds=sum(seconds for seconds, _ in servers.values()),
            mebibytes=sum(memory for _, memory in servers.values()),
        )
        if not outcome.passed():
            raise Failure(f"no test of {self.title} has passed on {label}; see {log}")
        return outcome


def usage_of_children(parent: int) -> dict[str, tuple[float, float]]:
    """The processor seconds and the peak of RSS in MiB by program. A server replaces its earlier call with --help."""
    usage = {}
    for task in Path(f"/proc/{parent}/task").glob("*"):
        with contextlib.suppress(OSError, KeyError):  # It has ended.
            for child in (task / "children").read_text().split():
                times = Path(f"/proc/{child}/stat").read_text().rpartition(")")[2].split()[11:13]
                status = dict(line.split(":\t", 1) for line in Path(f"/proc/{child}/status").read_text().splitlines())
                if status["Name"] in ("etcd", "kube-apiserver"):
                    seconds = sum(map(int, times)) / os.sysconf("SC_CLK_TCK")
                    usage[status["Name"]] = (seconds, int(status["VmHWM"].split()[0]) / 1024)
    return usage


def members_of_session(leader: int) -> list[str]:
    """The ids of the living processes in a session."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # It has ended.
            state, _, _, session = (process / "stat").read_text().rpartition(")")[2].split()[:4]
            if state != "Z" and int(session) == leader:
                found.append(process.name)
    return found
