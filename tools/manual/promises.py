"""The comparison of tests/promises.toml with the guarantees and advisories of the manual, and with the tests that exist."""

import re
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

TABLE = "tests/promises.toml"
GUARANTEES = "docs/reference/guarantees.md"
ADVISORIES = "docs/reference/advisories.md"
ADVISORY_ID = re.compile(r"CVE-\d+-\d+|GHSA(?:-\w{4}){3}")

Entry = dict[str, Any]


def guarantees(page: str) -> Iterator[str]:
    """Each list item or table row on one line, except for those under a heading "Not guaranteed"."""
    for section in re.split(r"(?m)^#+ ", page):
        if not section.startswith("Not guaranteed"):
            for item in re.findall(r"(?m)^[-*|] (.*(?:\n +.*)*)", section):
                yield " ".join(item.replace("**", "").split())


def guarantee_faults(page: str, entries: list[Entry]) -> Iterator[str]:
    promised = list(guarantees(page))
    openings = tuple(entry["begins"] for entry in entries)
    for text in promised:
        if not text.startswith(openings):
            yield f"{GUARANTEES}: {TABLE} has no entry for: {text}"
    for opening in openings:
        if (count := sum(text.startswith(opening) for text in promised)) != 1:
            yield f"{TABLE}: expected one guarantee that begins with {opening!r}, found {count}"


def advisory_faults(page: str, entries: list[Entry]) -> Iterator[str]:
    listed = set(ADVISORY_ID.findall(page))
    entered = {advisory for entry in entries for advisory in entry["ids"]}
    for advisory in sorted(listed - entered):
        yield f"{ADVISORIES}: {TABLE} has no entry for {advisory}"
    for advisory in sorted(entered - listed):
        yield f"{TABLE}: {advisory} is not in {ADVISORIES}"


def exists(root: Path, test: str) -> bool:
    """True if FILE::FUNCTION is a Rust test, or FILE has one. Trials and benchmarks are programs, and only have to exist."""
    name, _, function = test.partition("::")
    file = root / name
    if not file.is_file():
        return False
    if not function and (file.suffix != ".rs" or name.startswith("tests/bench/")):
        return True
    functions = re.findall(r"#\[(?:tokio::)?test\b.*\n(?:\s*#\[.*\n)*\s*(?:async )?fn (\w+)", file.read_text())
    return function in functions if function else bool(functions)


def faults(root: Path) -> Iterator[str]:
    table = tomllib.loads((root / TABLE).read_text())
    yield from guarantee_faults((root / GUARANTEES).read_text(), table["guarantee"])
    yield from advisory_faults((root / ADVISORIES).read_text(), table["advisory"])
    for entry in table["guarantee"] + table["advisory"]:
        if not entry.get("tests") and not entry.get("untested"):
            yield f"{TABLE}: {entry.get('begins') or entry['ids']!r} needs `tests`, or a reason in `untested`"
        for test in entry.get("tests", []):
            if not exists(root, test):
                yield f"{TABLE}: there is no test {test}"
