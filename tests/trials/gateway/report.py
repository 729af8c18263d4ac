"""The verdict on the suite's output and report. The functions print the counts, and return the problems."""

import re
from collections.abc import Sequence

# By profile: how many core and extended tests must pass. The core tests are all that the suite has.
NEEDED = {"GATEWAY-HTTP": (36, 56), "GATEWAY-GRPC": (14, 10), "GATEWAY-TLS": (19, 15), "GATEWAY-TCP": (18, 10)}


def of_tests(output: str, wanted: Sequence[str]) -> list[str]:
    results = {name: result for result, name in re.findall(r"--- (PASS|FAIL|SKIP): TestConformance/(\w+) \(", output)}
    passed, failed, skipped = ([name for name in results if results[name] == result] for result in ("PASS", "FAIL", "SKIP"))
    print(f"{len(passed)} tests passed, {len(failed)} failed, {len(skipped)} skipped", flush=True)
    missing = [f"{name} {'was skipped' if name in skipped else 'did not run'}" for name in wanted if name not in passed + failed]
    return [f"{name} failed" for name in failed] + missing


def _counts(profile: str, level: str) -> tuple[int, int]:
    """Passed and failed tests."""
    found = re.search(rf"(?s)\b{level}:\n.*?Failed: (\d+)\s+Passed: (\d+)", profile)
    return (int(found[2]), int(found[1])) if found else (0, 0)


def of_profiles(report: str) -> list[str]:
    # The keys are sorted, so a profile begins with `core`.
    profiles, problems = re.split(r"(?m)^- (?=core:)", report), []
    for name, needed in NEEDED.items():
        profile = next((text for text in profiles if f"  name: {name}\n" in text), "")
        cells = []
        for level, least in zip(("core", "extended"), needed):
            passed, failed = _counts(profile, level)
            cells.append(f"{level}: {passed:2} passed, {failed:2} failed")
            if passed < least:
                problems.append(f"{name} has passed {passed} {level} tests, and needs {least}")
        print(f"{name:14}{'    '.join(cells)}", flush=True)
    return problems
