"""A Prometheus that scrapes the members each second."""

import contextlib
import json
from collections.abc import Sequence
from typing import Any, NamedTuple
from urllib.parse import urlencode

from lab import Host
from lab.api import Client
from lab.store import CLIENT_PORT, Member

PORT = 9090


class Alert(NamedTuple):
    """Some names have a rule for each severity."""

    name: str
    severity: str

    def __str__(self) -> str:
        return f"{self.name} ({self.severity})"


class Prometheus:
    def __init__(self, host: Host, members: Sequence[Member], rules: list[dict[str, Any]]) -> None:
        work = host.lab.work
        targets = [f"{member.address}:{CLIENT_PORT}" for member in members]
        configuration = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": ["rules.json"],
            "scrape_configs": [{"job_name": "etcd", "static_configs": [{"targets": targets}]}],
        }
        (work / "rules.json").write_text(json.dumps({"groups": [{"name": "etcd", "rules": rules}]}))
        (work / "prometheus.json").write_text(json.dumps(configuration))
        line = f"prometheus --web.listen-address=127.0.0.1:{PORT} --config.file=prometheus.json"
        self.process = host.launch(line, "--storage.tsdb.path=series", name="prometheus", cwd=work)

    def query(self, expression: str) -> list[dict[str, Any]]:
        client = Client("127.0.0.1", None, port=PORT)
        with contextlib.closing(client.connection):
            return list(client.get(f"/api/v1/query?{urlencode({'query': expression})}")["data"]["result"])

    def alerts(self, selector: str) -> set[Alert]:
        """The alerts that a query of the series `ALERTS` finds."""
        return {Alert(series["metric"]["alertname"], series["metric"]["severity"]) for series in self.query(selector)}
