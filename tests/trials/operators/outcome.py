"""The results and costs of one run of a suite, and the comparison of two."""

from collections import Counter
from dataclasses import dataclass
from typing import Any

HEADER = (
    "| suite | tests | passed | equal results | time, s | servers' processor time, s | servers' memory, MiB |\n"
    "|---|---|---|---|---|---|---|"
)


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


def differences(stock: Outcome, ours: Outcome) -> list[str]:
    names = sorted(stock.results.keys() | ours.results.keys())
    states = ((name, stock.results.get(name, "absent"), ours.results.get(name, "absent")) for name in names)
    return [f"{name}: {before} on stock, {after} on Coracle" for name, before, after in states if before != after]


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
