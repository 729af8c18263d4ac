"""A client of one server's API."""

import json
import ssl
from collections.abc import Iterator

from lab.api import Client

from .checks import Object

NAMESPACE = "chaos"
GROUPS = {"deployments": "apps", "daemonsets": "apps", "jobs": "batch", "endpointslices": "discovery.k8s.io"}
GROUP = "chaos.example"
DEFINITION = f"widgets.{GROUP}"
# The custom resource in the two versions that are always served.
WIDGETS = {"widgets.v1": f"{GROUP}/v1", "widgets.v2": f"{GROUP}/v2"}
CLUSTER_WIDE = ("namespaces", "nodes", "persistentvolumes")
# Seconds for an answer.
TIMEOUT = 10


def path_of(resource: str) -> str:
    if resource in WIDGETS:
        return f"/apis/{WIDGETS[resource]}/namespaces/{NAMESPACE}/widgets"
    group = f"/apis/{GROUPS[resource]}/v1" if resource in GROUPS else "/api/v1"
    return f"{group}/{resource}" if resource in CLUSTER_WIDE else f"{group}/namespaces/{NAMESPACE}/{resource}"


class Api(Client):
    def __init__(self, address: str, tls: ssl.SSLContext, timeout: float = TIMEOUT) -> None:
        super().__init__(address, tls, timeout)

    def call(self, method: str, resource: str, rest: str = "", body: Object | None = None) -> Object:
        answer: Object = json.loads(self.send(method, path_of(resource) + rest, body))
        return answer

    def items(self, resource: str, selector: str = "") -> list[Object]:
        return self.call("GET", resource, f"?{selector}")["items"] or []

    def watch(self, resource: str, query: str) -> Iterator[Object]:
        try:
            for line in self.open("GET", f"{path_of(resource)}?watch=1&{query}"):
                if line.endswith(b"\n"):  # A fault can cut the last one off.
                    yield json.loads(line)
        finally:
            self.connection.close()
