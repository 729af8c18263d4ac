"""The need for a restart is recorded after the ConfigMap's update. A crash between the two leaves the old pod running.

Report: https://github.com/Orange-OpenSource/nifikop/issues/130
"""

from search import children, steps
from search.api import Api, Object
from search.controller import Controller, contains, name_of


class Buggy(Controller):
    watched = ("configmaps", "pods")
    reads_cache = False

    def reconcile(self, widget: Object) -> None:
        wanted = children.config_map(widget)
        found = self.ensure("configmaps", wanted)
        if found["data"] != wanted["data"]:
            self.api.update("configmaps", found, wanted)
            widget = self.set_status(widget, phase="Restarting")
        pod = self.read("pods", name_of(widget))
        if pod and self.is_outdated(widget, pod):
            self.api.delete("pods", pod)
        self.ensure("pods", self.pod(widget))
        self.set_status(widget, phase="Ready")

    def pod(self, widget: Object) -> Object:
        return children.pod(widget, volumes=[{"name": "config", "configMap": {"name": name_of(widget)}}])

    def is_outdated(self, widget: Object, pod: Object) -> bool:
        return contains(widget, {"status": {"phase": "Restarting"}})


class Fixed(Buggy):
    """The pod itself records the configuration with which it started."""

    def pod(self, widget: Object) -> Object:
        pod = super().pod(widget)
        pod["metadata"]["annotations"] = {"config": widget["spec"]["config"]}
        return pod

    def is_outdated(self, widget: Object, pod: Object) -> bool:
        return not contains(pod, {"metadata": {"annotations": {"config": widget["spec"]["config"]}}})


def test(api: Api) -> None:
    steps.create(api, "flow", config="level=info")
    steps.expect_ready(api, "flow")
    first = steps.expect(api, "pods", "flow", status={"phase": "Running"})["metadata"]["uid"]
    steps.change(api, "flow", config="level=debug")
    steps.expect(api, "configmaps", "flow", data={"config": "level=debug"})
    steps.eventually(api, "pods", "flow", "to be replaced", lambda pod: pod["metadata"]["uid"] != first)
    steps.expect_ready(api, "flow")
