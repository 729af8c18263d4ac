"""Only the event of a Widget's deletion starts the cleanup, so a controller that is down then leaks its objects.

Report: https://github.com/zalando/postgres-operator/pull/941
"""

from search import children, steps
from search.api import Api, Object
from search.controller import Controller


class Buggy(Controller):
    reads_cache = False

    def reconcile(self, widget: Object) -> None:
        self.ensure("secrets", self.prepare(children.secret(widget)))
        self.ensure("services", self.prepare(children.service(widget)))
        self.set_status(widget, phase="Ready")

    def absent(self, name: str) -> None:
        for resource in ("services", "secrets"):
            if found := self.read(resource, name):
                self.api.delete(resource, found)

    def prepare(self, child: Object) -> Object:
        return children.unowned(child)


class Fixed(Buggy):
    """Keeps the owner references. Unlike the report's finalizer, they also cover a create that is stored late."""

    def prepare(self, child: Object) -> Object:
        return child


def test(api: Api) -> None:
    widget = steps.create(api, "db")
    steps.expect_ready(api, "db")
    for resource in ("secrets", "services"):
        steps.expect(api, resource, "db")
    api.delete("widgets", widget)
    for resource in ("secrets", "services"):
        steps.expect_gone(api, resource, "db")
