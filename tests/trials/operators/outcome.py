"""The results and costs of one run of a suite, and the comparison of two."""

from collections import Counter
from dataclasses import dataclass
from typing import Any

HEADER = (
    "| suite | tests | passed | equal results | time, s | servers' processor time, s | servers' memory, MiB |\n"
    "|---|---|---|---|---|---|---|"
)
# The tests that race with their own controller, with the reason. An entry lapses with its suite's version.
RACES = {
    "jobset-controller v0.12.0": {
        "JobSet controller when the ElasticJobSet feature gate is disabled Elastic scaling behavior is blocked "
        "rejects updates to parallelism and completions": (
            "the suite has no webhook, so only a conflict with the controller's write rejects the update "
            "(https://github.com/kubernetes-sigs/jobset/issues/1258)"
        ),
    },
    "lws-controllers v0.10.0": {
        "LeaderWorkerSet controller leaderWorkerSet creating or updating "
        "resize should update the size of the replicas": (
            "the test copies the StatefulSet's revision to a pod without waiting for the controller to write the new one"
        ),
    },
}


@dataclass
class Outcome:
    # Ginkgo's state by test. The steps before and after the suite are in it only if they have failed.
    results: dict[str, str]
    seconds: float
    # Of etcd and kube-apiserver together. The memory is the sum of their peaks of RSS.
    processor_seconds: float
    mebibytes: float

    def passed(self) -> int:
        return list(self.results.values()).count("passed")


def results_of(report: list[dict[str, Any]]) -> dict[str, str]:
    """The states in a JSON report of Ginkgo. Tests of one name are numbered."""
    results, seen = {}, Counter[str]()
    for spec in (spec for suite in report for spec in suite["SpecReports"] or []):
        if spec["LeafNodeType"] == "It" or spec["State"] != "passed":
            name = " ".join([*(spec["ContainerHierarchyTexts"] or []), spec["LeafNodeText"] or spec["LeafNodeType"]])
            seen[name] += 1
            results[name if seen[name] == 1 else f"{name} ({seen[name]})"] = spec["State"]
    return results


@dataclass(frozen=True)
class Difference:
    suite: str
    test: str
    stock: str
    ours: str

    def race(self) -> str | None:
        """The known race that explains it. None explains a test that has panicked or has not run."""
        if {self.stock, self.ours} != {"passed", "failed"}:
            return None
        return RACES.get(self.suite, {}).get(self.test)

    def __str__(self) -> str:
        line = f"{self.suite}: {self.test}: {self.stock} on stock, {self.ours} on Coracle"
        return f"{line}; a known race: {self.race()}" if self.race() else line


def differences(title: str, stock: Outcome, ours: Outcome) -> list[Difference]:
    names = sorted(stock.results.keys() | ours.results.keys())
    states = ((name, stock.results.get(name, "absent"), ours.results.get(name, "absent")) for name in names)
    return [Difference(title, name, before, after) for name, before, after in states if before != after]


def row(title: str, stock: Outcome, ours: Outcome) -> str:
    """A row below HEADER. Each pair of figures is stock's and then Coracle's."""
    equal = sum(ours.results.get(name) == state for name, state in stock.results.items())
    cells = [
        title,
        str(len(stock.results)),
        f"{stock.passed()}; {ours.passed()}",
        str(equal),
        f"{stock.seconds:.1f}; {ours.seconds:.1f}",
        f"{stock.processor_seconds:.1f}; {ours.processor_seconds:.1f}",
        f"{stock.mebibytes:.0f}; {ours.mebibytes:.0f}",
    ]
    return f"| {' | '.join(cells)} |"
