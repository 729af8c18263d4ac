"""The programs of the official suite, and one run of it."""

import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import lab

BUILD = Path(__file__).resolve().parents[1] / "peers/build"
# The names that BUILD takes, each by the last program that it writes.
PEERS = {"sample-apiserver": "e2e", "kubectl": "kubectl", "etcd": "etcd"}


@dataclass(frozen=True)
class Run:
    # Ginkgo's label filter, and regular expressions for the names of tests.
    labels: str
    focus: str
    skipped: Sequence[str]
    nodes: int
    parallel: int
    timeout: str

    def passes(self, peers: Path, kubeconfig: Path, out: Path) -> bool:
        """Leaves suite.log and report.json in `out`."""
        command: list[str | Path] = [
            peers / "ginkgo", "--no-color", "--silence-skips", "--grace-period=5s",
            f"--label-filter={self.labels}", *(f"--skip={pattern}" for pattern in self.skipped),
            f"--procs={self.parallel}", f"--timeout={self.timeout}", f"--focus={self.focus}",
            f"--output-dir={out}", "--json-report=report.json", peers / "e2e.test", "--",
            f"--kubeconfig={kubeconfig}", f"--kubectl-path={peers / 'kubectl'}", "--provider=skeleton",
            "--minStartupPods=-1", "--disable-log-dump", f"--num-nodes={self.nodes}",
        ]
        out.mkdir(exist_ok=True)
        (out / "report.json").unlink(missing_ok=True)
        print(f"running; progress is in {out / 'suite.log'}", flush=True)
        with open(out / "suite.log", "w") as log:
            return subprocess.run(command, stdout=log, stderr=log, check=False).returncode == 0


def build_missing(peers: Path, wanted: Mapping[str, str]) -> None:
    for program, peer in wanted.items():
        if not (peers / program).exists():
            subprocess.run([BUILD, peer, "--into", peers], check=True)


def source() -> Path:
    """Kubernetes' source tree in Go's cache."""
    return Path(lab.run("go", "-C", BUILD.with_name("kube-apiserver"), "list", "-m", "-f", "{{.Dir}}", "k8s.io/kubernetes").strip())
