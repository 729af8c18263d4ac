"""The cleanup finds claims by the Widget's name. A restarted controller whose first list still shows a deleted Widget
therefore deletes the claim of its successor.

Report: https://github.com/pravega/zookeeper-operator/issues/312
"""

from search import children, steps
from search.api import Api, Object
from search.controller import Controller, is_deleted, name_of


class Buggy(Controller):
    watched = ("persistentvolumeclaims", "pods")

    def reconcile(self, widget: Object) -> None:
        if is_deleted(widget):
            for claim in self.claims(widget):
                self.api.delete("persistentvolumeclaims", claim)
            self.set_finalizer(widget, present=False)
            return
        widget = self.set_finalizer(widget, present=True)
        self.ensure("persistentvolumeclaims", children.claim(widget))
        volume = {"name": "data", "persistentVolumeClaim": {"claimName": name_of(widget)}}
        self.ensure("pods", children.pod(widget, volumes=[volume]))
        self.set_status(widget, phase="Ready")

    def claims(self, widget: Object) -> list[Object]:
        return self.api.select("persistentvolumeclaims", f"widget={name_of(widget)}")


class Fixed(Buggy):
    def claims(self, widget: Object) -> list[Object]:
        uid = widget["metadata"]["uid"]
        return [
            claim
            for claim in super().claims(widget)
            if any(owner["uid"] == uid for owner in claim["metadata"].get("ownerReferences", []))
        ]


def test(api: Api) -> None:
    def install() -> Object:
        widget = steps.create(api, "zk")
        steps.expect_ready(api, "zk")
        steps.expect(api, "persistentvolumeclaims", "zk", status={"phase": "Bound"})
        steps.expect(api, "pods", "zk", status={"phase": "Running"})
        return widget

    api.delete("widgets", install())
    for resource in ("widgets", "pods", "persistentvolumeclaims"):
        steps.expect_gone(api, resource, "zk")
    install()
