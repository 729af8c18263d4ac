"""What the controllers share: caches, a queue with retries, and the usual steps of a reconciliation."""

import logging
import queue
import threading
from collections import Counter

from search.api import Api, ApiError, Object
from search.informer import Informer

FINALIZER = "example.com/cleanup"
# Seconds; each failure in a row doubles the delay. The first is controller-runtime's.
FIRST_RETRY = 0.005
LAST_RETRY = 30


class Pending(Exception):
    """An object that is on its way out has the name of a child."""


class Controller:
    """A controller of Widgets with one worker.

    A change of a Widget, or of a watched object with the label `widget`, queues that Widget's name. A subclass
    implements `reconcile`, and lets errors propagate to have it called again. There is no periodic resync.
    """

    watched: tuple[str, ...] = ()
    # False for a controller that uses its informers only as triggers, and reads from the API server.
    reads_cache = True
    informer = Informer

    def __init__(self) -> None:
        self.api = Api()
        self.caches = {resource: self.informer(resource, self._notify) for resource in ("widgets", *self.watched)}
        self._queue: queue.SimpleQueue[str] = queue.SimpleQueue()
        self._queued: set[str] = set()
        self._failures: Counter[str] = Counter()

    def reconcile(self, widget: Object) -> None:
        raise NotImplementedError

    def absent(self, name: str) -> None:
        """Called instead of `reconcile` if there is no such Widget."""

    def run(self) -> None:
        for cache in self.caches.values():
            cache.start()
        self.wait_for_caches()
        while True:
            name = self._queue.get()
            self._queued.discard(name)
            try:
                if widget := self.read("widgets", name):
                    self.reconcile(widget)
                else:
                    self.absent(name)
                self._failures.pop(name, None)
            except (ApiError, Pending) as error:
                logging.getLogger(name).warning(error)
                self.retry(name)

    def wait_for_caches(self) -> None:
        for cache in self.caches.values():
            cache.synced.wait()

    def retry(self, name: str) -> None:
        delay = min(FIRST_RETRY * 2 ** self._failures[name], LAST_RETRY)
        self._failures[name] += delay < LAST_RETRY
        threading.Timer(delay, self._enqueue, [name]).start()

    def _notify(self, item: Object) -> None:
        metadata = item["metadata"]
        if name := metadata["name"] if item.get("kind") == "Widget" else metadata.get("labels", {}).get("widget"):
            self._enqueue(name)

    def _enqueue(self, name: str) -> None:
        if name not in self._queued:
            self._queued.add(name)
            self._queue.put(name)

    def read(self, resource: str, name: str) -> Object | None:
        return self.caches[resource].objects.get(name) if self.reads_cache else self.api.get(resource, name)

    def ensure(self, resource: str, wanted: Object) -> Object:
        """Creates the object unless it exists."""
        found = self.read(resource, wanted["metadata"]["name"]) or self.api.create(resource, wanted)
        if is_deleted(found) or found["metadata"].get("ownerReferences") != wanted["metadata"].get("ownerReferences"):
            raise Pending(f"waiting for the former {resource}/{name_of(found)} to go")
        return found

    def apply(self, resource: str, wanted: Object) -> Object:
        """Creates the object, or updates the fields that differ."""
        found = self.ensure(resource, wanted)
        return found if contains(found, wanted) else self.api.update(resource, found, wanted)

    def set_status(self, widget: Object, **status: object) -> Object:
        change = {"status": status}
        return widget if contains(widget, change) else self.api.update("widgets", widget, change, "/status")

    def set_finalizer(self, widget: Object, *, present: bool) -> Object:
        before = widget["metadata"].get("finalizers", [])
        if (FINALIZER in before) == present:
            return widget
        after = [*before, FINALIZER] if present else [other for other in before if other != FINALIZER]
        return self.api.update("widgets", widget, {"metadata": {"finalizers": after}})


def name_of(item: Object) -> str:
    return str(item["metadata"]["name"])


def is_deleted(item: Object) -> bool:
    return "deletionTimestamp" in item["metadata"]


def contains(found: object, wanted: object) -> bool:
    """True if `found` has all of `wanted`. It may have more fields, such as the server's defaults."""
    if isinstance(found, dict) and isinstance(wanted, dict):
        return all(contains(found.get(key), value) for key, value in wanted.items())
    if isinstance(found, list) and isinstance(wanted, list):
        return len(found) == len(wanted) and all(map(contains, found, wanted))
    return found == wanted
