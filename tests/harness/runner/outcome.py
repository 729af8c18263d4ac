"""The outcome of a run of nextest, in which a test that cannot run counts as skipped."""

import re
from dataclasses import dataclass, field
from xml.etree import ElementTree

TESTS_FAILED = 100  # nextest's exit code.
PANIC = re.compile(r"^thread .* panicked at .*:\n(.*)", re.MULTILINE)
CANNOT_RUN = "cannot run: "
SLOWEST = 10
# An interrupted run has "3/10 tests run".
COMPLETE = re.compile(r"\] (\d+) tests? run:")


@dataclass
class Outcome:
    passed: int = 0
    skipped: dict[str, list[str]] = field(default_factory=dict)  # Names by reason.
    failed: dict[str, str] = field(default_factory=dict)  # Output by name.
    ignored: list[str] = field(default_factory=list)
    seconds: dict[str, float] = field(default_factory=dict)  # By name.

    @property
    def skips(self) -> int:
        return sum(map(len, self.skipped.values()))

    def error(self, code: int, summary: str, *, strict: bool) -> str | None:
        """Why the run has failed, given nextest's exit code and summary line."""
        unsuccessful = len(self.failed) + self.skips
        complete = COMPLETE.search(summary)
        if code != (TESTS_FAILED if unsuccessful else 0):
            return f"nextest exited with code {code}"
        if not complete or int(complete[1]) != self.passed + unsuccessful:
            return "nextest did not run all tests"
        if self.failed:
            return "tests failed"
        if self.skipped and strict:
            return "CI is set, so every test has to run"
        return None if self.passed else "no test could run"

    def report(self) -> str:
        lines = []
        if len(self.seconds) > SLOWEST:
            slowest = sorted(self.seconds.items(), key=lambda entry: -entry[1])[:SLOWEST]
            lines += ["the slowest tests:", *(f"{seconds:8.1f} s  {name}" for name, seconds in slowest)]
        if self.ignored:
            lines.append(f"ignored, run by long trials (tests/README.md) or by another test ({len(self.ignored)}):")
            lines += [f"    {name}" for name in sorted(self.ignored)]
        for reason, names in sorted(self.skipped.items()):
            lines += [f"skipped, {reason} ({len(names)}):", *(f"    {name}" for name in sorted(names))]
        lines += [f"\n--- {name}\n{output}" for name, output in self.failed.items()]
        lines += [f"FAIL {name}" for name in self.failed]
        ignored = f", {len(self.ignored)} ignored" if self.ignored else ""
        lines.append(f"\n{self.passed} passed, {len(self.failed)} failed, {self.skips} skipped{ignored}")
        lines += [f"{len(names):6} skipped: {reason}" for reason, names in sorted(self.skipped.items())]
        return "\n".join(lines)


def parse(junit: bytes) -> Outcome:
    outcome = Outcome()
    for case in ElementTree.fromstring(junit).iter("testcase"):
        name = f"{case.get('classname')} {case.get('name')}"
        outcome.seconds[name] = float(case.get("time", "0"))
        failures = case.findall("failure") + case.findall("error")
        if not failures:
            outcome.passed += case.find("skipped") is None
            continue
        kind, errors = failures[0].get("type", ""), case.findtext("system-err", "")
        # Only the first panic counts: a test that has failed already is not skipped. Nor is one that hangs or aborts.
        panic = PANIC.search(errors)
        if kind.startswith("test failure") and panic and panic[1].startswith(CANNOT_RUN):
            outcome.skipped.setdefault(panic[1].removeprefix(CANNOT_RUN), []).append(name)
        else:
            outcome.failed[name] = "\n".join([kind, case.findtext("system-out", ""), errors or failures[0].text or ""])
    return outcome
