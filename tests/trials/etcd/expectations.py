"""The comparison of results with expected.txt, whose first lines describe its form."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

FILE = Path(__file__).with_name("expected.txt")

# "pass", "fail" or "skip", by the name of a test or subtest with its package: e2e/TestName/subtest.
Results = dict[str, str]


@dataclass(frozen=True)
class Expectation:
    results: Sequence[str]
    pattern: str

    def covers(self, name: str) -> bool:
        return fnmatchcase(name, self.pattern) or fnmatchcase(name, f"{self.pattern}/*")


def parse(text: str, tools: str) -> list[Expectation]:
    expected = []
    for line in text.splitlines():
        if line and not line.startswith("#"):
            results, pattern, *only_with = line.split()
            if not {*results.split("|")} <= {"pass", "fail"} or only_with not in ([], ["stock"], ["ours"]):
                raise ValueError(f"{FILE.name} has a malformed line: {line}")
            if only_with in ([], [tools]):
                expected.append(Expectation(results.split("|"), pattern))
    return expected


def load(tools: str) -> list[Expectation]:
    return parse(FILE.read_text(), tools)


def fails_as_a_whole(expected: Sequence[Expectation], test: str) -> bool:
    return any(line.results == ["fail"] and line.covers(test) for line in expected)


def skipped(results: Results) -> list[str]:
    """Without subtests."""
    return [name for name, result in results.items() if result == "skip" and name.count("/") == 1]


def summary(results: Results) -> str:
    counts = Counter(result for name, result in results.items() if name.count("/") == 1)
    return f"{counts['pass']} tests passed, {counts['fail']} failed, {counts['skip']} skipped"


def surprises(expected: Sequence[Expectation], results: Results) -> list[str]:
    problems = []
    for name, result in results.items():
        lines = [line for line in expected if fnmatchcase(name, line.pattern)]
        if lines:
            problems += [f"{name}: {result}, but listed as {line.results[0]}" for line in lines if result not in line.results]
        elif result == "fail" and not any(line.covers(name) for line in expected):
            # A test fails with its subtests, which are judged themselves.
            subtests = [outcome for other, outcome in results.items() if other.startswith(f"{name}/")]
            if "fail" not in subtests:
                problems.append(f"{name}: {result}")
    return problems


def unused(expected: Sequence[Expectation], results: Results) -> list[str]:
    patterns = [line.pattern for line in expected]
    return [f"{pattern} is listed, but did not run" for pattern in patterns if not any(fnmatchcase(name, pattern) for name in results)]
