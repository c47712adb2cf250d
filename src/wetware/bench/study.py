"""Runs the named parts of the study in sequence, and writes the results to files."""

from __future__ import annotations

import json
import tempfile
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import asdict
from importlib import import_module
from pathlib import Path
from typing import Final, cast

from wetware.bench.measuring import machine_info
from wetware.bench.page import page
from wetware.bench.results import Section
from wetware.errors import WetwareError

__all__ = ["STUDY_PARTS", "measure", "write"]

STUDY_PARTS: Final = {  # name: (module, function); the function receives a directory that all parts share
    "busy": ("wetware.bench.busy", "busy_workload"),
    "native": ("wetware.bench.native", "compare_with_native"),
    "contention": ("wetware.bench.contention", "contention"),
    "guard": ("wetware.bench.guard", "guard"),
}


async def measure(names: Sequence[str], *, quick: bool, say: Callable[[str], None]) -> dict[str, object]:
    """Run the named parts of the benchmark study.

    `say` is called with progress messages. The result has the keys `machine`, `quick` and `sections`.
    """
    facts, sections = machine_info(), []
    with tempfile.TemporaryDirectory() as folder:
        for name in names:
            module, function = STUDY_PARTS[name]
            part = cast("Callable[..., Awaitable[Section]]", getattr(import_module(module), function))
            try:
                sections.append(await part(Path(folder), quick=quick, say=say))
            except WetwareError as error:  # keep the other parts' results, which took minutes
                say(f"{name}: {error}")
                sections.append(Section(name, name.capitalize(), "", left_out=[str(error)]))
    return {"machine": facts, "quick": quick, "sections": sections}


def write(study: dict[str, object], path: Path) -> tuple[Path, Path]:
    """Write the HTML report, and a JSON file with the measurements next to it. Return both paths."""
    sections = cast("list[Section]", study["sections"])
    facts = {**cast("dict[str, object]", study["machine"]), "quick": study["quick"]}
    figures = path.with_suffix(".json")
    path.write_text(page(facts, sections), encoding="utf-8")
    content = {**study, "sections": [asdict(section) for section in sections]}
    figures.write_text(json.dumps(content, indent=1) + "\n", encoding="utf-8")
    return path, figures
