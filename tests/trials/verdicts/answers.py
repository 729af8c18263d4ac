"""The requests for a seed, and a server's answers without what differs from run to run."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Any

from changes import Change, changes
from schema import Schema
from server import Server

from lab import Failure, until

# The status code, and the object or the error's message.
Answer = tuple[int, Any]
SEEDS = Path(__file__).resolve().parent / "seeds"
UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
RECENT = re.compile(r"20[2-9]\d-\d\d-\d\dT[\d:.]+Z")
# Seeds name addresses and ports outside of these, so that only allocated ones are masked.
ALLOCATED = re.compile(r'"10\.9[67]\.\d+\.\d+"|(?<=[nN]odePort": )3\d{4}')
# Text in the last status that the server itself writes.
SETTLED = {"CustomResourceDefinition": "InitialNamesAccepted", "APIService": "Available", "FlowSchema": "Dangling"}


@dataclass
class Seed:
    valid: dict[str, Any]

    def __str__(self) -> str:
        return f"{self.valid['kind']}/{self.valid['metadata']['name']}"

    def changes(self, schema: Schema) -> list[Change]:
        found = changes(schema, schema.of(self.valid["apiVersion"], self.valid["kind"]), self.valid)
        # All kinds share the rules of the rest of the metadata, which the seeds with labels try.
        is_tried = "labels" in self.valid["metadata"]
        return [one for one in found if is_tried or one.path[0] != "metadata" or one.path[1:2] == ("name",)]


def seeds() -> list[Seed]:
    yaml = import_module("yaml")
    documents = [one for path in sorted(SEEDS.glob("*.yaml")) for one in yaml.safe_load_all(path.read_text())]
    # Anchors share their parts.
    return [Seed(json.loads(json.dumps(document))) for document in documents]


def answers(server: Server, schema: Schema, seed: Seed) -> Iterator[tuple[str, Answer]]:
    """Dry runs of a create, and then of an update and a status update of the stored seed."""
    found = server.collection(seed.valid["apiVersion"], seed.valid["kind"])
    if not found:
        yield f"{seed} served", (404, None)
        return
    collection, has_status = found

    def tries(verb: str, method: str, path: str, base: dict[str, Any]) -> Iterator[tuple[str, Answer]]:
        yield f"{seed} {verb} unchanged", steady(*server.ask(method, f"{path}?dryRun=All", base))
        for change in seed.changes(schema):
            is_status = change.path[0] == "status"
            if (is_status == (verb == "status") or not has_status) and (changed := change.applied(base)):
                yield f"{seed} {verb} {change}", steady(*server.ask(method, f"{path}?dryRun=All", changed))

    yield from tries("create", "POST", collection, seed.valid)
    code, created = server.ask("POST", collection, seed.valid)
    # Without these, a failure here would only take the requests below out of the comparison.
    yield f"{seed} stored", (code, None)
    if code != 201:
        if server.is_oracle and server.minor == server.NEWEST:
            raise Failure(f"the seed {seed} is invalid: {created['message']}")
        return
    path = f"{collection}/{seed.valid['metadata']['name']}"
    code, stored = server.ask("GET", path)
    yield f"{seed} read", (code, None)
    if code != 200:  # A review.
        return
    if condition := SETTLED.get(seed.valid["kind"]):
        stored = until("its status", lambda: server.ask("GET", path)[1], lambda found: condition in json.dumps(found))
    stored["metadata"].pop("managedFields", None)
    yield from tries("update", "PUT", path, stored)
    if has_status and "status" in seed.valid:
        yield from tries("status", "PUT", f"{path}/status", {**stored, "status": seed.valid["status"]})


def steady(code: int, body: dict[str, Any]) -> Answer:
    if code >= 300:
        return code, " ".join(body.get("message", "").split())[:600]
    metadata = body.get("metadata", {})
    for name in ("resourceVersion", "managedFields"):
        metadata.pop(name, None)
    if (prefix := metadata.get("generateName")) and metadata.get("name", "").startswith(prefix[:58]):
        metadata["name"] = "GENERATED"
    text = ALLOCATED.sub('"ALLOCATED"', RECENT.sub("NOW", UID.sub("UID", json.dumps(body))))
    return code, json.loads(text)
