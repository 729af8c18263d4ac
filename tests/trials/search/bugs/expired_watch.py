"""After "too old resource version" the informer watches from the same version again, and never sees another change.

Report: https://github.com/dotnet/dotnet-operator-sdk/issues/724
"""

from search import children, steps
from search.api import Api, Object
from search.controller import Controller
from search.informer import Informer


class Fixed(Controller):
    watched = ("configmaps",)

    def reconcile(self, widget: Object) -> None:
        self.apply("configmaps", children.config_map(widget))
        self.set_status(widget, phase="Ready")


class NeverListsAgain(Informer):
    def expired(self) -> None:
        pass


class Buggy(Fixed):
    informer = NeverListsAgain


def test(api: Api) -> None:
    steps.create(api, "app", config="color=red")
    steps.expect_ready(api, "app")
    steps.expect(api, "configmaps", "app", data={"config": "color=red"})
    steps.change(api, "app", config="color=blue")
    steps.expect(api, "configmaps", "app", data={"config": "color=blue"})
