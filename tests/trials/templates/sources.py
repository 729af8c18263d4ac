"""The objects of a chart or of manifests, and the pod templates among them."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lab import Failure, run

Object = dict[str, Any]

# The path to the pod template of each kind that has one.
TEMPLATE_PATHS = {
    "Pod": [],
    "PodTemplate": ["template"],
    "CronJob": ["spec", "jobTemplate", "spec", "template"],
    **{
        kind: ["spec", "template"]
        for kind in ["Deployment", "DaemonSet", "StatefulSet", "ReplicaSet", "ReplicationController", "Job"]
    },
}
# Custom resources may have the same kinds.
BUILT_IN_GROUPS = {"", "apps", "batch", "scheduling.k8s.io", "node.k8s.io"}


@dataclass(frozen=True)
class Template:
    owner: Object
    metadata: Object
    spec: Object

    def __str__(self) -> str:
        return f"{self.owner['kind']}/{name_of(self.owner)}"

    def is_for_windows(self) -> bool:
        selected = (self.spec.get("nodeSelector") or {}).get("kubernetes.io/os")
        return "windows" in [selected, (self.spec.get("os") or {}).get("name")]


def is_chart(source: Path) -> bool:
    return (source / "Chart.yaml").is_file() or source.suffix == ".tgz"


def read(source: Path, version: str) -> list[Object]:
    """The objects of built-in groups. A chart is rendered with its default values, for that version of Kubernetes."""
    # kubectl is the parser of YAML, which Python's library lacks.
    to_json = ["kubectl", "patch", "--local", "--type=merge", "--patch={}", "--output=json"]
    if is_chart(source):
        rendered = run("helm", "template", "release", source, f"--kube-version={version}")
        text = run(*to_json, "--filename=-", stdin=rendered)
    else:
        text = run(*to_json, "--recursive", "--filename", source)
    return [each for each in _documents(text) if each["apiVersion"].rpartition("/")[0] in BUILT_IN_GROUPS]


def _documents(text: str) -> Iterator[Object]:
    while text := text.lstrip():
        document, end = json.JSONDecoder().raw_decode(text)
        text = text[end:]
        yield _without_nulls(document)


def _without_nulls(value: Any) -> Any:
    """Charts leave many keys empty, which the API takes as absent."""
    if isinstance(value, dict):
        return {key: _without_nulls(item) for key, item in value.items() if item is not None}
    if isinstance(value, list):
        return [_without_nulls(item) for item in value]
    return value


def templates(objects: list[Object]) -> list[Template]:
    """Fails if there are none, since a trial of nothing would pass."""
    found = []
    for owner in (each for each in objects if each["kind"] in TEMPLATE_PATHS):
        template = owner
        for key in TEMPLATE_PATHS[owner["kind"]]:
            template = template.get(key, {})
        found.append(Template(owner, template.get("metadata", {}), template.get("spec", {})))
    if not found:
        raise Failure("it has no pod template")
    return found


def name_of(each: Object) -> str:
    metadata = each.get("metadata", {})
    return str(metadata.get("name") or metadata.get("generateName", ""))
