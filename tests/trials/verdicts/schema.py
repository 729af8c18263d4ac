"""The schema table of `lib/kubernetes`, as far as the generator needs it."""

import json
from dataclasses import dataclass, field
from pathlib import Path

TABLES = Path(__file__).resolve().parents[3] / "lib/kubernetes/generated"


@dataclass
class Schema:
    # The type of each field of each definition: a word, a definition, or `[]` or `{}` before one.
    fields: dict[str, dict[str, str]] = field(default_factory=dict)
    # The definition of each `group/version/Kind`.
    kinds: dict[str, str] = field(default_factory=dict)
    # The allowed values of a definition's field.
    enums: dict[tuple[str, str], list[str]] = field(default_factory=dict)

    def of(self, api_version: str, kind: str) -> str:
        """Empty for a custom resource."""
        return self.kinds.get(f"{api_version}/{kind}" if "/" in api_version else f"/{api_version}/{kind}", "")


def read() -> Schema:
    schema = Schema()
    for block in (TABLES / "schema.txt").read_text().split("\n# ")[1:]:
        heading, *lines = block.splitlines()
        name, *kinds = heading.split()
        package = name.rpartition(".")[0]
        schema.kinds |= dict.fromkeys(kinds, name)
        schema.fields[name] = {}
        for line in lines:
            member, _, kind, *_ = line.split()
            element = kind.lstrip("[]{}")
            prefix = kind.removesuffix(element)
            schema.fields[name][member] = prefix + (package + element if element.startswith(".") else element)
    for line in (TABLES / "enums.txt").read_text().splitlines():
        if not line.startswith("#"):
            name, member, values = line.split(" ", 2)
            schema.enums[name, member] = json.loads(values)
    return schema
