"""The cleanup takes any failed read for "already deleted", removes the finalizer, and leaks a claim.

Report: https://github.com/Altinity/clickhouse-operator/pull/2057
"""

from search import children, steps
from search.api import Api, ApiError, Object
from search.controller import Controller, is_deleted, name_of


class Buggy(Controller):
    watched = ("services",)
    reads_cache = False

    def reconcile(self, widget: Object) -> None:
        if is_deleted(widget):
            if claim := self.find_claim(name_of(widget)):
                self.api.delete("persistentvolumeclaims", claim)
            self.set_finalizer(widget, present=False)
            return
        widget = self.set_finalizer(widget, present=True)
        self.ensure("services", children.service(widget))
        self.set_status(widget, phase="Ready")

    def find_claim(self, name: str) -> Object | None:
        try:
            return self.read("persistentvolumeclaims", name)
        except ApiError:
            return None


class Fixed(Buggy):
    def find_claim(self, name: str) -> Object | None:
        return self.read("persistentvolumeclaims", name)


def test(api: Api) -> None:
    widget = steps.create(api, "db")
    # As in an envtest suite, the test stands in for the StatefulSet controller, whose claims have no owner.
    api.create("persistentvolumeclaims", children.unowned(children.claim(widget)))
    steps.expect_ready(api, "db")
    steps.expect(api, "services", "db")
    api.delete("widgets", widget)
    steps.expect_gone(api, "widgets", "db")
    steps.expect_gone(api, "persistentvolumeclaims", "db")
