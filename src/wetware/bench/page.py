"""Renders the study as a self-contained HTML page."""

from __future__ import annotations

import base64
from collections.abc import Mapping, Sequence
from html import escape
from typing import Final

from wetware.base.distribution.installing import install_command
from wetware.bench.figures import render_svg
from wetware.bench.measuring import busy_machine_warning
from wetware.bench.results import Cell, Section, Table, format_cell

__all__ = ["page"]

_STYLE: Final = """
body { font: 15px/1.5 system-ui, sans-serif; color: #222; }
body { max-width: 60rem; margin: 2rem auto; padding: 0 1rem; }
h1, h2 { font-weight: 600; } h2 { margin-top: 2.5rem; border-top: 1px solid #ddd; padding-top: 1rem; }
table { border-collapse: collapse; margin: 1rem 0; } caption { text-align: left; font-weight: 600; }
th, td { padding: .15rem .8rem .15rem 0; text-align: left; border-bottom: 1px solid #eee; }
td.number { text-align: right; font-variant-numeric: tabular-nums; } img { max-width: 100%; }
.note { color: #666; } .failed { color: #b00; }
"""
_FACT_LABELS: Final = {
    "processor": "CPU model",
    "processors": "CPUs",
    "native processors": "native target",
    "loop turns": "loop iterations",
}
"""Labels for the JSON keys that are unclear as headings. The keys stay, because programs read them."""


def page(machine: Mapping[str, object], sections: Sequence[Section]) -> str:
    """Return the benchmark report as HTML.

    If matplotlib is missing, the report has only tables, and says what to install.
    """
    parts = [
        '<!doctype html><html lang="en"><meta charset="utf-8"><title>wetware: performance</title>',
        f"<style>{_STYLE}</style><h1>wetware: performance</h1>",
        _render_facts_table(machine),
    ]
    if disturbed := busy_machine_warning(machine):
        parts.append(_text(disturbed, "failed"))
    pictures = {id(chart): render_svg(chart) for section in sections for chart in section.charts}
    if None in pictures.values():
        parts.append(f'<p class="note">For charts: <code>{escape(install_command("matplotlib"))}</code></p>')
    for section in sections:
        parts += [f'<h2 id="{escape(section.name)}">{escape(section.title)}</h2>', _text(section.about)]
        parts += [_text(f"Failed: {what}", "failed") for what in section.failed]
        for chart in section.charts:
            if picture := pictures[id(chart)]:
                data = base64.b64encode(picture.encode()).decode()
                parts.append(f'<img alt="{escape(chart.title)}" src="data:image/svg+xml;base64,{data}">')
        parts += [_render_table(table) for table in section.tables]
        parts += [_text(f"Skipped: {what}", "note") for what in section.left_out]
        parts.append(f"<details><summary>Settings</summary>{_render_facts_table(section.settings)}</details>")
    return "\n".join([*parts, "</html>", ""])


def _text(text: str, kind: str = "") -> str:
    return f'<p class="{kind}">{escape(text)}</p>' if kind else f"<p>{escape(text)}</p>"


def _render_facts_table(facts: Mapping[str, object]) -> str:
    rows = (
        f"<tr><th>{escape(_FACT_LABELS.get(name, name))}<td>{escape(str(value))}"
        for name, value in facts.items()
    )
    return f"<table>{''.join(rows)}</table>"


def _render_table(table: Table) -> str:
    head = "".join(f"<th>{escape(column)}" for column in table.columns)
    rows = ("<tr>" + "".join(map(_render_cell, row)) for row in table.rows)
    return f"<table><caption>{escape(table.title)}</caption><tr>{head}{''.join(rows)}</table>"


def _render_cell(cell: Cell) -> str:
    kind = "" if isinstance(cell, str) else ' class="number"'
    return f"<td{kind}>{escape(format_cell(cell))}"
