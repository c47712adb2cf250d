"""`ww bench`: measurement helpers, reports, and the regression guard with its committed baseline."""

import asyncio
import json
import os
import subprocess
import sys
import threading

import pytest

from wetware.bench import guard
from wetware.bench.languages import LANGUAGES, PROGRAMS, guests_are_current
from wetware.bench.measuring import (
    available_cpus,
    percentile,
    pinned_to_cpus,
    ratio,
    run_interleaved,
    run_interleaved_async,
)
from wetware.bench.native import KERNELS
from wetware.bench.observed_node import Observer
from wetware.bench.page import page
from wetware.bench.results import Chart, Section, Table, format_cell
from wetware.bench.thread_states import STATES, Threads
from wetware.cli.app import run_command_line
from wetware.node import Node

# --- measuring


async def test_benchmark_variants_run_in_reverse_order_in_every_second_round():
    order = []

    def way(name):
        def run():
            order.append(name)
            return len(order)

        return run

    async def coroutine():
        return 1

    found = run_interleaved({"a": way("a"), "b": way("b")}, 3)
    assert "".join(order) == "abbaab"
    assert found == {"a": [1, 4, 5], "b": [2, 3, 6]}
    assert await run_interleaved_async({"a": coroutine}, 2) == {"a": [1, 1]}


def test_benchmark_ratio_is_computed_for_each_round_before_the_median_is_taken():
    # A busy second round slows both variants: the ratio of the medians would be 1.5.
    assert ratio([2.0, 30.0, 3.0], [1.0, 15.0, 2.0]) == 2.0
    assert percentile(range(100), 0.99) == 99


def test_cpu_affinity_is_restored():
    before = available_cpus()
    with pinned_to_cpus(1):
        assert len(available_cpus()) == 1
    assert available_cpus() == before


# --- the measured programs


def test_packaged_guests_match_their_sources():
    assert guests_are_current(), "rebuild them with python -m wetware.bench.languages"


SMALL = {"counting": 1000, "sieve": 1000, "matrix": 12, "nbody": 50, "json": 1, "sha256": 3}


@pytest.mark.slow
@pytest.mark.parametrize("guest", ["c.wasm", "rust.wasm"])
async def test_guests_produce_the_same_output_as_the_python_program(guest):
    assert SMALL.keys() == KERNELS.keys()
    async with Node() as node:
        program = await node.load(PROGRAMS / guest)
        for kernel, size in SMALL.items():
            words = [kernel, str(size)]
            command = [sys.executable, PROGRAMS / "kernels.py", *words]
            expected = await asyncio.to_thread(subprocess.check_output, command)
            process = await node.spawn(program, args=words, stdout="capture")
            assert (await process.stdout.read(), await process.wait()) == (expected, 0), kernel


def test_benchmark_reports_a_missing_toolchain_for_each_compiled_language(monkeypatch, tmp_path):
    monkeypatch.delenv("WW_NATIVE_PYTHON", raising=False)  # it would not be found either
    for name in ("find_go", "find_zig"):
        monkeypatch.setattr(f"wetware.bench.languages.{name}", lambda: None)
    monkeypatch.setattr("wetware.bench.languages.shutil.which", lambda *_: None)
    built = {language.name: language.build(tmp_path) for language in LANGUAGES}
    assert [name for name, program in built.items() if program.native is None] == ["C", "Go", "Rust"]
    assert [name for name, program in built.items() if program.guest is None] == ["Go"]
    assert all(built[name].missing for name in ("C", "Go", "Rust"))


# --- the page


def section():
    return Section(
        "one",
        "A <title>",
        "What & why.",
        tables=[Table("Figures", ["", "ms"], [["a", 1234.5], ["b", None], ["c", 0.12345]])],
        charts=[
            Chart("Lines", "x", "y", {"wetware": [(1, 1), (2, 1.9)]}, guide="x"),
            Chart("Bars", "", "y", {"C": [(0, 1.0)], "Go": [(0, 2.0)]}, ["loop"], 1.0),
        ],
        left_out=["Go: no compiler"],
    )


def test_numbers_are_rounded_to_significant_digits():
    assert [format_cell(cell) for cell in (None, "x", 1234.5, 0.12345, 3.0, 45.678)] == [
        "-",
        "x",
        "1,234",
        "0.123",
        "3",
        "45.7",
    ]


@pytest.mark.slow
def test_html_report_is_self_contained():
    pytest.importorskip("matplotlib")
    text = page({"python": "3.14", "load": 0.1, "processors": 2}, [section()])
    assert text.count('src="data:image/svg+xml;base64,') == 2
    assert "A &lt;title&gt;" in text
    assert "Skipped: Go: no compiler" in text
    assert "http://" not in text


def test_report_without_matplotlib_has_tables_and_an_install_hint(monkeypatch):
    monkeypatch.setitem(sys.modules, "matplotlib", None)
    text = page({"load": 3.0, "processors": 2}, [section()])
    assert "<img" not in text
    assert "install matplotlib" in text
    assert "the machine was busy (load 3)" in text
    assert '<td class="number">1,234' in text


