"""Writes whose outcome is recorded, and bursts of changes."""

import json
import random

from lab.api import ERRORS, Refusal
from lab.node import Node

from .api import NAMESPACE, WIDGETS, Api
from .checks import Object, Write
from .widgets import type_of

# Changes that a watch takes from the server's cache at once: BATCH_CHANGES in apiserver/core/src/cache/ring.rs.
BATCH = 64
BURST_EVENTS, BURST_MAPS = 100, 16


def _metadata(name: str, purpose: str, number: int) -> Object:
    return {"metadata": {"name": name, "labels": {purpose: "", "side": ("left", "right")[number % 2]}}}


class Writer:
    """Creates objects at one server, moves each into or out of the informers' selector, and deletes some."""

    def __init__(self, name: str, api: Api, seed: int, resource: str = "configmaps") -> None:
        self._name, self._api, self._dice = name, api, random.Random(f"{seed} {name}")
        self._resource = resource
        self._type = type_of(resource) if resource in WIDGETS else {}
        # The PUT of a custom object would need its resource version.
        self._update = "PATCH" if resource in WIDGETS else "PUT"
        self.history: dict[str, list[Write]] = {}

    def step(self) -> None:
        """An object gets no write after one that failed, since that one may still take effect."""
        number = len(self.history)
        name = f"{self._name}-{number}"
        writes = self.history[name] = []
        plan = [("POST", "", "created"), (self._update, f"/{name}", "updated"), ("DELETE", f"/{name}", None)]
        for turn, (method, rest, value) in enumerate(plan[: self._dice.randint(1, len(plan))]):
            body = self._type | _metadata(name, "recorded", number + turn) | {"data": {"value": value}}
            try:
                self._api.call(method, self._resource, rest, body if value else None)
            except ERRORS as error:
                if not (isinstance(error, Refusal) and error.code < 500):
                    writes.append(Write(value, acknowledged=False))
                return
            writes.append(Write(value, acknowledged=True))

    def finished(self) -> set[str]:
        """The objects with an acknowledged write, without the last, which may get more."""
        return {name for name, writes in list(self.history.items())[:-1] if writes and writes[0].acknowledged}


def recorded_values(api: Api) -> dict[str, list[str | None]]:
    """By name, the value of a ConfigMap after each of its changes in the journal."""
    path = f"/apis/history.coracle.io/v1/namespaces/{NAMESPACE}/changes?all=true&values=true&limit=1000"
    values: dict[str, list[str | None]] = {}
    page = api.get(path)
    while True:
        for change in page["items"]:
            if change["resource"] == "configmaps":
                values.setdefault(change["name"], []).insert(0, change.get("after", {}).get("data", {}).get("value"))
        if "before" not in page:
            return values
        page = api.get(f"{path}&before={page['before']}")


def burst(api: Api, node: Node, name: str) -> None:
    """Many changes in a row, and then more than a batch in one revision.

    Only the end of a lease makes such a revision. That of Events lasts an hour, so it is revoked instead.
    """
    for number in range(BURST_MAPS):
        api.call("POST", "configmaps", body=_metadata(f"{name}-{number}", "burst", number))
    api.call("DELETE", "configmaps", "?labelSelector=burst")
    about = {"involvedObject": {"kind": "Service", "namespace": NAMESPACE, "name": "web"}, "reason": "Burst"}
    for number in range(BURST_EVENTS):
        api.call("POST", "events", body=_metadata(f"{name}-{number}", "burst", number) | about)
    stored = json.loads(node.ctl("get", "--prefix", f"/registry/events/{NAMESPACE}/{name}-", "-w", "json"))
    for lease in {pair["lease"] for pair in stored.get("kvs", [])}:
        node.ctl("lease", "revoke", f"{lease:x}")
