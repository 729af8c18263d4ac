"""A DaemonSet that stays, a Deployment that rolls, their Service, and Jobs with and without claims."""

import itertools

from .api import NAMESPACE, Api
from .checks import Object, has

IMAGE = "coracle/hello:1"
PORT = 8080
MAX_JOBS = 3
AGENT_LABEL = "agent"


def _template(app: str, spec: Object, container: Object) -> Object:
    containers = [{"name": "c", "image": IMAGE} | container]
    spec = {"containers": containers, "terminationGracePeriodSeconds": 2} | spec
    return {"metadata": {"labels": {"app": app, "serves": "no" if app == "job" else "yes"}}, "spec": spec}


def _servers(app: str, spec: Object, pod: Object) -> Object:
    spec = spec | {"selector": {"matchLabels": {"app": app}}, "template": _template(app, pod, {})}
    return {"metadata": {"name": app}, "spec": spec}


def _job(name: str, with_claim: bool) -> Object:
    pod: Object = {"restartPolicy": "OnFailure"}
    container: Object = {"args": ["sleep", "1"]}
    if with_claim:
        pod["volumes"] = [{"name": "v", "persistentVolumeClaim": {"claimName": name}}]
        container = {"args": ["write", "/v/file", name], "volumeMounts": [{"name": "v", "mountPath": "/v"}]}
    spec = {"completions": 2, "backoffLimit": 20, "template": _template("job", pod, container)}
    return {"metadata": {"name": name}, "spec": spec}


def install(api: Api) -> str:
    """Returns the address of the Service."""
    api.call("POST", "namespaces", body={"metadata": {"name": NAMESPACE}})
    # A full disk evicts all but critical pods.
    api.call("POST", "daemonsets", body=_servers("steady", {}, {"priorityClassName": "system-node-critical"}))
    # On the agents, most endpoints outlast a blackout of the servers.
    rolling = _servers("rolling", {"replicas": 2, "revisionHistoryLimit": 2}, {"nodeSelector": {AGENT_LABEL: "yes"}})
    api.call("POST", "deployments", body=rolling)
    service = {"metadata": {"name": "web"}, "spec": {"selector": {"serves": "yes"}, "ports": [{"port": PORT}]}}
    return str(api.call("POST", "services", body=service)["spec"]["clusterIP"])


class Workload:
    """Each method looks at the cluster first, so it does not matter where the last one was interrupted."""

    def __init__(self) -> None:
        self._numbers = itertools.count()
        self.rollouts = 0
        self.completed: set[str] = set()

    def advance(self, api: Api) -> None:
        number = next(self._numbers)
        if len(api.items("jobs")) < MAX_JOBS:
            with_claim = number % 2 == 0
            api.call("POST", "jobs", body=_job(f"{'claim' if with_claim else 'plain'}-{number}", with_claim))
        self.tend(api)
        if number % 3 == 0:
            patch = {"spec": {"template": {"metadata": {"annotations": {"rollout": str(number)}}}}}
            api.call("PATCH", "deployments", "/rolling", patch)
            self.rollouts += 1

    def tend(self, api: Api) -> None:
        """Deletes the Jobs that are complete, and keeps a claim for each other one that needs it."""
        wanted = set()
        for job in api.items("jobs"):
            name = job["metadata"]["name"]
            if has(job, "Complete"):
                self.completed.add(name)
                api.call("DELETE", "jobs", f"/{name}?propagationPolicy=Background")
            elif name.startswith("claim"):
                wanted.add(name)
        claims = {claim["metadata"]["name"] for claim in api.items("persistentvolumeclaims")}
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
        for name in wanted - claims:
            api.call("POST", "persistentvolumeclaims", body={"metadata": {"name": name}, "spec": spec})
        for name in claims - wanted:
            api.call("DELETE", "persistentvolumeclaims", f"/{name}")
