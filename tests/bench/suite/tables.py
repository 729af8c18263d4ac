"""Figures as Markdown."""

from collections import Counter
from collections.abc import Iterable, Sequence

from .results import Figure, Outcome, Value


def number(value: Value | None) -> str:
    """With three digits, or all before the point."""
    if value is None or isinstance(value, str):
        return value or "–"
    if isinstance(value, int) or abs(value) >= 99.95:
        return f"{value:,.0f}"
    return f"{value:.1f}" if abs(value) >= 9.995 else f"{value:.2f}" if abs(value) >= 0.1 else f"{value:.2g}"


def table(heading: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    head, *body = (f"| {' | '.join(cells)} |" for cells in [heading, *rows])
    return "\n".join([head, "|---" * len(heading) + "|", *body])


def _cells(figure: Figure | None, peer: str) -> list[str]:
    figure = figure or Figure("", "", None)
    ratio = f"**{number(ratio)}**" if (ratio := figure.ratio()) else "–"
    return [number(figure.ours), number(figure.theirs), ratio] if peer else [number(figure.ours)]


def _long(figures: list[Figure], peer: str) -> str:
    rows = ([f"{one.name}, {one.unit}" if one.unit else one.name, *_cells(one, peer)] for one in figures)
    return table(["figure", "Coracle", *([peer, "ratio"] if peer else [])], rows)


def _wide(figures: list[Figure], peer: str) -> str:
    """A line for each name, and columns for each unit."""
    names, units = dict.fromkeys(one.name for one in figures), dict.fromkeys(one.unit for one in figures)
    found = {(one.name, one.unit): one for one in figures}
    heading = [cell for unit in units for cell in ([unit, peer, "ratio"] if peer else [unit])]
    rows = ([name, *(cell for unit in units for cell in _cells(found.get((name, unit)), peer))] for name in names)
    return table(["", *heading], rows)


def markdown(outcome: Outcome) -> str:
    counts = Counter(figure.name for figure in outcome.figures)
    several = [figure for figure in outcome.figures if counts[figure.name] > 1]
    single = [figure for figure in outcome.figures if counts[figure.name] == 1]
    blocks = [form(figures, outcome.peer) for form, figures in [(_wide, several), (_long, single)] if figures]
    blocks += [f"Not measured: {reason}." for reason in outcome.missing]
    if outcome.failures:
        blocks.append("\n".join(["**Failed:**\n\n```text", *map(str.strip, outcome.failures), "```"]))
    return "\n\n".join(blocks)
