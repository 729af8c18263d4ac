"""The trial of one template, in a namespace of its own."""

import json

from lab import Failure, until
from lab.cluster import Cluster

from .sources import Object
from .stand_ins import POD

STARTING = {"ContainerCreating", "PodInitializing"}


def obstacle(cluster: Cluster, namespace: str, objects: list[Object], timeout: float) -> str | None:
    """The reason why the pod among the objects does not start. They are gone afterwards, and its host ports free."""
    cluster.kubectl(f"create namespace {namespace}")
    until("the default account", lambda: cluster.get(f"--namespace={namespace} serviceaccount default"))
    listed = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
    try:
        cluster.kubectl(f"create --namespace={namespace} --filename=-", stdin=listed)
    except Failure as refusal:
        said = str(refusal).partition("--filename=-: ")[2].splitlines()
        errors = [line for line in said if not line.endswith(" created") and not line.startswith("Warning:")]
        reason: str | None = " ".join(errors) or str(refusal)
    else:
        reason = _follow(cluster, namespace, timeout)
    # The pod goes first, since its claims wait for it.
    cluster.kubectl(f"delete --namespace={namespace} --ignore-not-found --now pod/{POD}")
    cluster.kubectl(f"delete --namespace={namespace} --wait=false --filename=-", stdin=listed, check=False)
    return reason


def _follow(cluster: Cluster, namespace: str, timeout: float) -> str | None:
    def status() -> Object:
        return dict(cluster.get(f"--namespace={namespace} pod {POD}")["status"])

    try:
        seen = until("the pod", status, lambda seen: _has_started(seen) or _fault(seen), timeout=timeout)
    except Failure:
        # Volumes and sandboxes are tried again without end, and only events tell why.
        events = cluster.get(f"--namespace={namespace} events --field-selector=type=Warning")["items"]
        warnings = dict.fromkeys(f"{event['reason']}: {event['message']}" for event in events)
        return "; ".join([f"{status()['phase']} after {timeout:g} s", *warnings])
    return _fault(seen)


def _has_started(status: Object) -> bool:
    containers = status.get("containerStatuses", [])
    return bool(containers) and all("running" in container["state"] for container in containers)


def _fault(status: Object) -> str | None:
    """The first fault that waiting does not mend."""
    for container in status.get("initContainerStatuses", []) + status.get("containerStatuses", []):
        for state in [container.get("lastState", {}), container["state"]]:
            ended, waiting = state.get("terminated", {}), state.get("waiting", {})
            if ended.get("exitCode"):
                message = ended.get("message") or f"exit status {ended['exitCode']}"
                return f"container {container['name']}: {ended.get('reason')}: {message}"
            if waiting.get("reason") not in {None, *STARTING}:
                return f"container {container['name']}: {waiting['reason']}: {waiting.get('message')}"
    return f"{status.get('reason')}: {status.get('message')}" if status.get("phase") == "Failed" else None
