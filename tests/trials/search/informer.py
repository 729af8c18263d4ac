"""A cache of one resource, which lists and watches as client-go's does."""

import logging
import threading
import time
from collections.abc import Callable

from search.api import Api, ApiError, Object

# Seconds after an error; client-go's first back-off.
PAUSE = 0.8


class Informer(threading.Thread):
    def __init__(self, resource: str, notify: Callable[[Object], None]) -> None:
        super().__init__(daemon=True)
        self.resource = resource
        self.notify = notify
        self.api = Api()
        # Replaced and never changed, so that other threads can read it.
        self.objects: dict[str, Object] = {}
        self.synced = threading.Event()
        # Where the next watch starts; empty if a list has to come first.
        self.version = ""

    def run(self) -> None:
        while True:
            try:
                if not self.version:
                    self.list()
                self.watch()
            except ApiError as error:
                logging.getLogger(self.resource).warning(error)
                if error.code == 410:
                    self.expired()
                time.sleep(PAUSE)

    def expired(self) -> None:
        self.version = ""

    def list(self) -> None:
        # Only the first list accepts an earlier state, so the cache of one process never goes back in time.
        listed = self.api.request("GET", self.resource, "" if self.synced.is_set() else "?resourceVersion=0")
        former = self.objects
        self.objects = {item["metadata"]["name"]: item for item in listed["items"]}
        self.version = listed["metadata"]["resourceVersion"]
        self.synced.set()
        for item in (former | self.objects).values():
            self.notify(item)

    def watch(self) -> None:
        for event in self.api.watch(self.resource, self.version):
            item = event["object"]
            objects = self.objects | {item["metadata"]["name"]: item}
            if event["type"] == "DELETED":
                del objects[item["metadata"]["name"]]
            self.objects = objects
            self.version = item["metadata"]["resourceVersion"]
            self.notify(item)
