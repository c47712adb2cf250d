"""Draw a crawl as SVG: the tree of links through which pages were found, and pages over time.

python examples/crawler/pictures.py build/crawl/crawl.sqlite
"""

import math
import sqlite3
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from contextlib import closing
from pathlib import Path
from typing import Final
from xml.sax.saxutils import escape

__all__ = ["draw", "graph", "timeline"]

_COLOURS: Final = ("#0072b2", "#e69f00", "#009e73", "#cc79a7", "#56b4e9", "#d55e00", "#f0e442", "#999999")
_NARROWER: Final = 0.72
_STYLE: Final = """
text { font: 14px sans-serif; fill: #333 }
text.grey { fill: #777 }
text.killed { fill: #d00; stroke: #fff; stroke-width: 4; paint-order: stroke }
path.killed { stroke: #d00; stroke-width: 2 }
line { stroke: #bbb }
"""
_CHARACTER_WIDTH: Final = 9
"""An upper bound for the average width of a character, in pixels."""
_ROW: Final = 22


def _node_colours(database: sqlite3.Connection) -> dict[str, str]:
    """Return the colour of each node, by name."""
    names = [name for (name,) in database.execute("SELECT DISTINCT place FROM workers ORDER BY place")]
    return {name: _COLOURS[number % len(_COLOURS)] for number, name in enumerate(names)}


def _svg(width: int, height: int, parts: Iterator[str]) -> str:
    size = f'width="{width}" height="{height}" viewBox="0 0 {width} {height}"'
    body = "\n".join(parts)
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size}>\n<style>{_STYLE}</style>'
    return f'{head}<rect width="100%" height="100%" fill="#fff"/>\n{body}\n</svg>\n'


def _legend(title: str, entries: Mapping[str, str], width: int) -> tuple[int, list[str]]:
    """Lay out a title and a legend in as many rows as needed. Return the height and the SVG elements.

    Args:
        title: the chart's title.
        entries: the colour of each label.
        width: the chart's width.
    """
    x, y = _ROW, 2 * _ROW
    parts = [f'<text x="{x - 6}" y="{_ROW}">{escape(title)}</text>']
    for text, colour in entries.items():
        wide = 40 + _CHARACTER_WIDTH * len(text)
        if x > _ROW and x + wide > width:
            x, y = _ROW, y + _ROW
        parts.append(f'<circle cx="{x}" cy="{y}" r="6" fill="{colour}"/>')
        parts.append(f'<text x="{x + 12}" y="{y + 5}">{escape(text)}</text>')
        x += wide
    return y + _ROW // 2, parts


def _counted(colours: Mapping[str, str], pages: Mapping[str, int]) -> dict[str, str]:
    return {f"{place}: {pages[place]} pages": colour for place, colour in colours.items()}


# --- the graph ---
_PAGES: Final = """
SELECT pages.number, place, (
    SELECT min(source) FROM links JOIN pages AS one ON one.number = source
    WHERE target = pages.number AND one.depth = pages.depth - 1
) FROM pages JOIN workers ON worker = workers.number WHERE status IS NOT NULL ORDER BY pages.number
"""


def graph(database: sqlite3.Connection, size: int = 1000) -> str:
    """Draw each page in its node's colour, at a radius that depends on its link depth."""
    colours = _node_colours(database)
    places: dict[int, str] = {}
    below: dict[int | None, list[int]] = defaultdict(list)
    for number, place, parent in database.execute(_PAGES):
        places[number] = place
        below[parent].append(number)
    points = _radial(below)
    title = "Each page in the colour of the node that has fetched it, and the link by which it was found"
    top, legend = _legend(title, _counted(colours, Counter(places.values())), size)
    deepest = max((depth for depth, _ in points.values()), default=0) or 1

    def at(number: int) -> tuple[float, float]:
        depth, angle = points[number]
        # Outer rings are closer together, because some sites are infinitely deep.
        radius = (size / 2 - 10) * (1 - _NARROWER**depth) / (1 - _NARROWER**deepest)
        return size / 2 + radius * math.cos(angle), top + size / 2 + radius * math.sin(angle)

    def parts() -> Iterator[str]:
        yield from legend
        for parent, children in below.items():
            if parent is not None and parent in points:
                x, y = at(parent)
                lines = "".join("M{:.1f} {:.1f}L{:.1f} {:.1f}".format(x, y, *at(child)) for child in children)
                yield f'<path d="{lines}" stroke="{colours[places[parent]]}" stroke-width=".5" opacity=".5"/>'
        for number in points:
            x, y = at(number)
            yield f'<circle cx="{x:.1f}" cy="{y:.1f}" r="2.5" fill="{colours[places[number]]}"/>'

    return _svg(size, top + size, parts())


