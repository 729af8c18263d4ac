"""The results file: the machine, the build, and the figures of each row beside those of its peer."""

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any, Self

# A measurement, or a few words in its place.
Value = float | str
# The figures of one side by name and unit, in the order of the table.
Side = dict[tuple[str, str], Value]


@dataclass
class Figure:
    name: str
    unit: str
    ours: Value | None
    theirs: Value | None = None

    def ratio(self) -> float | None:
        """Above 1 if Coracle is better. More is better for a rate of work, and less for all else."""
        if not isinstance(self.ours, int | float) or not isinstance(self.theirs, int | float):
            return None
        if min(self.ours, self.theirs) <= 0:
            return None
        return (
            self.ours / self.theirs
            if self.unit.startswith("per ") or self.unit in ("Gbit/s", "MB/s")
            else self.theirs / self.ours
        )


@dataclass
class Outcome:
    """The result of one row."""

    figures: list[Figure] = field(default_factory=list)
    peer: str = ""
    # The reasons why the row or its peer could not run on this machine.
    missing: list[str] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    # Samples over time for a chart, as pairs of minutes and values.
    series: dict[str, list[list[float]]] = field(default_factory=dict)
    seconds: float = 0
    method: str = ""
    # A limit of this one measurement, such as other load on the machine.
    caveat: str = ""

    @classmethod
    def of(cls, ours: Side, theirs: Mapping[tuple[str, str], Value] | None = None, peer: str = "") -> Self:
        theirs = theirs or {}
        figures = [Figure(*key, ours.get(key), theirs.get(key)) for key in {**ours, **theirs}]
        return cls(figures, peer)


@dataclass
class Results:
    day: str
    machine: dict[str, str]
    build: dict[str, str]
    versions: dict[str, str]
    # The flags that made the run smaller than the one which the page describes.
    reductions: list[str]
    rows: dict[str, Outcome] = field(default_factory=dict)
    # Rows that other commands than `run` measure.
    separate: dict[str, Outcome] = field(default_factory=dict)
    # Later runs of some rows, each with its own machine and build. No row is in two runs.
    added: list[Results] = field(default_factory=list)

    def run_of(self, name: str) -> Results:
        return next((run for run in self.added if name in run.rows), self)

    def plus(self, later: Results) -> Results:
        """These results, with the rows of a later run in place of their former figures."""
        first, *others = (
            replace(run, rows={name: row for name, row in run.rows.items() if name not in later.rows})
            for run in [self, *self.added]
        )
        return replace(first, added=[run for run in [*others, later] if run.rows])

    def row(self, name: str) -> Outcome:
        rows = self.run_of(name).rows | self.separate
        return rows.get(name) or Outcome(missing=[f"the run left the row `{name}` out"])

    def save(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        new = path.with_suffix(".new")
        new.write_text(json.dumps(asdict(self), indent=1, ensure_ascii=False) + "\n")
        new.replace(path)

    @classmethod
    def load(cls, path: Path) -> Self:
        return cls._from_json(json.loads(path.read_text()))

    @classmethod
    def _from_json(cls, fields: dict[str, Any]) -> Self:
        fields["added"] = [cls._from_json(run) for run in fields.get("added", [])]
        for key, rows in [("rows", fields["rows"]), ("separate", fields.get("separate", {}))]:
            fields[key] = {
                name: Outcome(**row | {"figures": [Figure(**figure) for figure in row["figures"]]})
                for name, row in rows.items()
            }
        return cls(**fields)
