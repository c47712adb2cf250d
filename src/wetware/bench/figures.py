"""Charts, drawn with matplotlib if it is installed."""

from __future__ import annotations

import importlib
import io
from typing import Any

from wetware.bench.results import Chart

__all__ = ["render_svg"]


def render_svg(chart: Chart) -> str | None:
    """Return the chart as SVG, or None if matplotlib is missing."""
    try:
        matplotlib: Any = importlib.import_module("matplotlib")
        figures: Any = importlib.import_module("matplotlib.figure")
    except ModuleNotFoundError:
        return None
    with matplotlib.rc_context({"svg.fonttype": "none", "font.size": 10}):
        figure = figures.Figure(figsize=(7, 3.6), layout="constrained")
        axes = figure.add_subplot()
        if chart.groups:
            _draw_bars(axes, chart)
        else:
            _draw_lines(axes, chart)
        axes.set_title(chart.title, loc="left")
        axes.set_xlabel(chart.x)
        axes.set_ylabel(chart.y)
        axes.spines[["top", "right"]].set_visible(False)
        figure.legend(frameon=False, fontsize=8, loc="outside right upper")
        written = io.StringIO()
        figure.savefig(written, format="svg", metadata={"Date": None})
    return written.getvalue()


def _draw_bars(axes: Any, chart: Chart) -> None:
    width = 0.8 / max(len(chart.series), 1)
    for number, (name, points) in enumerate(chart.series.items()):
        places = [at - 0.4 + (number + 0.5) * width for at, _ in points]
        axes.bar(places, [high for _, high in points], width, label=name)
    axes.set_xticks(range(len(chart.groups)), chart.groups)
    if isinstance(chart.guide, float):
        axes.axhline(chart.guide, color="gray", linewidth=0.8, linestyle="--")


def _draw_lines(axes: Any, chart: Chart) -> None:
    for name, points in chart.series.items():
        axes.plot([x for x, _ in points], [y for _, y in points], marker="o", markersize=4, label=name)
    places = sorted({x for points in chart.series.values() for x, _ in points})
    if places[-1] >= 8 * places[0]:
        axes.set_xscale("log", base=2)
    axes.set_xticks(places, [f"{place:g}" for place in places])
    if chart.guide == "x":
        axes.plot(places, places, color="gray", linewidth=0.8, linestyle="--", label="ideal")
    axes.set_ylim(bottom=0)
