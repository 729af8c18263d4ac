"""The first of two Secrets stands for both, so a crash between them leaves the second missing for good.

Report: https://github.com/percona/percona-server-mongodb-operator/pull/797
"""

from search import children, steps
from search.api import Api, Object
from search.controller import Controller, name_of


class Buggy(Controller):
    watched = ("secrets",)

    def reconcile(self, widget: Object) -> None:
        self.issue_keys(widget)
        self.set_status(widget, phase="Ready")

    def issue_keys(self, widget: Object) -> None:
        if not self.read("secrets", f"{name_of(widget)}-clients"):
            self.ensure("secrets", children.secret(widget, "-clients"))
            self.ensure("secrets", children.secret(widget, "-peers"))


class Fixed(Buggy):
    def issue_keys(self, widget: Object) -> None:
        self.ensure("secrets", children.secret(widget, "-clients"))
        self.ensure("secrets", children.secret(widget, "-peers"))


def test(api: Api) -> None:
    steps.create(api, "db")
    steps.expect_ready(api, "db")
    steps.expect(api, "secrets", "db-clients")
    steps.expect(api, "secrets", "db-peers")
