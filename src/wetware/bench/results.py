"""The results of a part of the study: tables and charts, as data to print, store and draw.

Invariants:

1. A cell is text or a number. Numbers are rounded for display, never for storage.
2. Every omitted measurement is listed with its reason.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal

__all__ = ["Cell", "Chart", "Section", "Table", "format_cell"]

Cell = str | float | None


@dataclass(frozen=True, slots=True)
class Table:
    """A title, column names, and rows with one cell for each column."""

    title: str
    columns: Sequence[str]
    rows: Sequence[Sequence[Cell]]


@dataclass(frozen=True, slots=True)
class Chart:
    """A line chart of series with numeric x values, or a bar chart of series with named categories.

    Attributes:
        series: the points of each line, or the bar heights of each group, by name.
        groups: the labels below the bars. Empty for a line chart.
        guide: the height of a reference line in a bar chart. In a line chart, the value "x" draws the line y
            = x.
    """

    title: str
    x: str
    y: str
    series: Mapping[str, Sequence[tuple[float, float]]]
    groups: Sequence[str] = ()
    guide: float | Literal["x"] | None = None


@dataclass(slots=True)
class Section:
    """The results of one part of the benchmark study.

    Attributes:
        name: the part's name on the command line.
        about: what was measured, in a sentence or two.
        settings: sizes, repetitions and compiler versions.
        left_out: the values that could not be measured on this machine, and why.
        failed: the measured values that exceeded their bounds.
    """

    name: str
    title: str
    about: str
    settings: dict[str, object] = field(default_factory=dict)
    tables: list[Table] = field(default_factory=list)
    charts: list[Chart] = field(default_factory=list)
    left_out: list[str] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)


def format_cell(cell: Cell) -> str:
    """Format a cell for display, with three significant digits."""
    if cell is None:
        return "-"
    if isinstance(cell, str):
        return cell
    if cell == int(cell) or abs(cell) >= 100:
        return f"{cell:,.0f}"
    return f"{cell:.3g}"
