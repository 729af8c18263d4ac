"""The valid objects from which requests are generated: those of `seeds/`, and their states in `states.yaml`."""

import json
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from typing import Any

from changes import Change, changes
from schema import Schema

HERE = Path(__file__).resolve().parent


@dataclass
class Seed:
    valid: dict[str, Any]
    # For a state: its name, and the patch that made it from a seed.
    state: str = ""
    patch: dict[str, Any] = field(default_factory=dict)
    # Objects that exist while the seed is tried.
    beside: list[dict[str, Any]] = field(default_factory=list)

    def __str__(self) -> str:
        return f"{self.valid['kind']}/{self.state or self.valid['metadata']['name']}"

    def changes(self, schema: Schema) -> list[Change]:
        found = changes(schema, schema.of(self.valid["apiVersion"], self.valid["kind"]), self.valid)
        if self.state:
            # The seed itself tries the other fields, and the bounds of these.
            return [one for one in found if one.is_in(self.patch) and one.name not in ("null", "wrong", "64", "long", "key long")]
        # All kinds share the rules of the rest of the metadata, which the seeds with labels try.
        is_tried = "labels" in self.valid["metadata"]
        return [one for one in found if is_tried or one.path[0] != "metadata" or one.path[1:2] == ("name",)]


def seeds() -> list[Seed]:
    """Each seed is followed by its states."""
    [states] = documents(HERE / "states.yaml")
    found = []
    for path in sorted(HERE.glob("seeds/*.yaml")):
        for valid in documents(path):
            seed = Seed(valid, beside=valid.pop("beside", []))
            found.append(seed)
            for name, patch in states.pop(str(seed), {}).items():
                beside = patch.pop("beside", [])
                found.append(Seed(merged(valid, patch), name, patch, beside))
    if states:
        raise LookupError(f"states.yaml names seeds that do not exist: {list(states)}")
    return found


def documents(path: Path) -> list[Any]:
    # Anchors share their parts.
    return [json.loads(json.dumps(one)) for one in import_module("yaml").safe_load_all(path.read_text())]


def merged(value: Any, patch: Any) -> Any:
    """Applies a JSON merge patch."""
    if not isinstance(value, dict) or not isinstance(patch, dict):
        return patch
    result = value | {key: merged(value.get(key), part) for key, part in patch.items()}
    return {key: part for key, part in result.items() if part is not None}
