"""A Kubernetes client for the namespace `default`. Each thread needs its own."""

import contextlib
import json
import os
import re
import time
from collections.abc import Iterator
from http.client import HTTPException, HTTPResponse, HTTPSConnection
from pathlib import Path
from typing import Any

from lab import Failure, tls_of

Object = dict[str, Any]
GROUPS = {"widgets": "apis/example.com/v1", "deployments": "apis/apps/v1"}
KUBECONFIG = Path(os.environ["KUBECONFIG"])
TLS = tls_of(KUBECONFIG)
SERVER = re.findall(r"https://([\w.:]+)", KUBECONFIG.read_text())[0]
# As in client-go, a response with Retry-After is retried this often before the caller sees it.
RETRIES = 10
TIMEOUT = 60


class ApiError(Failure):
    """A failed request. The code is 0 if the connection broke."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code


class Api:
    def __init__(self) -> None:
        self._connection = HTTPSConnection(SERVER, context=TLS, timeout=TIMEOUT)

    def get(self, resource: str, name: str) -> Object | None:
        try:
            return self.request("GET", resource, f"/{name}")
        except ApiError as error:
            if error.code != 404:
                raise
            return None

    def select(self, resource: str, labels: str) -> list[Object]:
        return list(self.request("GET", resource, f"?labelSelector={labels}")["items"])

    def create(self, resource: str, body: Object) -> Object:
        return self.request("POST", resource, "", body)

    def patch(self, resource: str, name: str, change: Object) -> Object:
        return self.request("PATCH", resource, f"/{name}", change)

    def update(self, resource: str, seen: Object, change: Object, subresource: str = "") -> Object:
        """Merges the change into the object, unless that has changed since it was seen."""
        metadata = change.get("metadata", {}) | {"resourceVersion": seen["metadata"]["resourceVersion"]}
        return self.patch(resource, seen["metadata"]["name"] + subresource, change | {"metadata": metadata})

    def delete(self, resource: str, seen: Object) -> None:
        """Deletes this object if it still exists, and never a later one of the same name."""
        metadata = seen["metadata"]
        try:
            self.request("DELETE", resource, f"/{metadata['name']}", {"preconditions": {"uid": metadata["uid"]}})
        except ApiError as error:
            if error.code != 404:
                raise

    def watch(self, resource: str, version: str) -> Iterator[Object]:
        with self._response("GET", resource, f"?watch=true&resourceVersion={version}", None) as response:
            for line in response:
                event = json.loads(line)
                if event["type"] == "ERROR":
                    raise ApiError(event["object"]["code"], event["object"]["message"])
                yield event

    def request(self, method: str, resource: str, rest: str, body: Object | None = None) -> Object:
        with self._response(method, resource, rest, body) as response:
            return dict(json.load(response))

    @contextlib.contextmanager
    def _response(self, method: str, resource: str, rest: str, body: Object | None) -> Iterator[HTTPResponse]:
        path = f"/{GROUPS.get(resource, 'api/v1')}/namespaces/default/{resource}{rest}"
        headers = {"Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
        try:
            for retries_left in range(RETRIES, -1, -1):
                self._connection.request(method, path, json.dumps(body).encode() if body else None, headers)
                response = self._connection.getresponse()
                if response.status < 300:
                    break
                message = response.read().decode()
                if not (retries_left and (pause := response.getheader("Retry-After"))):
                    raise ApiError(response.status, f"{method} {path}: {message}")
                time.sleep(int(pause))
            yield response
        except ApiError:
            self._connection.close()
            raise
        except (OSError, HTTPException, json.JSONDecodeError) as error:
            self._connection.close()
            raise ApiError(0, f"{method} {path}: {error!r}") from error
