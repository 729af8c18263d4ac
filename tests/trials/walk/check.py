"""The check after a step: write to a cluster, observe it, and ask the judge."""

import json
from collections.abc import Sequence

from lab import Failure, until
from lab.api import ERRORS

from . import shop
from .api import Api
from .cluster import NOTES, Cluster
from .judge import judge
from .machine import FOREIGN_CONTEXT, TOKEN
from .model import Database, Fate, Observation
from .named import Named

# Each check creates a Secret, and deletes those beyond this number, so that a long walk does not slow down.
MAX_SECRETS = 20


def condemn(subject: str, violations: Sequence[str]) -> None:
    if violations:
        raise Failure("\n    ".join([f"{subject}:", *violations]))


def check(cluster: Cluster) -> None:
    name = cluster.machine.unique(cluster.role)
    _write_secret(cluster, name)
    if isinstance(cluster, Named):
        _read_through_context(cluster, name)
    lists = [cluster.ask("the Secrets", shop.secrets) for _ in cluster.addresses()]
    if cluster.model.fate is not Fate.KEPT and cluster.model.rows is not None:
        cluster.ask("the Job", lambda api: shop.keep_task_running(api, name))
    seen = Observation(
        lists=lists,
        database=_write_row(cluster, name),
        settings=_recorded_settings(cluster),
        anonymous_status=_status(cluster, token=""),
        token_status=_status(cluster, token=TOKEN),
        missing_belongings=_missing_belongings(cluster),
    )
    condemn(f"in the {cluster.role}", judge(cluster.model, seen))
    if seen.database:
        cluster.expect(process=seen.database.process, fate=Fate.KEPT)


def _write_secret(cluster: Cluster, name: str) -> None:
    before = cluster.model.secrets
    after = dict([*before.items(), (name, name.upper())][-MAX_SECRETS:])
    cluster.ask("a write", lambda api: shop.write_secrets(api, before, after))
    cluster.expect(secrets=after)


def _read_through_context(cluster: Named, secret: str) -> None:
    """The context in the user's kubeconfig follows each new port, name and certificate."""
    command = ["kubectl", f"--context=coracle-{cluster.name}", "get", f"--raw={shop.SECRETS}/{secret}"]
    until(f"the context of the {cluster.role}", lambda: cluster.machine.run(*command), pause=1)


def _write_row(cluster: Cluster, row: str) -> Database | None:
    if cluster.model.rows is not None:
        cluster.expect(rows=(*cluster.model.rows, row))
        return cluster.ask("the database", lambda api: shop.write_row(api, row))
    try:
        return shop.write_row(cluster.api(), row)
    except ERRORS:
        return None


def _recorded_settings(cluster: Cluster) -> dict[str, str]:
    record = json.loads((cluster.first.path / "settings.json").read_text())
    return {name: ",".join(value["items"]) for name, value in record["settings"].items()}


def _status(cluster: Cluster, token: str) -> int:
    credentials = cluster.credentials()
    address = cluster.addresses()[0]
    return until(f"the {cluster.role}", lambda: Api(address, credentials.port, credentials.anonymous).status(token))


def _missing_belongings(cluster: Cluster) -> list[str]:
    machine = cluster.machine
    missing = [path.name for path in (cluster.first.path / NOTES, machine.tokens) if not path.exists()]
    return missing if FOREIGN_CONTEXT in machine.kubeconfig.read_text() else [*missing, "context"]


def await_nodes(cluster: Cluster) -> None:
    """Every kubelet answers. The condition alone may date from before the step."""

    def reach_all(api: Api) -> None:
        for node in api.items("/api/v1/nodes"):
            name = node["metadata"]["name"]
            if not shop.has(node, "Ready"):
                raise Failure(f"the node {name} is not ready")
            api.send("GET", f"/api/v1/nodes/{name}/proxy/healthz")

    cluster.ask("the nodes", reach_all)


def await_mount_failure(cluster: Cluster) -> None:
    """A pod without its volume says where that belongs."""
    until(f"the event FailedMount in the {cluster.role}", lambda: shop.mount_failures(cluster.api()))
