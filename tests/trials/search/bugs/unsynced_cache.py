"""The worker starts before the caches are filled, and removes the Services of Widgets that it has not seen yet.

Report: https://github.com/Kong/kubernetes-ingress-controller/pull/5483
"""

from search import children, steps
from search.api import Api, Object
from search.controller import Controller


class Buggy(Controller):
    watched = ("services",)

    def wait_for_caches(self) -> None:
        pass

    def reconcile(self, widget: Object) -> None:
        self.ensure("services", children.unowned(children.service(widget)))
        self.set_status(widget, phase="Ready")

    def absent(self, name: str) -> None:
        if service := self.read("services", name):
            self.api.delete("services", service)


class Fixed(Buggy):
    """Waiting for the caches would not be enough, since a filled cache can be behind too."""

    def absent(self, name: str) -> None:
        if not self.api.get("widgets", name):
            super().absent(name)


def test(api: Api) -> None:
    steps.create(api, "shop")
    steps.expect_ready(api, "shop")
    address = steps.expect(api, "services", "shop")["spec"]["clusterIP"]
    blog = steps.create(api, "blog")
    steps.expect_ready(api, "blog")
    steps.expect(api, "services", "blog")
    api.delete("widgets", blog)
    steps.expect_gone(api, "services", "blog")
    steps.expect(api, "services", "shop", spec={"clusterIP": address})
