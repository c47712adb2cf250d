"""Benchmark output, as a table and as JSON."""

import argparse
import json
import os
import platform
import sys
from dataclasses import asdict, dataclass
from pathlib import Path

from package import PACKAGE
from sizes import TINY

sys.path.insert(0, str(PACKAGE))

from wetware.bench.measuring import cpu_time, is_compiled, machine_info, median, percentile

__all__ = ["Report", "cpu_time", "median", "options", "percentile"]


@dataclass
class Row:
    what: str
    value: float
    unit: str
    note: str = ""
    ratio: float | None = None


class Report:
    """The rows of one run."""

    def __init__(self, title: str) -> None:
        self.title = title
        self.rows: list[Row] = []

    def add(self, what: str, value: float, unit: str, note: str = "", ratio: float | None = None) -> None:
        self.rows.append(Row(what, value, unit, note, ratio))
        print(f"  {what}: {value:,.4g} {unit} {note}", file=sys.stderr, flush=True)

    def finish(self, json_path: str | None = None) -> None:
        widths = [
            max(len(str(cell)) for cell in column)
            for column in zip(("what", "value", "unit", ""), *self._cells(), strict=True)
        ]
        print(
            f"\n{self.title}: {platform.python_implementation()} {platform.python_version()}, "
            f"{'compiled' if is_compiled() else 'plain Python'}, "
            f"{os.cpu_count()} CPUs, load {os.getloadavg()[0]:.1f}"
        )
        for cells in (("what", "value", "unit", ""), *self._cells()):
            print(
                "  ".join(
                    cell.rjust(width) if index == 1 else cell.ljust(width)
                    for index, (cell, width) in enumerate(zip(cells, widths, strict=True))
                ).rstrip()
            )
        if json_path:
            content = {
                "title": self.title,
                "machine": machine_info(),
                "rows": [asdict(row) for row in self.rows],
            }
            Path(json_path).write_text(json.dumps(content, indent=2) + "\n")

    def _cells(self) -> list[tuple[str, str, str, str]]:
        return [
            (
                row.what,
                f"{row.value:,.4g}" if row.value < 1000 else f"{row.value:,.0f}",
                row.unit,
                row.note,
            )
            for row in self.rows
        ]


def options(description: str, parts: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"any of {', '.join(parts)} (default: all)")
    parser.add_argument("--json", metavar="FILE", help="also write the results to this file")
    parser.add_argument("--quick", action="store_true", help="fewer repetitions")
    parser.add_argument("--skip", action="append", default=[], metavar="PART", help="leave out this part")
    chosen = parser.parse_args()
    unknown = {*chosen.parts, *chosen.skip} - set(parts)
    if unknown:
        parser.error(f"unknown part {', '.join(sorted(unknown))}: choose from {', '.join(parts)}")
    chosen.quick |= TINY
    chosen.parts = [part for part in chosen.parts or parts if part not in chosen.skip]
    return chosen
