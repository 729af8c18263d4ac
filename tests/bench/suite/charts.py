"""Plain SVG charts. They have their own background, so that they can be read on a dark page too."""

import math
from collections.abc import Mapping, Sequence
from html import escape

from .results import Figure
from .tables import number

WIDTH, MARGIN = 720, 16
OURS, THEIRS, INK, GRID = "#1f6fb2", "#a3a9b0", "#24292f", "#dde1e5"
LINES = [OURS, "#d9822b", "#2e8b57"]
Points = Sequence[Sequence[float]]


def _text(x: float, y: float, text: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{attributes and " "}{attributes}>{escape(text)}</text>'


def _box(x: float, y: float, width: float, height: float, colour: str) -> str:
    return f'<rect x="{x:.0f}" y="{y:.0f}" width="{width:.1f}" height="{height:.0f}" fill="{colour}"/>'


def _picture(title: str, legend: Mapping[str, str], height: float, shapes: list[str]) -> str:
    head, x = (
        [_box(0, 0, WIDTH, height, "#ffffff"), _text(MARGIN, 26, title, 'font-weight="bold" font-size="15"')],
        MARGIN,
    )
    for name, colour in legend.items():
        head += [_box(x, 39, 12, 12, colour), _text(x + 17, 50, name)]
        x += 40 + 8 * len(name)
    size = f'width="{WIDTH}" height="{height:.0f}" viewBox="0 0 {WIDTH} {height:.0f}"'
    opening = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="13" fill="{INK}">'
    return "\n".join([opening, f"<title>{escape(title)}</title>", *head, *shapes, "</svg>\n"])


def bars(title: str, peer: str, figures: Sequence[Figure]) -> str:
    """A pair of bars for each figure. Each pair has a scale of its own, which begins at zero."""
    top, step, left, longest = 68, 44, 280, 300
    shapes = []
    for line, figure in enumerate(figures):
        y, values = top + line * step, (figure.ours, figure.theirs)
        most = max((value for value in values if isinstance(value, int | float)), default=0)
        shapes.append(_text(left - 10, y + 20, figure.name, 'text-anchor="end"'))
        for offset, colour, value in zip((0, 17), (OURS, THEIRS), values, strict=True):
            length, label = 0.0, "not measured" if value is None else number(value)
            if isinstance(value, int | float):
                length, label = max(1, longest * value / (most or 1)), f"{label} {figure.unit}"
            shapes += [_box(left, y + offset, length, 15, colour), _text(left + length + 6, y + offset + 12, label)]
    return _picture(title, {"Coracle": OURS, peer: THEIRS}, top + len(figures) * step + 4, shapes)


def _round_up(value: float) -> float:
    power = 10.0 ** math.floor(math.log10(value or 1))
    return next(step * power for step in (1, 2, 3, 4, 6, 8, 10) if step * power >= value)


def lines(title: str, panels: Mapping[str, Mapping[str, Points]]) -> str:
    """Panels side by side, with the same named lines over minutes. Their axes begin at zero."""
    top, height, gap = 88, 140, 48
    width = (WIDTH - 2 * MARGIN) / len(panels) - gap
    colours = dict(zip(next(iter(panels.values())), LINES, strict=False))
    shapes = []
    for column, (name, series) in enumerate(panels.items()):
        left, every = MARGIN + gap - 14 + column * (width + gap), [point for one in series.values() for point in one]
        minutes, most = math.ceil(max(x for x, _ in every)), _round_up(max(y for _, y in every))
        shapes.append(_text(left, top - 10, name))
        for part in (0, 0.5, 1):
            y = top + height * (1 - part)
            shapes += [_box(left, y, width, 1, GRID), _text(left - 5, y + 5, f"{most * part:g}", 'text-anchor="end"')]
        shapes.append(_text(left, top + height + 18, "0"))
        shapes.append(_text(left + width, top + height + 18, f"{minutes} min", 'text-anchor="end"'))
        for line, points in series.items():
            path = " ".join(f"{left + width * x / minutes:.1f},{top + height * (1 - y / most):.1f}" for x, y in points)
            shapes.append(f'<polyline points="{path}" fill="none" stroke="{colours[line]}" stroke-width="1.5"/>')
    return _picture(title, colours, top + height + 30, shapes)
