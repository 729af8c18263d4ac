"""A response without what differs from run to run. Pure."""

import json
import re
from typing import Any

# The status code, and the error's message or the parts of a success: `object`, `columns`, `row` and `warning`.
Answer = tuple[int, Any]
UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
RECENT = re.compile(r"20[2-9]\d-\d\d-\d\dT[\d:.]+Z")
# Seeds name addresses and ports outside of these, so that only allocated ones are masked.
ALLOCATED = re.compile(r'"10\.9[67]\.\d+\.\d+"|(?<=odePort": )3\d{4}(?!\d)')
PORT_CELL = re.compile(r"(?<=:)3\d{4}(?=/)")
# Other times in seeds are years ago.
SHORT_AGE = re.compile(r"(\d+[ms])+")
AGE_COLUMNS = ("Age", "TimeAdded")


def steady(code: int, body: dict[str, Any], warnings: list[str], generation: int = 1) -> Answer:
    """`body` is an object or its table. Generations count from the stored `generation`, so that a difference is reported once."""
    if code >= 300:
        return code, " ".join(body.get("message", "").split())[:600]
    # Upstream finds some warnings in the random order of a map.
    parts: dict[str, Any] = {"warning": sorted(warnings)}
    if body.get("kind") == "Table":
        [row] = body["rows"]
        parts["row"] = cells(body, row)
        body = row["object"]
    metadata = {key: value for key, value in body.get("metadata", {}).items() if key not in ("resourceVersion", "managedFields")}
    if "generation" in metadata:
        metadata["generation"] -= generation - 1
    parts["object"] = {**body, "metadata": metadata}
    text = json.dumps(parts)
    if (prefix := metadata.get("generateName")) and metadata.get("name", "").startswith(prefix[:58]):
        text = text.replace(metadata["name"], "GENERATED")
    return code, masked(text)


def steady_table(code: int, table: dict[str, Any], names: list[str]) -> Answer:
    """The columns of a table, and the rows of the objects with these names in their order."""
    if code >= 300 or table["kind"] != "Table":
        return code, {}
    columns = [f"{one['name']} {one['type']} format={one['format']} priority={one['priority']}" for one in table["columnDefinitions"]]
    rows = [cells(table, row) for row in table["rows"] if row["object"]["metadata"]["name"] in names]
    return code, masked(json.dumps({"columns": columns, "row": rows}))


def cells(table: dict[str, Any], row: dict[str, Any]) -> dict[str, Any]:
    named = dict(zip((column["name"] for column in table["columnDefinitions"]), row["cells"], strict=False))
    for name in AGE_COLUMNS:
        if SHORT_AGE.fullmatch(named.get(name) or ""):
            named[name] = "RECENT"
    if "Port(s)" in named:
        named["Port(s)"] = PORT_CELL.sub("ALLOCATED", named["Port(s)"])
    return {**named, "conditions": row.get("conditions", [])}


def masked(text: str) -> Any:
    return json.loads(ALLOCATED.sub('"ALLOCATED"', RECENT.sub("NOW", UID.sub("UID", text))))
