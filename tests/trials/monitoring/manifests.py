"""Prometheus' configuration from the operator's objects, as the operator would write it."""

import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from lab import run

Object = dict[str, Any]
# Stands for every `for` of an alert. It is longer than one evaluation, so an alert is pending first.
SHORT_FOR = "20s"
META = "__meta_kubernetes_"


def read(files: Iterable[Path]) -> list[Object]:
    """The objects in YAML files. kubectl parses them, without a cluster."""
    text = run("kubectl", "label", "--local", "-ojson", *[f"-f{file}" for file in files], "unused-").lstrip()
    objects = []
    while text:
        one, end = json.JSONDecoder().raw_decode(text)
        objects += one.get("items", [one])
        text = text[end:].lstrip()
    return objects


def of_kind(objects: Iterable[Object], kind: str) -> list[Object]:
    return [one for one in objects if one["kind"] == kind]


def rule_groups(objects: Iterable[Object]) -> list[Object]:
    groups = [group for one in of_kind(objects, "PrometheusRule") for group in one["spec"]["groups"]]
    return [{**group, "rules": [_shortened(rule) for rule in group["rules"]]} for group in groups]


def _shortened(rule: Object) -> Object:
    return {**rule, "for": SHORT_FOR} if "for" in rule else rule


def scrape_configs(objects: Iterable[Object], kubeconfig: Path, token: Path, authority: Path) -> Iterator[Object]:
    """One for each endpoint of a ServiceMonitor. `token` and `authority` stand for the files in Prometheus' pod."""
    for monitor in of_kind(objects, "ServiceMonitor"):
        spec = monitor["spec"]
        namespaces = {"names": spec["namespaceSelector"]["matchNames"]}
        for number, endpoint in enumerate(spec["endpoints"]):
            tls = endpoint.get("tlsConfig", {})
            yield {
                "job_name": f"{monitor['metadata']['name']}/{number}",
                "kubernetes_sd_configs": [
                    {"role": "endpoints", "kubeconfig_file": str(kubeconfig), "namespaces": namespaces}
                ],
                "scheme": endpoint.get("scheme", "http"),
                "metrics_path": endpoint.get("path", "/metrics"),
                "scrape_interval": endpoint.get("interval", "30s"),
                "honor_labels": endpoint.get("honorLabels", False),
                "honor_timestamps": endpoint.get("honorTimestamps", True),
                "bearer_token_file": str(token),
                "tls_config": {
                    "insecure_skip_verify": tls.get("insecureSkipVerify", False),
                    "server_name": tls.get("serverName", ""),
                    "ca_file": str(authority),
                },
                "relabel_configs": [*_targets(spec, endpoint["port"]), *_renamed(endpoint.get("relabelings", []))],
                "metric_relabel_configs": _renamed(endpoint.get("metricRelabelings", [])),
            }


def _targets(spec: Object, port: str) -> Iterator[Object]:
    """The operator's rules, which choose the targets of a ServiceMonitor and label them."""
    for name, value in spec["selector"]["matchLabels"].items():
        yield {"action": "keep", "source_labels": [_service_label(name)], "regex": value}
    yield {"action": "keep", "source_labels": [f"{META}endpoint_port_name"], "regex": port}
    target = [f"{META}endpoint_address_target_kind", f"{META}endpoint_address_target_name"]
    for kind in ["Node", "Pod"]:
        yield {"source_labels": target, "regex": f"{kind};(.*)", "target_label": kind.lower()}
    for source, label in [
        (f"{META}namespace", "namespace"),
        (f"{META}service_name", "service"),
        (f"{META}pod_container_name", "container"),
        (f"{META}service_name", "job"),
        (_service_label(spec["jobLabel"]), "job"),
    ]:
        yield {"source_labels": [source], "regex": "(.+)", "target_label": label}
    yield {"target_label": "endpoint", "replacement": port}


def _service_label(name: str) -> str:
    return f"{META}service_label_{re.sub('[^a-zA-Z0-9_]', '_', name)}"


def _renamed(rules: list[Object]) -> list[Object]:
    """Relabeling rules with Prometheus' names of the fields."""
    return [{re.sub("([A-Z])", r"_\1", name).lower(): value for name, value in rule.items()} for rule in rules]
