"""A failed reconciliation is logged and dropped, so the work waits for an event that may never come.

Report: https://github.com/openshift/origin/issues/824
"""

from search import children, steps
from search.api import Api, Object
from search.controller import Controller


class Fixed(Controller):
    watched = ("deployments",)

    def reconcile(self, widget: Object) -> None:
        deployment = self.apply("deployments", children.deployment(widget))
        self.set_status(widget, readyReplicas=deployment.get("status", {}).get("readyReplicas", 0))


class Buggy(Fixed):
    def retry(self, name: str) -> None:
        pass


def test(api: Api) -> None:
    steps.create(api, "web", replicas=1)
    steps.expect(api, "widgets", "web", status={"readyReplicas": 1})
    steps.change(api, "web", replicas=3)
    steps.expect(api, "widgets", "web", status={"readyReplicas": 3})
