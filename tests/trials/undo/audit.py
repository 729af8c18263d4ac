"""One random workload on both API servers: the history must say what kube-apiserver's audit log says."""

import json
import random
import tempfile
from pathlib import Path
from typing import Any

from verdicts.server import Server

REQUESTS = 1500
MAPS = "/api/v1/namespaces/default/configmaps"
POLICY = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived"],
    "rules": [{"level": "RequestResponse", "namespaces": ["default"], "resources": [{"resources": ["configmaps"]}]}],
}
# The user, the impersonator, the verb, the object's name, and its data before and after.
Change = tuple[str, str, str, str, Any, Any]


def work(server: Server, seed: int) -> None:
    """Some requests fail, are dry runs, or change nothing."""
    dice = random.Random(seed)
    for _ in range(REQUESTS):
        name, data = f"m{dice.randrange(8)}", {dice.choice("abc"): str(dice.randrange(3))}
        method = dice.choice(["POST", "PUT", "PATCH", "PATCH", "DELETE"])
        path = MAPS + f"/{name}" * (method != "POST") + "?dryRun=All" * (dice.random() < 0.1)
        body = None if method == "DELETE" else {"metadata": {"name": name}, "data": data}
        server.ask(method, path, body, user=dice.choice(["", "user-1", "user-2"]))


def audited(log: Path) -> list[Change]:
    changes: list[Change] = []
    objects: dict[str, dict[str, Any]] = {}
    for event in map(json.loads, log.read_text().splitlines()):
        is_write = event["verb"] in ("create", "update", "patch", "delete") and "dryRun" not in event["requestURI"]
        if not is_write or event["responseStatus"]["code"] >= 300:
            continue
        name = event["objectRef"]["name"]
        before, after = objects.get(name, {}), {} if event["verb"] == "delete" else event["responseObject"]
        objects[name] = after
        if before != after:
            client, other = event["user"]["username"], event.get("impersonatedUser", {}).get("username")
            changes.append((other or client, client if other else "", event["verb"], name, before.get("data"), after.get("data")))
    return changes


def recorded(server: Server) -> list[Change]:
    path = "/apis/history.coracle.io/v1/namespaces/default/changes?all=true&values=true&limit=200"
    pages = [server.ask("GET", path)[1]]
    while "before" in pages[-1]:
        pages.append(server.ask("GET", f"{path}&before={pages[-1]['before']}")[1])
    changes = [change for page in pages for change in page["items"] if change["resource"] == "configmaps"]
    return [
        (it["user"], it.get("impersonator", ""), it["verb"], it["name"], it.get("before", {}).get("data"), it.get("after", {}).get("data"))
        for it in reversed(changes)
    ]


def compare(binary: Path, stock: Path, seed: int) -> None:
    with tempfile.TemporaryDirectory() as directory, Server(binary, stock, Server.NEWEST) as oracle:
        policy, log = Path(directory, "policy"), Path(directory, "log")
        policy.write_text(json.dumps(POLICY))
        oracle.start(f"--audit-policy-file={policy}", f"--audit-log-path={log}")
        work(oracle, seed)
        oracle.ask("GET", MAPS)  # An event is written after its response.
        expected = audited(log)
    with Server(binary, None, Server.NEWEST) as own:
        own.start("--history")
        work(own, seed)
        found = recorded(own)
    wrong = [pair for pair in zip(expected, found) if pair[0] != pair[1]]
    assert expected and found == expected, f"seed {seed}: {len(expected)} audited, {len(found)} recorded; {wrong[:2]}"
    print(f"seed {seed}: the history agrees with the audit log on all {len(found)} changes of {REQUESTS} requests", flush=True)
