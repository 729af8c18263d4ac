"""Widgets: custom objects whose definition and webhooks keep changing, as during the upgrades of an operator."""

import contextlib
import random
import ssl
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from enum import Enum

from lab import until
from lab.api import ERRORS, Refusal

from .api import DEFINITION, GROUP, NAMESPACE, WIDGETS, Api
from .checks import Object, omissions

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
ADMISSION = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations"
# Nobody deletes these Widgets, so every list has to have them.
LASTING = tuple(f"lasting-{number}" for number in range(50))
# Before a change, each server gets a list for a version that is this far ahead. So the list is waiting while the
# server replaces its cache, a moment that a list after the change would seldom hit.
LEADS = (6, 12, 20)


class Change(Enum):
    """Each is switched on and off in turn."""

    FIELD = "a further field"
    STORAGE = "v2 as the stored version"
    VERSION = "a third version"
    CONVERSION = "the conversion webhook"
    ADMISSION = "the admission webhook"


def type_of(resource: str) -> Object:
    return {"apiVersion": WIDGETS[resource], "kind": "Widget"}


def _definition(active: set[Change], client_config: Object) -> Object:
    fields: Object = {"data": {"type": "object", "additionalProperties": {"type": "string"}}}
    if Change.FIELD in active:
        fields["size"] = {"type": "integer", "default": 1}
    schema = {"openAPIV3Schema": {"type": "object", "properties": fields}}
    names = ["v1", "v2", "v3"] if Change.VERSION in active else ["v1", "v2"]
    stored = "v2" if Change.STORAGE in active else "v1"
    conversion: Object = {"strategy": "None", "webhook": None}
    if Change.CONVERSION in active:
        webhook = {"clientConfig": client_config, "conversionReviewVersions": ["v1"]}
        conversion = {"strategy": "Webhook", "webhook": webhook}
    return {
        "group": GROUP,
        "scope": "Namespaced",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [{"name": name, "served": True, "storage": name == stored, "schema": schema} for name in names],
        "conversion": conversion,
    }


def _admission(active: set[Change], client_config: Object) -> list[Object]:
    rule = {"apiGroups": [GROUP], "apiVersions": ["v1"], "resources": ["widgets"], "operations": ["CREATE", "UPDATE"]}
    webhook = {"name": DEFINITION, "clientConfig": client_config, "rules": [rule], "sideEffects": "None"}
    return [webhook | {"admissionReviewVersions": ["v1"]}] if Change.ADMISSION in active else []


class Upgrades:
    """Changes the definition or a webhook at one of the servers, and lists Widgets at all while that takes effect."""

    def __init__(self, servers: Mapping[str, str], tls: ssl.SSLContext, client_config: Object, seed: int) -> None:
        self._apis = {name: Api(address, tls) for name, address in servers.items()}
        self._readers = {name: Api(address, tls) for name, address in servers.items()}
        self._client_config = client_config
        self._dice = random.Random(f"{seed} upgrades")
        self._active = {Change.CONVERSION, Change.ADMISSION}
        self._round: list[Change] = []
        self.changes = 0
        self.violations: list[str] = []

    def install(self) -> None:
        api = next(iter(self._apis.values()))
        api.create(ADMISSION, DEFINITION, webhooks=_admission(self._active, self._client_config))
        api.create(DEFINITIONS, DEFINITION, spec=_definition(self._active, self._client_config))
        until("the definition of Widgets", lambda: api.call("GET", "widgets.v1"))
        for name in LASTING:
            api.call("POST", "widgets.v1", body=type_of("widgets.v1") | {"metadata": {"name": name}})
        # An informer's first list may be as old as its server's cache.
        until("the Widgets", lambda: all(len(one.items("widgets.v2")) == len(LASTING) for one in self._apis.values()))

    def step(self) -> None:
        self._round = self._round or self._dice.sample(list(Change), len(Change))
        change = self._round.pop()
        api = self._dice.choice(list(self._apis.values()))
        version = self._write_other(api)
        with ThreadPoolExecutor() as pool:
            reads = {
                server: pool.submit(_read, reader, self._dice.choice(list(WIDGETS)), version + lead)
                for (server, reader), lead in zip(self._readers.items(), LEADS, strict=True)
            }
            with contextlib.suppress(*ERRORS):
                self._switch(api, change)
                while self._write_other(api) < version + max(LEADS):
                    pass
        for server, read in reads.items():
            self.violations += [f"while switching {change.value}, {server} {line}" for line in read.result()]

    def _switch(self, api: Api, change: Change) -> None:
        self._active ^= {change}
        if change is Change.ADMISSION:
            api.send("PATCH", f"{ADMISSION}/{DEFINITION}", {"webhooks": _admission(self._active, self._client_config)})
        else:
            api.send("PATCH", f"{DEFINITIONS}/{DEFINITION}", {"spec": _definition(self._active, self._client_config)})
        self.changes += 1

    def _write_other(self, api: Api) -> int:
        """Raises the store's revision, and returns it."""
        patch = {"metadata": {"annotations": {"upgrade": str(time.monotonic())}}}
        return int(api.call("PATCH", "namespaces", f"/{NAMESPACE}", patch)["metadata"]["resourceVersion"])


def _read(api: Api, resource: str, version: int) -> list[str]:
    """A list may fail, but never in a way that a client takes for a deletion."""
    try:
        return omissions(api.items(resource, f"resourceVersion={version}"), LASTING)
    except ERRORS as error:
        return [f"answered {error}"] if isinstance(error, Refusal) and error.code == 404 else []
