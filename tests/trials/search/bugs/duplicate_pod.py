"""A task's pod has a generated name, so the task runs twice if the cache does not show the first pod yet.

Report: https://github.com/tektoncd/pipeline/issues/3656
"""

import time

from search import children, steps
from search.api import Api, Object
from search.controller import Controller, contains, name_of

# Seconds for the rest of a real operator's work. Without it the cache of a sound cluster is often behind too.
WORK = 0.1


class Buggy(Controller):
    watched = ("pods",)

    def reconcile(self, widget: Object) -> None:
        wanted = children.pod(widget)
        del wanted["metadata"]["name"]
        owned = [pod for pod in self.caches["pods"].objects.values() if contains(pod["metadata"], wanted["metadata"])]
        wanted["metadata"] |= self.naming(widget)
        pod = owned[0] if owned else self.api.create("pods", wanted)
        self.set_status(widget, phase=pod["status"]["phase"], pod=name_of(pod))
        time.sleep(WORK)

    def naming(self, widget: Object) -> Object:
        return {"generateName": f"{name_of(widget)}-"}


class Fixed(Buggy):
    def naming(self, widget: Object) -> Object:
        return {"name": f"{name_of(widget)}-pod"}


def test(api: Api) -> None:
    steps.create(api, "build")
    widget = steps.expect(api, "widgets", "build", status={"phase": "Running"})
    pods = [name_of(pod) for pod in api.select("pods", "widget=build")]
    assert pods == [widget["status"]["pod"]], f"the task has the pods {pods}"
