"""The blocks of docs/benchmarks.md and of the README that are made from the results file, and their charts.

A block lies between `<!-- results: NAME… -->` and `<!-- end of results -->`. A name is that of an excerpt or of a
chart, or `machine`.
"""

import os
import re
import tomllib
from collections import defaultdict
from dataclasses import replace
from pathlib import Path

from . import charts
from .excerpts import EXCERPTS
from .results import Figure, Results
from .tables import markdown, table

RESULTS, PAGE, PICTURES = Path("docs/benchmarks.json"), Path("docs/benchmarks.md"), Path("docs/pictures")
METHODS = Path("tests/bench/methods.toml")
PAGES = [PAGE, Path("README.md")]
FACTS = {"CPU", "memory", "disk", "system", "Coracle"}
BLOCK = re.compile(r"(<!-- results: ([^\n]+) -->\n).*?(<!-- end of results -->)", re.DOTALL)

# For each chart its title, its peer, and for each pair of bars the label, the row and the figure's name.
BARS = {
    "cluster.svg": (
        "A cluster of one node (shorter is better)",
        "upstream components with containerd",
        [
            ("start until a Service responds", "first-answer", "start to a pod that answers by name"),
            ("idle memory", "idle", "empty: memory"),
            ("idle CPU", "idle", "empty: CPU"),
            ("idle disk writes", "idle", "empty: writes to the device"),
        ],
    ),
}
SOAK, SOAK_TITLE = "small-servers.svg", "Three servers under churn, of which s1 and s2 are killed in turn"
CHARTS = {**{name: title for name, (title, _, _) in BARS.items()}, SOAK: SOAK_TITLE}


def methods(root: Path) -> dict[str, str]:
    return {name: " ".join(text.split()) for name, text in tomllib.loads((root / METHODS).read_text()).items()}


def published(results: Results, root: Path) -> Results:
    """The results with each row's method, and with the separate rows of the committed file."""
    texts = methods(root)

    def described(run: Results) -> Results:
        rows = {name: replace(row, method=texts[name]) for name, row in run.rows.items() if name in texts}
        return replace(run, rows=rows, added=[described(later) for later in run.added])

    return replace(described(results), separate=Results.load(root / RESULTS).separate | results.separate)


def _chart(results: Results, name: str) -> str | None:
    """None if the run has no figures for it."""
    if name == SOAK:
        panels: dict[str, dict[str, charts.Points]] = defaultdict(dict)
        for key, points in results.row("small-servers").series.items():
            panel, line = key.split("/")
            panels[panel][line] = points
        return charts.lines(SOAK_TITLE, panels) if panels else None
    title, peer, wanted = BARS[name]
    figures: list[Figure] = []
    for label, row, figure in wanted:
        figures += [replace(one, name=label) for one in results.row(row).figures if one.name == figure][:1]
    return charts.bars(title, peer, figures) if figures else None


def _setup(results: Results, heading: str) -> str:
    facts = {name: fact for name, fact in (results.machine | results.build).items() if name in FACTS}
    facts["peers"] = ", ".join(f"{name} {version}" for name, version in results.versions.items()) or "none"
    if results.reductions:
        facts["**a reduced run**"] = ", ".join(f"`{flag}`" for flag in results.reductions)
    return table([heading, ""], facts.items())


def _machine(results: Results) -> str:
    added = [_setup(run, "setup of " + ", ".join(f"`{name}`" for name in run.rows)) for run in results.added]
    return "\n\n".join([_setup(results, "setup"), *added])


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
        return _machine(results) if name == "machine" else markdown(EXCERPTS[name].of(results))

    def filled(page: Path) -> str:
        def block(found: re.Match[str]) -> str:
            parts = [part(name, page) for name in found[2].split()]
            return found[1] + "".join(f"\n{text}\n" for text in parts if text) + "\n" + found[3]

        return BLOCK.sub(block, (root / page).read_text())

    return files | {page: filled(page) for page in PAGES}
