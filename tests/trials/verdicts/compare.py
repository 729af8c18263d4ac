"""The disagreements between two servers' answers, and those that the manual lists. Pure."""

import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent


@dataclass
class Known:
    # Searched in the line of a disagreement.
    pattern: re.Pattern[str]
    # Words of docs/reference/differences.md.
    words: str


def known() -> list[Known]:
    """Each entry of known.txt is the manual's words, and its patterns on indented lines."""
    entries, words = [], ""
    for line in (HERE / "known.txt").read_text().splitlines():
        if line.startswith(" "):
            entries.append(Known(re.compile(line.strip()), words))
        elif line and not line.startswith("#"):
            words = line
    return entries


def disagreements(stock: dict[str, Any], ours: dict[str, Any]) -> Iterator[str]:
    """A line for each. A request that only one server got follows from another disagreement."""
    for request in stock.keys() & ours.keys():
        (expected, theirs), (code, own) = stock[request], ours[request]
        if expected == 500 and code < 500:
            continue  # Upstream has panicked.
        if expected != code:
            yield f"{request} => {code}, not {expected}: {own if code >= 300 else theirs if expected >= 300 else ''}"
        elif code < 300:
            yield from (f"{request} => {one}" for one in different_parts(theirs, own))
    for one, other, side in ((stock, ours, "Coracle"), (ours, stock, "upstream")):
        yield from (f"{request} => only by {side}" for request in one.keys() - other.keys() if request.endswith(" served"))


def different_parts(theirs: dict[str, Any], own: dict[str, Any]) -> Iterator[str]:
    for part, words in (("object", "another object"), ("columns", "other columns"), ("row", "another row")):
        yield from (f"{words}: {one}" for one in differences(theirs.get(part, ...), own.get(part, ...), ""))
    expected = Counter(theirs.get("warning", []))
    given = Counter(own.get("warning", []))
    yield from (f"no warning: {one}" for one in expected - given)
    yield from (f"a further warning: {one}" for one in given - expected)


def differences(theirs: Any, own: Any, path: str) -> Iterator[str]:
    if isinstance(theirs, dict) and isinstance(own, dict):
        for key in sorted(theirs.keys() | own.keys()):
            yield from differences(theirs.get(key, ...), own.get(key, ...), f"{path}.{key}")
    elif isinstance(theirs, list) and isinstance(own, list) and len(theirs) == len(own):
        for index, pair in enumerate(zip(theirs, own, strict=True)):
            yield from differences(*pair, f"{path}[{index}]")
    elif theirs != own:
        own, theirs = ("absent" if value is ... else repr(value)[:80] for value in (own, theirs))
        yield f"{path} is {own}, not {theirs}"
