"""`ww bench`: benchmark this machine and write a report."""

from __future__ import annotations

import asyncio
import os
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Literal, cast

import click

from wetware.admin.command_error import CommandError
from wetware.cli.app import json_option
from wetware.cli.exit_codes import ExitCode
from wetware.cli.render import note
from wetware.cli.results import Block, Table, Text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.bench.results import Section

__all__ = ["BenchResult", "bench"]

_BENCHMARK_NAMES = ("busy", "native", "contention", "guard")


@dataclass(frozen=True, slots=True)
class BenchResult:
    """The measurements, and the path of the HTML report."""

    study: dict[str, object]
    page: Path
    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def sections(self) -> Sequence[Section]:
        """The results of each part of the benchmark."""
        return cast("Sequence[Section]", self.study["sections"])

    @property
    def exit_code(self) -> int:
        """1 if a measurement exceeded its bound, else 0."""
        return ExitCode.FAILED if any(section.failed for section in self.sections) else ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return the tables of measurements."""
        from wetware.bench.measuring import busy_machine_warning
        from wetware.bench.results import format_cell

        blocks: list[Block] = []
        for section in self.sections:
            for table in section.tables:
                rows = [[format_cell(cell) for cell in row] for row in table.rows]
                blocks.append(Table(table.title, table.columns, rows))
            notes = [f"failed: {what}" for what in section.failed]
            notes += [f"skipped: {what}" for what in section.left_out]
            if notes:
                blocks.append(Text("\n".join(notes)))
        disturbed = busy_machine_warning(cast("dict[str, object]", self.study["machine"]))
        return [*blocks, Text("\n".join(filter(None, [disturbed, f"report: {self.page}"])))]

    def to_json(self) -> dict[str, object]:
        """Return all measurements and the path of the report."""
        sections = [asdict(section) for section in self.sections]
        return {**self.study, "sections": sections, "page": str(self.page)}


@click.command(
    short_help="Benchmark nodes and programs on this machine.",
    epilog="Example: ww bench --quick native",
)
@click.argument("parts", nargs=-1, type=click.Choice(_BENCHMARK_NAMES), metavar="[PART]...")
@click.option(
    "--quick",
    is_flag=True,
    help="Use smaller workloads and fewer repetitions; all parts then take a few minutes.",
)
@click.option(
    "--out",
    type=click.Path(dir_okay=False, path_type=Path),
    default="ww-bench.html",
    show_default=True,
    help="The HTML report to write; the raw data is saved next to it as JSON.",
)
@json_option
def bench(*, parts: tuple[str, ...], quick: bool, out: Path) -> BenchResult:
    """Benchmark nodes and programs on this machine, and write a report with tables and charts.

    \b
    busy        a fixed workload split among processes, on one CPU and on several
    native      C, Go, Rust and Python programs: in wetware, in plain wasmtime, and native
    contention  where a node's threads block while it runs the crawler
    guard       deterministic counts; a rise of 10 % fails, and calls for a timing

    Without PART, run all parts. Missing compilers are reported, and the benchmarks that need them skipped.

    Set WW_NATIVE_PYTHON to the Python to compare with; the default is the one that runs ww.
    """  # noqa: D301 - \b stops click from rewrapping lines
    if out.suffix == ".json":
        raise CommandError(
            f"invalid report path {out}: it must be an HTML file",
            hint="the raw data is saved next to it, as .json",
        )
    # fail now, not after minutes of measuring
    if not os.access(out if out.exists() else out.parent, os.W_OK):
        raise CommandError(f"{out} cannot be written", hint="choose another path with --out")
    from wetware.bench.study import measure, write

    study = asyncio.run(measure(parts or _BENCHMARK_NAMES, quick=quick, say=note))
    page, _ = write(study, out)
    return BenchResult(study, page)
