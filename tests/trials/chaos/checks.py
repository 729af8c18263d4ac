"""The checkers: pure functions from observations to violations, one line each."""

import itertools
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

Object = dict[str, Any]
# The uid and resource version of each object, by namespace and name.
View = dict[str, tuple[str, int]]
Span = tuple[float, float]


@dataclass(frozen=True)
class Write:
    """A write that was acknowledged, or whose outcome is unknown. The value `None` deletes."""

    value: str | None
    acknowledged: bool


def lost_writes(history: Mapping[str, Sequence[Write]], stored: Mapping[str, str]) -> list[str]:
    """An object has its last acknowledged value, or that of a later write with an unknown outcome."""
    found = []
    for name in sorted(history.keys() | stored.keys()):
        allowed: list[str | None] = [None]
        for write in history.get(name, []):
            allowed = [write.value] if write.acknowledged else [*allowed, write.value]
        if stored.get(name) not in allowed:
            found.append(f"{name} is {stored.get(name)}, but has to be one of {allowed}")
    return found


def unrecorded(
    history: Mapping[str, Sequence[Write]], recorded: Mapping[str, Sequence[str | None]], forgettable: Container[str] = ()
) -> list[str]:
    """The journal has each acknowledged write of an object once and in order, and may have a last one that failed.

    It may lack any of a forgettable object.
    """
    found = []
    for name, writes in sorted(history.items()):
        allowed = [[write.value for write in writes if write.acknowledged], [write.value for write in writes]]
        values, remaining = list(recorded.get(name, [])), iter(allowed[1])
        if values not in allowed and not (name in forgettable and all(value in remaining for value in values)):
            found.append(f"{name} has the changes {values}, not {allowed[0]}")
    return found


def key_of(one: Object) -> str:
    return f"{one['metadata'].get('namespace', '')}/{one['metadata']['name']}"


def view_of(objects: Iterable[Object]) -> View:
    return {key_of(one): (one["metadata"]["uid"], int(one["metadata"]["resourceVersion"])) for one in objects}


def differences(view: View, fresh: View) -> list[str]:
    found = [f"keeps {key}, which is gone" for key in view.keys() - fresh.keys()]
    found += [f"lacks {key}" for key in fresh.keys() - view.keys()]
    found += [f"has {key} as {view[key]}, not {fresh[key]}" for key in view if fresh.get(key, view[key]) != view[key]]
    return sorted(found)


def omissions(listed: Iterable[Object], lasting: Sequence[str]) -> list[str]:
    """A list has every object that nobody deletes. A later list would mend a view, but too late for an operator."""
    missing = set(lasting) - {one["metadata"]["name"] for one in listed}
    return [f"listed only {len(lasting) - len(missing)} of {len(lasting)} lasting objects"] if missing else []


def unconverted(objects: Iterable[Object], version: str) -> list[str]:
    return [f"got {key_of(one)} in {one['apiVersion']}" for one in objects if one["apiVersion"] != version]


def misfits(view: View, reached: int, kind: str, one: Object) -> list[str]:
    """Why an event cannot follow a view. This shows a gap even if a later list mends the view."""
    key, version = key_of(one), int(one["metadata"]["resourceVersion"])
    if kind == "DELETED" and version == reached:
        return []  # All but the last deletion of a revision carry the version before it, and can be repeated.
    if version < reached or (key in view and version <= view[key][1]):
        return [f"got {kind} of {key} at version {version} after version {reached}"]
    if (kind == "ADDED") == (key in view):
        return [f"got {kind} of {key} at version {version}, which it {'has' if key in view else 'lacks'}"]
    return []


def outages(answers: Iterable[float], during: Span, excused: Iterable[Span], limit: float) -> list[Span]:
    """Spans longer than the limit with neither an answer nor an excuse."""
    begin, end = during
    covered = sorted([(begin, begin), (end, end), *((at, at) for at in answers if begin < at < end), *excused])
    reached = itertools.accumulate((last for _, last in covered), max)
    return [(last, first) for last, (first, _) in zip(reached, covered[1:]) if first - last > limit]


def has(one: Object, condition: str) -> bool:
    conditions = one.get("status", {}).get("conditions") or []
    return any(found["type"] == condition and found["status"] == "True" for found in conditions)


def unsettled(world: Mapping[str, Sequence[Object]], hosts: Sequence[str]) -> list[str]:
    """What keeps the workload's objects, by resource, from their final state. Finished Jobs get deleted."""
    ready = {
        node["metadata"]["name"] for node in world["nodes"] if has(node, "Ready") and not node["spec"].get("taints")
    }
    found = [f"node {name} is not ready, or has a taint" for name in hosts if name not in ready]
    for resource in ("jobs", "persistentvolumeclaims", "persistentvolumes"):
        found += [f"{resource} {key_of(one)} is left: {one.get('status')}" for one in world[resource]]
    for one in world["deployments"]:
        wanted = dict.fromkeys(["replicas", "updatedReplicas", "availableReplicas"], one["spec"]["replicas"])
        if not (wanted | {"observedGeneration": one["metadata"]["generation"]}).items() <= one["status"].items():
            found.append(f"deployment {key_of(one)} is not rolled out: {one['status']}")
    serving = []
    for pod in world["pods"]:
        is_final = "deletionTimestamp" not in pod["metadata"] and "job-name" not in pod["metadata"]["labels"]
        if is_final and has(pod, "Ready"):
            serving.append(pod)
        elif not (is_final and pod["status"]["phase"] in ("Failed", "Succeeded")):  # Evicted pods stay, as upstream.
            found.append(f"pod {key_of(pod)} on {pod['spec'].get('nodeName')} is {pod['status']['phase']}, not serving")
    steady = sorted(pod["spec"]["nodeName"] for pod in serving if pod["metadata"]["labels"]["app"] == "steady")
    if steady != sorted(hosts):
        found.append(f"the DaemonSet serves on {steady}")
    endpoints = [endpoint for one in world["endpointslices"] for endpoint in one.get("endpoints") or []]
    listed = sorted(endpoint["addresses"][0] for endpoint in endpoints if endpoint["conditions"].get("ready"))
    if listed != (addresses := sorted(pod["status"]["podIP"] for pod in serving)):
        found.append(f"the Service has the endpoints {listed}, but its pods have {addresses}")
    return found