def _radial(below: Mapping[int | None, list[int]]) -> dict[int, tuple[int, float]]:
    """Return the depth and angle of each page in a forest. Its sector is proportional to its leaves."""
    order: list[int] = []
    found = list(below.get(None, ()))
    while found:
        number = found.pop()
        order.append(number)
        found += below.get(number, ())
    leaves: dict[int, int] = {}
    for number in reversed(order):
        leaves[number] = sum(leaves[child] for child in below.get(number, ())) or 1
    every = sum(leaves[number] for number in below.get(None, ())) or 1
    points: dict[int, tuple[int, float]] = {}
    starts: dict[int, float] = {}

    def share(numbers: list[int], begin: float, depth: int) -> None:
        for number in numbers:
            wide = 2 * math.pi * leaves[number] / every
            starts[number] = begin
            points[number] = depth, begin + wide / 2
            begin += wide

    roots = below.get(None, [])
    share(roots, 0.0, 0 if len(roots) == 1 else 1)
    for number in order:
        share(below.get(number, []), starts[number], points[number][0] + 1)
    return points


# --- the timeline ---
def timeline(database: sqlite3.Connection, killed: Mapping[str, float], width: int = 1000) -> str:
    """Draw the pages fetched per half second by each node, and mark when nodes were killed.

    Args:
        database: the results.
        killed: the time of each kill in seconds since the epoch, by node name.
        width: the chart's width.
    """
    colours = _node_colours(database)
    rows = database.execute(
        "SELECT fetched_at, place FROM pages JOIN workers ON worker = workers.number ORDER BY fetched_at"
    ).fetchall()
    began = rows[0][0] if rows else 0.0
    bars: dict[int, Counter[str]] = defaultdict(Counter)
    for at, place in rows:
        bars[int(2 * (at - began))][place] += 1
    columns = max(bars, default=0) + 1
    most = 10 * math.ceil(max((bar.total() for bar in bars.values()), default=1) / 10)
    counts = _counted(colours, Counter(place for _, place in rows))
    above, legend = _legend("Pages a second, by the node that has fetched them", counts, width)
    left, top, high = 60, above + _ROW * (1 + len(killed)), 300
    wide = (width - left - 20) / columns

    def parts() -> Iterator[str]:
        yield from legend
        for step in range(5):
            y = top + high - high * step / 4
            yield f'<line x1="{left}" x2="{width - 20}" y1="{y}" y2="{y}"/>'
            rate = f"{most * step / 2:.0f}"
            yield f'<text class="grey" x="{left - 8}" y="{y + 5}" text-anchor="end">{rate}</text>'
        for column, bar in bars.items():
            y = float(top + high)
            for place, colour in colours.items():
                tall = high * bar[place] / most
                y -= tall
                place_of_bar = f'x="{left + column * wide:.1f}" y="{y:.1f}"'
                yield f'<rect {place_of_bar} width="{wide * 0.9:.1f}" height="{tall:.1f}" fill="{colour}"/>'
        for second in range(0, columns // 2 + 1, _step(columns / 2)):
            where = f'x="{left + 2 * second * wide:.1f}" y="{top + high + 20}" text-anchor="middle"'
            yield f'<text class="grey" {where}>{second} s</text>'
        said = []
        for row, (place, at) in enumerate(killed.items()):  # one row per label
            x, y = left + 2 * (at - began) * wide, above + _ROW * (row + 1)
            where = f'x="{x - 6:.1f}" text-anchor="end"' if x > width / 2 else f'x="{x + 6:.1f}"'
            yield f'<path class="killed" d="M{x:.1f} {y - 12}V{top + high}"/>'
            said.append(f'<text class="killed" {where} y="{y}">{escape(place)} is killed</text>')
        yield from said

    return _svg(width, top + high + 40, parts())


def _step(seconds: float) -> int:
    """Return a round axis step in seconds that gives about ten ticks."""
    return next((step for step in (1, 2, 5, 10, 20, 60, 120, 300, 600) if seconds <= 12 * step), 3600)


def draw(path: Path, killed: Mapping[str, float] | None = None) -> list[Path]:
    """Write both charts next to a database, and return their paths."""
    with closing(sqlite3.connect(path)) as database:
        if killed is None:  # use the time at which the others detected the loss
            lost = database.execute("SELECT place, lost_at FROM workers WHERE lost_at IS NOT NULL")
            killed = dict(lost.fetchall())
        pictures = {"graph.svg": graph(database), "timeline.svg": timeline(database, killed)}
    for name, picture in pictures.items():
        path.with_name(name).write_text(picture, encoding="utf-8")
    return [path.with_name(name) for name in pictures]


if __name__ == "__main__":
    for name in sys.argv[1:]:
        print(*draw(Path(name)), sep="\n")