# --- threads


BUSY = """
import threading
def busy():
    while True: pass
for _ in range(2): threading.Thread(target=busy, daemon=True).start()
lock = threading.Lock()
lock.acquire()
threading.Thread(target=lock.acquire, daemon=True).start()
print("up", flush=True)
input()
"""


def test_gil_waits_are_distinguished_from_lock_waits():
    with subprocess.Popen(
        [sys.executable, "-c", BUSY], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as program:
        assert program.stdout.readline() == b"up\n"
        starting = Threads(program.pid)  # the third thread may wait for the GIL on its way to the lock
        while not any(times.asleep["locks and queues"] for times in starting.times.values()):
            starting.sample()
        threads = Threads(program.pid)
        until_seen = 0
        while until_seen < 20:
            threads.sample()
            until_seen = sum(times.asleep["GIL"] for times in threads.times.values())
        program.kill()
    waits = [times for times in threads.times.values() if times.asleep["locks and queues"]]
    assert [times.asleep["GIL"] for times in waits] == [0]
    for times in threads.times.values():
        assert times.shares(1e9, threads.looks).keys() == set(STATES)


def test_observer_reports_thread_names_and_locations(tmp_path):
    observer = Observer(tmp_path / "seen.json")
    looking = threading.Thread(target=observer._sample)
    looking.start()
    looking.join()
    observer._write()
    seen = json.loads((tmp_path / "seen.json").read_text())
    assert "MainThread" in seen["threads"].values()
    assert str(threading.main_thread().native_id) in seen["threads"]


def test_observer_records_event_loop_callbacks(tmp_path, monkeypatch):
    monkeypatch.setattr(asyncio.Handle, "_run", asyncio.Handle._run)  # restored after the test
    observer = Observer(tmp_path / "seen.json")
    observer._watch_turns()

    async def work():
        await asyncio.sleep(0)

    asyncio.run(work())
    observer._write()
    [(name, (count, total, longest))] = [
        (name, noted)
        for name, noted in json.loads((tmp_path / "seen.json").read_text())["turns"].items()
        if name.endswith("work")
    ]
    assert (name, count) == ("test_observer_records_event_loop_callbacks.<locals>.work", 2)
    assert total >= longest > 0


# --- the guard


@pytest.mark.slow
async def test_no_performance_counter_exceeds_the_committed_baseline():
    committed = json.loads(guard.BASELINE_PATH.read_text()).get(guard.interpreter_description())
    if committed is None:
        pytest.skip(f"no counts were committed for Python {guard.interpreter_description()}")
    found = await guard.measure_counts(instructions=False, say=print)
    assert found.keys() == committed.keys(), "python -m wetware.bench.guard commits new ones"
    assert not guard.find_regressions(found, committed), guard.TIMING_ADVICE


def test_regression_guard_fails_if_a_counter_grows_by_more_than_ten_percent():
    committed = {"call": {"bytes": 100.0, "steps": 1000.0}}
    assert not guard.find_regressions({"call": {"bytes": 110.0, "steps": 10.0, "new": 5.0}}, committed)
    assert guard.find_regressions({"call": {"bytes": 111.0}}, committed) == [
        "a sequential call: bytes 111, baseline 100"
    ]


@pytest.mark.parametrize(("steps", "advice"), [(100, []), (200, [guard.TIMING_ADVICE])])
async def test_guard_calls_for_a_timing_if_a_count_has_risen(tmp_path, monkeypatch, steps, advice):
    async def measure(**_):
        return {"call": {"steps": steps}}

    monkeypatch.setattr(guard, "measure_counts", measure)
    monkeypatch.setattr(guard, "BASELINE_PATH", tmp_path / "guard.json")
    guard.BASELINE_PATH.write_text(json.dumps({guard.interpreter_description(): {"call": {"steps": 100}}}))
    assert (await guard.guard(tmp_path, quick=True, say=print)).failed[-1:] == advice


# --- the command


@pytest.mark.nightly
def test_ww_bench_writes_an_html_report_and_a_json_report(tmp_path):
    done = subprocess.run(
        [
            sys.executable,
            "-m",
            "wetware",
            "bench",
            "--quick",
            "--json",
            "--out",
            tmp_path / "x.html",
            "guard",
        ],
        env=os.environ,
        capture_output=True,
        check=False,
    )
    told = json.loads(done.stdout)
    assert done.returncode == bool(told["sections"][0]["failed"])
    assert json.loads((tmp_path / "x.json").read_text())["sections"][0]["name"] == "guard"
    assert "<h2" in (tmp_path / "x.html").read_text()


@pytest.mark.parametrize(
    ("out", "why"), [("x.json", "it must be an HTML file"), ("no/x.html", "cannot be written")]
)
def test_unwritable_report_path_fails_before_measuring(out, why, tmp_path, capsys):
    assert run_command_line(["bench", "--out", str(tmp_path / out), "guard"]) == 1
    assert why in capsys.readouterr().err
