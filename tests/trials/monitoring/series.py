"""The series that rules and dashboards ask of the cluster's own parts."""

import json
import re
from collections.abc import Iterable, Iterator

from manifests import Object, of_kind

STRING = r'"(?:[^"\\]|\\.)*"'
# Strings, comments and lists of labels are matched too, so that no name is found inside them.
TOKEN = re.compile(
    rf"{STRING}|#.*|\b(?:by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)"
    rf'|(?P<name>[a-zA-Z_:][\w:]*)\s*(?:\{{(?P<matchers>(?:{STRING}|[^"}}])*)\}})?'
)
MATCHER = re.compile(rf"(\w+)\s*(=~|!~|!=|=)\s*({STRING})")
OWN_NAMES = re.compile(
    "(aggregator|apiserver|container|coredns|etcd|grpc_server|kubelet|kubeproxy|kubernetes|machine|prober|rest_client"
    r"|scheduler|storage_operation|volume_manager|workqueue)_\w+"
)
# Every Go program has these, so the job tells whose they are.
COMMON_NAMES = re.compile(r"(go|process)_\w+")
OWN_JOBS = re.compile("apiserver|kubelet|kube-(controller-manager|scheduler|proxy)|etcd")
# Labels whose values depend on what happens in a cluster.
INCIDENTAL = {"cluster", "code", "grpc_code", "proto"}


def asked(objects: list[Object]) -> set[str]:
    """Selectors without the matchers of a dashboard's variables."""
    dashboards = [json.loads(text) for one in of_kind(objects, "ConfigMap") for text in one["data"].values()]
    sources = [*dashboards, *of_kind(objects, "PrometheusRule")]
    return {selector for expression in _expressions(sources) for selector in selectors(expression)}


def _expressions(value: object) -> Iterator[str]:
    if isinstance(value, dict):
        if isinstance(expression := value.get("expr"), str):
            yield expression
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            yield from _expressions(item)


def selectors(expression: str) -> Iterator[str]:
    for token in TOKEN.finditer(expression):
        name = token["name"] or ""
        matchers: Iterable[tuple[str, str, str]] = MATCHER.findall(token["matchers"] or "")
        is_own_job = any(label == "job" and OWN_JOBS.search(value) for label, _, value in matchers)
        if OWN_NAMES.fullmatch(name) or (COMMON_NAMES.fullmatch(name) and is_own_job):
            fixed = {"".join(one) for one in matchers if one[0] not in INCIDENTAL and "$" not in one[2]}
            yield f"{name}{{{','.join(sorted(fixed))}}}"
