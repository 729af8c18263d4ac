"""The application in every cluster: Secrets, a database with a volume, and a Job that must run at most once.

Every function can be repeated after a request has failed.
"""

import base64
from collections.abc import Mapping
from pathlib import Path

from lab import Failure
from lab.images import installed, save, tar

from .api import Api, Object
from .model import Database

NAMESPACE = "/api/v1/namespaces/shop"
SECRETS = f"{NAMESPACE}/secrets"
PODS = f"{NAMESPACE}/pods"
JOBS = "/apis/batch/v1/namespaces/shop/jobs"
DATABASE = f"{PODS}/db-0"
IMAGE = "box:1"
# The save takes longer than the one second of a hurried stop. /tmp/id appears once SIGTERM is handled.
SERVE = """
read id </proc/sys/kernel/random/uuid
trap 'sleep 1.5; echo saved $id >>/data/log; exit' TERM
echo $id >/tmp/id
sleep 999999 & wait
"""
HOOK = "read id </tmp/id && echo hook $id >>/data/log"
TASK = "trap 'exit 1' TERM; echo task $0 >>/data/log; echo >/tmp/begun; sleep 999999 & wait"


def save_image(path: Path) -> None:
    links = {f"bin/{name}": "busybox" for name in ("sh", "cat", "grep", "sleep")}
    layer = tar({"bin/busybox": installed("busybox", "busybox-static")}, links, ["tmp"])
    save(path, {IMAGE: ([layer], {})})


def _pod(container: Object) -> Object:
    mounts = [{"name": "data", "mountPath": "/data"}]
    return {"containers": [{"name": "main", "image": IMAGE, "volumeMounts": mounts} | container]}


def install(api: Api, node: str) -> None:
    labels = {"app": "db"}
    pod = _pod({"command": ["sh", "-c", SERVE], "lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", HOOK]}}}})
    pod["nodeSelector"] = {"kubernetes.io/hostname": node} if node else {}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    spec = {
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
    }
    api.ensure("/api/v1/namespaces", "shop")
    api.ensure("/apis/apps/v1/namespaces/shop/statefulsets", "db", spec=spec)


def secrets(api: Api) -> dict[str, str]:
    return {one["metadata"]["name"]: base64.b64decode(one["data"]["value"]).decode() for one in api.items(SECRETS)}


def write_secrets(api: Api, before: Mapping[str, str], after: Mapping[str, str]) -> None:
    for name in after.keys() - before.keys():
        api.ensure(SECRETS, name, stringData={"value": after[name]})
    for name in before.keys() - after.keys():
        api.discard(f"{SECRETS}/{name}")


def write_row(api: Api, row: str) -> Database:
    """Returns the database after the write."""
    append = f"grep -qx 'row {row}' /data/log || echo row {row} >>/data/log"
    process, *log = api.execute(DATABASE, f"read id </tmp/id; {append}; echo $id; cat /data/log").splitlines()
    return Database(process, log)


def has(one: Object, condition: str) -> bool:
    conditions = one.get("status", {}).get("conditions") or []
    return any(found["type"] == condition and found["status"] == "True" for found in conditions)


def keep_task_running(api: Api, new_name: str) -> None:
    """Raises until one Job runs and all others have failed. The last of those stays, so that it could run again."""
    jobs = sorted(api.items(JOBS), key=lambda job: job["metadata"]["creationTimestamp"])
    active = [job["metadata"]["name"] for job in jobs if not has(job, "Failed")]
    if not active:
        for job in jobs[:-1]:
            api.discard(f"{JOBS}/{job['metadata']['name']}")
        pod = _pod({"command": ["sh", "-c", TASK, new_name]})
        pod["restartPolicy"] = "Never"
        pod["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data-db-0"}}]
        api.ensure(JOBS, new_name, spec={"backoffLimit": 0, "template": {"spec": pod}})
    for name in active or [new_name]:
        pods = api.items(f"{PODS}?labelSelector=job-name%3D{name}")
        if [pod["status"]["phase"] for pod in pods] != ["Running"]:
            raise Failure(f"the pods of the Job {name} have the statuses {[pod['status'] for pod in pods]}")
        api.execute(f"{PODS}/{pods[0]['metadata']['name']}", "cat /tmp/begun")


def end_tasks(api: Api) -> None:
    for job in api.items(JOBS):
        api.discard(f"{JOBS}/{job['metadata']['name']}")
    if api.items(f"{PODS}?labelSelector=job-name"):
        raise Failure("a deleted Job still has its pod")


def mount_failures(api: Api) -> list[str]:
    events = api.items(f"{NAMESPACE}/events?fieldSelector=reason%3DFailedMount,involvedObject.name%3Ddb-0")
    return [event["message"] for event in events]
