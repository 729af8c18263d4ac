"""etcd's stock alerts, taken from its source and made to run in seconds."""

import json
import re
from typing import Any

from lab import run

MODULE = "go.etcd.io/etcd/v3@v3.7.3"
# The mixin without its dashboards, which need further libraries.
ALERTS = "((import 'config.libsonnet') + (import 'alerts/alerts.libsonnet')).prometheusAlerts"
SECONDS = {"s": 1, "m": 60, "h": 3600}

Rule = dict[str, Any]


def stock_rules() -> list[Rule]:
    source = json.loads(run("go", "-C", "/", "mod", "download", "-json", MODULE))["Dir"]
    groups = json.loads(run("jsonnet", "--jpath", f"{source}/contrib/mixin", "--exec", ALERTS))["groups"]
    return [rule for group in groups for rule in group["rules"]]


def hastened(rule: Rule, speedup: int) -> Rule:
    """The rule with a shorter wait and shorter ranges. Its thresholds and all else stay."""

    def shortened(durations: str) -> str:
        return re.sub(r"(\d+)([smh])", lambda one: f"{int(one[1]) * SECONDS[one[2]] // speedup}s", durations)

    expression = re.sub(r"\[[0-9smh:]+\]", lambda window: shortened(window[0]), rule["expr"])
    return {**rule, "expr": expression, "for": shortened(rule["for"])}
