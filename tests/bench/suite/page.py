"""The blocks of docs/benchmarks.md and of the README that are made from the results file, and their charts.

A block lies between `<!-- results: NAME… -->` and `<!-- end of results -->`. A name is that of a row or of a chart, or
`machine`.
"""

import os
import re
from collections import defaultdict
from dataclasses import replace
from pathlib import Path

from . import charts
from .results import Figure, Outcome, Results
from .tables import markdown, table

RESULTS, PAGE, PICTURES = Path("docs/benchmarks.json"), Path("docs/benchmarks.md"), Path("docs/pictures")
PAGES = [PAGE, Path("README.md")]
BLOCK = re.compile(r"(<!-- results: ([^\n]+) -->\n).*?(<!-- end of results -->)", re.DOTALL)

# For each chart its title, its peer, and for each pair of bars the label, the row and the figure's name.
BARS = {
    "cluster.svg": (
        "A cluster of one node (shorter is better)",
        "kubeadm's stock parts with containerd",
        [
            ("start to a pod that answers by name", "first-answer", "start to a pod that answers by name"),
            ("memory at rest", "idle", "empty: memory"),
            ("processor at rest", "idle", "empty: processor"),
            ("writes to the disk at rest", "idle", "empty: writes to the device"),
        ],
    ),
    "api.svg": (
        "Requests to the API (longer is better)",
        "kube-apiserver on etcd",
        [
            ("creates, one client", "api", "creates by 1"),
            ("creates, 128 clients", "api", "creates by 128"),
            ("GETs, 128 clients", "api", "GETs by 128"),
            ("creates of pods, 16 clients", "api", "creates of pods by 16"),
            ("server-side applies, 16 clients", "api", "server-side applies by 16"),
        ],
    ),
    "store.svg": (
        "Requests to the store (longer is better)",
        "etcd",
        [
            (f"{verb}, {clients}, {members}", row, name.format(clients.split()[0]))
            for members, row in [("one member", "store"), ("three members", "store-three")]
            for verb, name in [("puts", "put-{}-256B"), ("gets", "get-{}")]
            for clients in ["1 client", "100 clients"]
        ],
    ),
}
SOAK, SOAK_TITLE = "small-servers.svg", "Three servers under churn, of which s1 and s2 are killed in turn"
CHARTS = {**{name: title for name, (title, _, _) in BARS.items()}, SOAK: SOAK_TITLE}


def _row(results: Results, name: str) -> Outcome:
    return results.rows.get(name) or Outcome(missing=[f"the run left the row `{name}` out"])


def _chart(results: Results, name: str) -> str | None:
    """None if the run has no figures for it."""
    if name == SOAK:
        panels: dict[str, dict[str, charts.Points]] = defaultdict(dict)
        for key, points in _row(results, "small-servers").series.items():
            panel, line = key.split("/")
            panels[panel][line] = points
        return charts.lines(SOAK_TITLE, panels) if panels else None
    title, peer, wanted = BARS[name]
    figures: list[Figure] = []
    for label, row, figure in wanted:
        figures += [replace(one, name=label) for one in _row(results, row).figures if one.name == figure][:1]
    return charts.bars(title, peer, figures) if figures else None


def _machine(results: Results) -> str:
    facts = {"day": results.day, **results.machine, **results.build}
    facts["peers"] = ", ".join(f"{name} {version}" for name, version in results.versions.items()) or "none"
    if results.reductions:
        facts["**a reduced run**"] = ", ".join(f"`{flag}`" for flag in results.reductions)
    return table(["the run", ""], facts.items())


def _picture(name: str) -> Path:
    return PICTURES / f"benchmark-{name}"


def names_in(text: str) -> list[str]:
    return [name for block in BLOCK.finditer(text) for name in block[2].split()]


def render(results: Results, root: Path) -> dict[Path, str]:
    """The files below `root` that follow from the results, with their texts."""
    files = {_picture(name): chart for name in CHARTS if (chart := _chart(results, name))}

    def part(name: str, page: Path) -> str:
        if name in CHARTS:
            link = os.path.relpath(_picture(name), page.parent)
            return f"![{CHARTS[name]}]({link})" if _picture(name) in files else ""
        return _machine(results) if name == "machine" else markdown(_row(results, name))

    def filled(page: Path) -> str:
        def block(found: re.Match[str]) -> str:
            parts = [part(name, page) for name in found[2].split()]
            return found[1] + "".join(f"\n{text}\n" for text in parts if text) + "\n" + found[3]

        return BLOCK.sub(block, (root / page).read_text())

    return files | {page: filled(page) for page in PAGES}
