"""Comparison with native code: the same programs run natively, in plain wasmtime, and on a node.

Invariants:

1. CPU time is measured, so that other load on the machine has little effect. The time of a minimal run is
   subtracted from each run, to exclude startup.
2. A run whose result differs from the others aborts the measurement, because it did different work.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
import tempfile
import time
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal

from wetware.bench.languages import LANGUAGES, Program, build
from wetware.bench.measuring import median, ratio
from wetware.bench.results import Cell, Chart, Section, Table
from wetware.errors import LocalError, WetwareError
from wetware.node import Node
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from wetware.wasm.runtime.program import Program as Loaded

__all__ = ["KERNELS", "compare_with_native"]

KERNELS: Final = {  # name: description, size for compiled languages, size for Python, minimal size
    "counting": ("counting loop", 300_000_000, 3_000_000, 1),
    "sieve": ("sieve", 20_000_000, 1_000_000, 10),
    "matrix": ("matrix product", 600, 100, 2),
    "nbody": ("n-body", 1_500_000, 30_000, 1),
    "json": ("JSON", 300, 60, 1),
    "sha256": ("SHA-256", 60_000, 400_000, 1),
}
_KERNEL_SIZE_OVERRIDES: Final = {("Go", "json"): 60}  # its library uses reflection
_LIMITS: Final = Limits(memory=1 << 30)
_NODE_VARIANTS: Final[dict[str, tuple[bool, Literal["shared", "process"]]]] = {
    "wetware": (False, "shared"),
    "wetware, ww start": (True, "shared"),
    "wetware, isolated": (False, "process"),
}
"""The node variants: whether the node is a `ww start` process, and where its processes run."""

_Variant = Callable[[str, int], Awaitable[tuple[float, str]]]


async def compare_with_native(folder: Path, *, quick: bool, say: Callable[[str], None]) -> Section:
    """Measure all programs of all languages against native code."""
    rounds, part = (2, 4) if quick else (7, 1)
    section = Section(
        "native",
        "Comparison with native code",
        "The same six programs natively, in plain wasmtime and as processes on a node: CPU time excluding "
        "startup. SHA-256 is handwritten in C, Go and Rust, and from the library in Python. JSON is "
        "read and written with the standard library in Go and Python.",
        {"rounds": rounds, "native processors": "any CPU of this architecture"},
    )
    programs = await asyncio.to_thread(build, [language.name for language in LANGUAGES], folder)
    async with Node() as library, Node(command=True) as started:
        await started.prepare()  # like a node that has run Python before
        bars: dict[str, dict[str, list[tuple[float, float]]]] = {name: {} for name in _NODE_VARIANTS}
        for program in programs:
            section.left_out += program.missing
            if program.guest is None:
                continue
            section.settings[program.language] = program.compiler
            try:
                loaded = [(node, await node.load(program.guest)) for node in (library, started)]
            except WetwareError as error:
                section.left_out.append(f"{program.language}, wetware: {error}")
                continue
            ways = _variant_runners(program, loaded)
            rows, relative = await _compare_with_native(program.language, ways, rounds, part, say)
            columns = ["", *(f"{name}, ms" for name in ways), *(f"{name} / native" for name in relative)]
            section.tables.append(Table(f"{program.language}: CPU time", columns, rows))
            for name in bars.keys() & relative.keys():
                bars[name][program.language] = list(enumerate(relative[name]))
    names = [about for about, *_ in KERNELS.values()]
    section.charts += [
        Chart(f"Relative to native code: {name}", "", "times as long", series, names, 1.0)
        for name, series in bars.items()
    ]
    return section


def _variant_runners(program: Program, loaded: Sequence[tuple[Node, Loaded]]) -> dict[str, _Variant]:
    ways: dict[str, _Variant] = {}
    if program.native is not None:
        ways["native"] = partial(_run_native, program.native)
    if program.guest is not None and program.guest.suffix == ".wasm":
        ways["wasmtime"] = _wasmtime_variant(program.guest)
    ways |= {
        name: partial(_run_on_node, *loaded[is_command], isolation)
        for name, (is_command, isolation) in _NODE_VARIANTS.items()
    }
    return ways


async def _compare_with_native(
    language: str, ways: dict[str, _Variant], rounds: int, part: int, say: Callable[[str], None]
) -> tuple[list[list[Cell]], dict[str, list[float]]]:
    """Return one table row per program, and the run time of each variant relative to native code."""
    rows: list[list[Cell]] = []
    relative: dict[str, list[float]] = {name: [] for name in ways if "native" in ways and name != "native"}
    for kernel, (about, compiled, python, least) in KERNELS.items():
        full = _KERNEL_SIZE_OVERRIDES.get((language, kernel), python if language == "Python" else compiled)
        size = full // (2 if kernel == "matrix" and part > 1 else part)
        times: dict[str, list[float]] = {name: [] for name in ways}
        results = set()
        for _ in range(rounds):
            for name, way in ways.items():
                took, result = await way(kernel, size)
                start, _ = await way(kernel, least)
                times[name].append(max(took - start, 1e-6))
                results.add(result)
        if len(results) != 1:
            raise LocalError(f"{language}, {about}: the results differ: {', '.join(sorted(results))}")
        for name, ratios in relative.items():
            ratios.append(ratio(times[name], times["native"]))
        row: list[Cell] = [median(taken) * 1000 for taken in times.values()]
        rows.append([about, *row, *(ratios[-1] for ratios in relative.values())])
        summary = [f"{name} {ratios[-1]:.3g} times native" for name, ratios in relative.items()]
        say(f"{language}, {about}: {'; '.join(summary) or 'done'}")
    if relative:
        rows.append(["median", *([None] * len(ways)), *(median(ratios) for ratios in relative.values())])
    return rows, relative


async def _run_native(command: Sequence[str], kernel: str, size: int) -> tuple[float, str]:
    def run() -> tuple[float, str]:
        child = subprocess.Popen([*command, kernel, str(size)], stdout=subprocess.PIPE, text=True)  # noqa: S603 - what was just built
        assert child.stdout is not None
        with child.stdout:
            result = child.stdout.read().strip()
        _, status, usage = os.wait4(child.pid, 0)
        child.returncode = os.waitstatus_to_exitcode(status)
        if child.returncode:
            raise LocalError(f"the native program {kernel} failed with exit code {child.returncode}")
        return usage.ru_utime + usage.ru_stime, result

    return await asyncio.to_thread(run)


def _wasmtime_variant(guest: Path) -> _Variant:
    """Return a function that runs a guest program in the stock wasmtime package, with its own WASI."""
    from wasmtime import Engine, ExitTrap, Linker, Module, Store, WasiConfig

    engine = Engine()
    module = Module.from_file(engine, str(guest))
    linker = Linker(engine)
    linker.define_wasi()

    def run(kernel: str, size: int) -> tuple[float, str]:
        with tempfile.NamedTemporaryFile() as out:
            settings = WasiConfig()
            settings.argv = ["kernels", kernel, str(size)]
            settings.stdout_file = out.name
            began = time.thread_time()
            store = Store(engine)
            store.set_wasi(settings)
            start = linker.instantiate(store, module).exports(store)["_start"]
            try:
                start(store)  # type: ignore[operator]  # it is a function
            except ExitTrap as ended:
                if ended.code:
                    raise LocalError(
                        f"{kernel} failed in plain wasmtime with exit code {ended.code}"
                    ) from None
            return time.thread_time() - began, Path(out.name).read_text(encoding="utf-8").strip()

    async def variant(kernel: str, size: int) -> tuple[float, str]:
        return await asyncio.to_thread(run, kernel, size)

    return variant


async def _run_on_node(
    node: Node, program: Loaded, isolation: Literal["shared", "process"], kernel: str, size: int
) -> tuple[float, str]:
    process = await node.spawn(
        program, args=[kernel, str(size)], stdout="capture", limits=_LIMITS, isolation=isolation
    )
    assert process.stdout is not None
    result = (await process.stdout.read()).decode().strip()
    if await process.wait():
        raise LocalError(f"{kernel} failed on the node: {await process.monitor()}")
    return process.info().cpu, result
