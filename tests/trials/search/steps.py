"""The steps of which the tests are made."""

from collections.abc import Callable

from lab import until
from search.api import Api, Object
from search.controller import contains

# Seconds; the usual timeout in a kubebuilder project's tests.
TIMEOUT = 10
INTERVAL = 0.1


def create(api: Api, name: str, **spec: object) -> Object:
    widget = {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": name}, "spec": spec}
    return api.create("widgets", widget)


def change(api: Api, name: str, **spec: object) -> None:
    api.patch("widgets", name, {"spec": spec})


def eventually(api: Api, resource: str, name: str, what: str, holds: Callable[[Object], bool]) -> Object:
    """Waits until the object satisfies `holds`. A missing object is empty."""
    return until(f"{resource}/{name} {what}", lambda: api.get(resource, name) or {}, holds, (), INTERVAL, TIMEOUT)


def expect(api: Api, resource: str, name: str, **fields: object) -> Object:
    what = f"to have {fields}" if fields else "to exist"
    return eventually(api, resource, name, what, lambda found: bool(found) and contains(found, fields))


def expect_ready(api: Api, name: str) -> None:
    expect(api, "widgets", name, status={"phase": "Ready"})


def expect_gone(api: Api, resource: str, name: str) -> None:
    eventually(api, resource, name, "to be gone", lambda found: not found)
