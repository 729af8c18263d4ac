"""The official suite against one node."""

import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

from lab import Failure, Lab, run
from lab.node import Node

from . import report, upstream
from .cluster import CLASS, start

SECONDS = 3600
# Those of the suite's limits that only a failing test reaches.
WAITS = (
    "GatewayMustHaveAddress", "GatewayMustHaveCondition", "GatewayStatusMustHaveListeners", "GatewayListenersMustHaveConditions",
    "ListenerSetMustHaveCondition", "ListenerSetListenersMustHaveConditions", "GWCMustBeAccepted", "RouteMustHaveParents",
    "HTTPRouteMustNotHaveParents", "HTTPRouteMustHaveCondition", "TLSRouteMustHaveCondition", "TCPRouteMustHaveCondition",
    "LatestObservedGenerationSet", "MaxTimeToConsistency", "DefaultTestTimeout",
)


def shortened(seconds: int | None) -> list[str]:
    """The suite's flag for shorter limits."""
    if not seconds:
        return []
    limits = {**dict.fromkeys(WAITS, seconds), "NamespacesMustBeReady": seconds + 30}  # Pods have to start for that one.
    return ["--timeout-config-overrides=" + ";".join(f"{name}:{limit}" for name, limit in limits.items())]


def command(binary: Path, peers: Path, only: Sequence[str]) -> list[str | Path]:
    tests = f"^({'|'.join(map(re.escape, only))})$" if only else ""
    version = run(binary, "--version").split()[1]
    return [
        peers / "gateway.test", "-test.v", f"-test.run=TestConformance/{tests}", f"-test.timeout={SECONDS}s",
        f"--gateway-class={CLASS}", f"--conformance-profiles={','.join(report.NEEDED)}", "--cleanup-base-resources=false",
        # The suite writes no report unless all five have a value.
        "--organization=coracle", "--project=coracle", f"--version={version}", "--url=none", "--contact=none",
    ]


def check(binary: Path, peers: Path, logs: Path, only: Sequence[str], flags: Sequence[str]) -> None:
    upstream.build(peers, "gateway", "gateway.test")
    definitions, images = upstream.definitions(), upstream.images_of_suite(peers)
    (written := logs / "report.yaml").unlink(missing_ok=True)
    with Lab(logs) as lab:
        cluster = start(lab, node := Node(lab, "node", 1, binary, local=True), definitions, images)
        files = [f"--kubeconfig={cluster.kubeconfig}", f"--report-output={written}"]
        suite = node.launch(*command(binary, peers, only), *files, *flags, name="suite")
        print(f"running; progress is in {suite.log}", flush=True)
        try:
            status = suite.wait(SECONDS + 60)
        except subprocess.TimeoutExpired as expired:
            raise Failure("the suite has outlived its own time limit") from expired
        (logs / "objects.yaml").write_text(cluster.kubectl("get gateway-api,services,pods -A -o yaml", check=False))
    problems = report.of_tests(suite.output(), only)
    if not only:
        problems += report.of_profiles(written.read_text()) if written.exists() else ["the suite has written no report"]
    if status != 0:
        problems.append(f"the suite has ended with {status}; see {suite.log}")
    if problems:
        raise Failure("\n  ".join(["Gateway API's suite", *problems]))
