"""An informer that lists, watches and resumes as client-go's reflector does."""

import itertools
import random
import ssl
import threading
from collections import Counter
from collections.abc import Mapping

from lab.api import ERRORS, Refusal

from .api import TIMEOUT, WIDGETS, Api
from .checks import Object, View, key_of, misfits, omissions, unconverted, view_of
from .widgets import LASTING

SUBJECTS = [
    ("configmaps", ""),
    ("configmaps", "labelSelector=side%3Dleft"),
    ("events", ""),
    ("events", "labelSelector=side%3Dleft"),
    ("pods", ""),
    ("pods", "fieldSelector=spec.nodeName%3Da1"),
    ("jobs", ""),
    ("persistentvolumeclaims", ""),
    ("endpointslices", ""),
    ("nodes", ""),
    ("widgets.v1", ""),
    ("widgets.v2", "labelSelector=side%21%3Dleft"),
]
# Seconds after which the server ends a watch. Those of client-go are minutes, which would hardly try resumption.
WATCH_SECONDS = (5, 20)


class Informer:
    def __init__(
        self, resource: str, selector: str, servers: Mapping[str, str], tls: ssl.SSLContext, seed: int
    ) -> None:
        """With several servers, by name and address, each request goes to the next."""
        self.resource, self.selector = resource, selector
        self.name = f"the informer of {resource}{selector and '?'}{selector} at {'+'.join(servers)}"
        self._apis = itertools.cycle([Api(one, tls, WATCH_SECONDS[1] + TIMEOUT) for one in servers.values()])
        self._dice, self._lock = random.Random(f"{seed} {self.name}"), threading.Lock()
        self._view: View = {}
        self._version, self._must_list, self._is_expired = 0, True, False
        self.violations: list[str] = []
        self.lists = 0
        # Number of events at each resource version.
        self.events: Counter[int] = Counter()

    def view(self) -> View:
        with self._lock:
            return dict(self._view)

    def step(self) -> None:
        """One list or one watch. After a broken connection the watch resumes; only a refusal leads to a new list."""
        try:
            if self._must_list:
                self._list()
            self._watch()
        except Refusal as refusal:
            self._is_expired = self._must_list and refusal.code in (410, 504)
            self._must_list |= refusal.code != 429
        except ERRORS:
            pass

    def _list(self) -> None:
        version = "" if self._is_expired else self._version
        answer = next(self._apis).call("GET", self.resource, f"?resourceVersion={version}&{self.selector}")
        listed = int(answer["metadata"]["resourceVersion"])
        if listed < self._version:
            self.violations.append(f"got a list at version {listed} after version {self._version}")
        if self.resource in WIDGETS:
            self.violations += omissions(answer["items"], LASTING) + unconverted(answer["items"], WIDGETS[self.resource])
        with self._lock:
            self._view = view_of(answer["items"] or [])
        self._version, self._must_list, self._is_expired, self.lists = listed, False, False, self.lists + 1

    def _watch(self) -> None:
        seconds = self._dice.randint(*WATCH_SECONDS)
        query = f"resourceVersion={self._version}&allowWatchBookmarks=true&timeoutSeconds={seconds}&{self.selector}"
        for event in next(self._apis).watch(self.resource, query):
            kind, one = event["type"], event["object"]
            if kind == "ERROR":
                raise Refusal(one["code"], one["message"])
            if kind != "BOOKMARK":
                self._apply(kind, one)
            self._version = int(one["metadata"]["resourceVersion"])

    def _apply(self, kind: str, one: Object) -> None:
        self.violations += misfits(self._view, self._version, kind, one)
        if self.resource in WIDGETS:
            self.violations += unconverted([one], WIDGETS[self.resource])
            if kind == "DELETED" and one["metadata"]["name"] in LASTING:
                self.violations.append(f"got DELETED of {key_of(one)}, which nobody deletes")
        self.events[int(one["metadata"]["resourceVersion"])] += 1
        with self._lock:
            if kind == "DELETED":
                self._view.pop(key_of(one), None)
            else:
                self._view |= view_of([one])
