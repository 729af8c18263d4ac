"""Any error of the API aborts a rollout until the next change of the spec, even a transient one.

Report: https://github.com/Altinity/clickhouse-operator/issues/2026
"""

from search import children, steps
from search.api import Api, ApiError, Object
from search.controller import Controller, contains


class Buggy(Controller):
    watched = ("configmaps", "services")
    reads_cache = False

    def reconcile(self, widget: Object) -> None:
        generation = widget["metadata"]["generation"]
        if contains(widget, {"status": {"phase": "Aborted", "observedGeneration": generation}}):
            return
        try:
            self.apply("configmaps", children.config_map(widget))
            self.ensure("services", children.service(widget))
            phase = "Ready"
        except ApiError as error:
            if not self.is_permanent(error):
                raise
            phase = "Aborted"
        self.set_status(widget, phase=phase, observedGeneration=generation)

    def is_permanent(self, error: ApiError) -> bool:
        return True


class Fixed(Buggy):
    def is_permanent(self, error: ApiError) -> bool:
        return error.code == 422


def test(api: Api) -> None:
    steps.create(api, "db", config="shards=1")
    steps.expect_ready(api, "db")
    steps.expect(api, "services", "db")
    steps.change(api, "db", config="shards=2")
    steps.expect(api, "widgets", "db", status={"phase": "Ready", "observedGeneration": 2})
    steps.expect(api, "configmaps", "db", data={"config": "shards=2"})
