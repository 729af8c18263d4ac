"""The changes of one field that are tried on a valid object. Pure."""

import copy
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from schema import Schema

Path = tuple[str | int, ...]
DROP, DUPLICATE = object(), object()
NUMBERS = {"zero": 0, "one": 1, "negative": -1, "large": 2**31 - 1}
SCALARS: dict[str, dict[str, Any]] = {
    "string": {"empty": "", "word": "bogus", "wrong": "Not valid!", "64": "a" * 64, "long": "a" * 1100},
    "bytes": {"empty": "", "word": "Ym9ndXM="},
    "bool": {"false": False, "true": True},
    "int32": NUMBERS,
    "int64": NUMBERS,
    "double": NUMBERS,
    "quantity": {"zero": "0", "negative": "-1", "fraction": "500m", "large": "1Ei"},
    "intstr": {**NUMBERS, "empty": "", "word": "bogus", "percent": "101%"},
    "time": {"old": "2001-02-03T04:05:06Z"},
    "microtime": {"old": "2001-02-03T04:05:06.000000Z"},
}
ADDRESS = re.compile(r"(\d+(?:\.\d+){3})(/\d+)?")
# The server's own, or part of the request's address.
UNTOUCHED = {("apiVersion",), ("kind",), ("metadata", "managedFields"), ("metadata", "resourceVersion")}


@dataclass(frozen=True)
class Change:
    path: Path
    name: str
    value: Any
    # True for a value that is tried for the cells and warnings that it leads to.
    is_shown: bool = False

    def __str__(self) -> str:
        steps = "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in self.path)
        return f"{steps[1:]} {self.name}"

    def is_in(self, patch: Any) -> bool:
        """True if a merge patch names the changed field."""
        try:
            for step in self.path:
                patch = patch[step]
        except (LookupError, TypeError):
            return False
        return True

    def applied(self, original: dict[str, Any]) -> dict[str, Any] | None:
        """`None` if the object lacks the place, or stays as it is."""
        changed = copy.copy(original)
        parent: Any = changed
        *steps, last = self.path
        try:
            for step in steps:
                parent[step] = copy.copy(parent[step])
                parent = parent[step]
            if self.value is DROP:
                del parent[last]
            elif self.value is DUPLICATE:
                parent[last] = [*parent[last], parent[last][0]]
            else:
                parent[last] = self.value
        except (LookupError, TypeError):
            return None
        return None if changed == original else changed


def changes(schema: Schema, kind: str, value: Any, path: Path = ()) -> Iterator[Change]:
    """Those of each field that the objects in `value` have or could have."""
    if kind.startswith("[]"):
        yield Change(path, "empty", [])
        yield Change(path, "duplicate", DUPLICATE)
        if not value:
            yield from (Change(path, f"[{name}]", [item]) for name, item in _values(kind[2:]).items())
        for index, item in enumerate(value or []):
            yield from changes(schema, kind[2:], item, (*path, index))
    elif kind.startswith("{}"):
        yield Change(path, "empty", {})
        entries = value or {}
        sample = next(iter(entries.values()), next(iter(_values(kind[2:]).values()), None))
        for name in ("empty", "word", "wrong", "long"):
            yield Change(path, f"key {name}", {**entries, SCALARS["string"][name]: sample})
        for key, entry in entries.items():
            yield Change((*path, key), "drop", DROP)
            yield from changes(schema, kind[2:], entry, (*path, key))
    else:
        if path:
            yield from (Change(path, name, other) for name, other in _values(kind).items())
            yield from (Change(path, name, other, is_shown=True) for name, other in _similar(value).items())
        members = schema.fields.get(kind, {}) if isinstance(value, dict) else {}
        for member, member_kind in members.items():
            if (place := (*path, member)) not in UNTOUCHED:
                yield Change(place, "drop", DROP)
                yield Change(place, "null", None)
                yield from changes(schema, member_kind, value.get(member), place)
                for allowed in filter(None, schema.enums.get((kind, member), [])):
                    other = [allowed] if member_kind.startswith("[]") else allowed
                    yield Change(place, f"={allowed.replace(' ', '-')}", other, is_shown=True)


def _similar(value: Any) -> dict[str, Any]:
    """The opposite of a condition's status, and the forms of an address that cause warnings."""
    if value in ("True", "False"):
        return {"opposite": str(value == "False")}
    if isinstance(value, str) and (address := ADDRESS.fullmatch(value)):
        return {"zeros": f"0{value}", "uppercase": "FD00::/64" if address[2] else "FD00::1"}
    return {}


def _values(kind: str) -> dict[str, Any]:
    return SCALARS.get(kind, {"empty": [] if kind.startswith("[]") else {}})
