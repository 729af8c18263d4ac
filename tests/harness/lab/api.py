"""A client of the Kubernetes API, or of another server of JSON."""

import json
import ssl
import time
from collections.abc import Mapping
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import Any

from .commands import TIMEOUT, Failure

# The errors of a request during a fault.
ERRORS = (Failure, OSError, HTTPException)
# Seconds after which a connection is not used again, since a server may have closed it.
MAX_IDLE = 20


class Refusal(Failure):
    def __init__(self, code: int, text: str) -> None:
        super().__init__(f"{code}: {text}")
        self.code = code


class Client:
    """Keeps one connection, so it serves one thread. After an error the next request connects again."""

    def __init__(self, address: str, tls: ssl.SSLContext | None, timeout: float = TIMEOUT, port: int = 6443) -> None:
        self.connection = (
            HTTPSConnection(address, port, context=tls, timeout=timeout)
            if tls
            else HTTPConnection(address, port, timeout)
        )
        self._used = time.monotonic()

    def open(self, method: str, path: str, body: Mapping[str, Any] | None = None) -> HTTPResponse:
        """A successful response, which the caller reads to its end."""
        media = "application/merge-patch+json" if method == "PATCH" else "application/json"
        if time.monotonic() - self._used > MAX_IDLE:
            self.connection.close()
        self._used = time.monotonic()
        try:
            self.connection.request(method, path, json.dumps(body).encode() if body else None, {"Content-Type": media})
            response = self.connection.getresponse()
            if response.status >= 300:
                raise Refusal(response.status, f"{method} {path}: {response.read().decode(errors='replace')}")
        except ERRORS:
            self.connection.close()
            raise
        return response

    def send(self, method: str, path: str, body: Mapping[str, Any] | None = None) -> str:
        response = self.open(method, path, body)
        try:
            return response.read().decode()
        except ERRORS:
            self.connection.close()
            raise

    def get(self, path: str) -> Any:
        return json.loads(self.send("GET", path))

    def create(self, path: str, name: str, **fields: Any) -> None:
        self.send("POST", path, {**fields, "metadata": {"name": name, **fields.get("metadata", {})}})
