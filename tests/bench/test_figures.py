"""`benchmarks/figures.py`: the generated blocks of the documentation, and the check for a quiet machine."""

import importlib
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
BENCHMARKS = ROOT / "benchmarks"
CONDITIONS = {"quick": False, "optimised interpreter": True, "vector instructions": "AVX2", "baselines": {}}
MACHINE = {"time": "", "processor": "Z80", "processors": 2, "python": "3", "wasmtime": "1", "compiled": True}
JOB_ROWS = {
    "wetware jobs": 300,
    "wetware jobs: CPU time": 4.5,
    "wetware jobs: event loop time": 1.91,
    "client.pool(), separate node: event loop time": 1.0,
    "three voters: the leader, which also serves the client": 1.14,
}
OLD_PAGE = "".join(
    f"<!-- figures: {name} -->\nold\n<!-- end -->\n"
    for name in ("capacity_costs", "capacity_cores", "store", "machine")
)


@pytest.fixture
def figures(monkeypatch):
    monkeypatch.syspath_prepend(BENCHMARKS)
    return importlib.import_module("figures")


@pytest.fixture
def regenerate_jobs(figures, monkeypatch, tmp_path):
    """Provide a function that runs `figures.py jobs` with a scripted benchmark, and updates `page.md`."""
    page = tmp_path / "page.md"
    page.write_text(OLD_PAGE)
    monkeypatch.setattr(figures, "PAGES", [page])
    monkeypatch.setattr(
        figures, "CONDITIONS_FILE", shutil.copyfile(figures.CONDITIONS_FILE, tmp_path / "all")
    )
    monkeypatch.setattr(figures, "RESULTS_DIRECTORY", tmp_path)
    monkeypatch.setattr(figures, "prepare_package", lambda _: tmp_path)
    monkeypatch.setattr(figures, "conditions_of", lambda *_: CONDITIONS)
    monkeypatch.setattr(sys, "argv", ["figures.py", "jobs", "--timeout", "5"])

    def regenerate(rows=JOB_ROWS, code=0, other_cpus=0.0):
        def run(command, _timeout):
            found = [{"what": what, "value": value, "unit": "/s"} for what, value in rows.items()]
            Path(command[-1]).write_text(json.dumps({"machine": MACHINE, "rows": found}))
            return code, other_cpus

        monkeypatch.setattr(figures.quiet_run, "run", run)
        figures.main()
        return page.read_text()

    return regenerate


def test_every_generated_section_of_the_docs_has_a_benchmark(figures):
    blocks = [match[2] for page in figures.PAGES for match in figures.BLOCK.finditer(page.read_text())]
    assert sorted(blocks) == sorted(["headlines", "machine", *figures.BLOCKS])
    assert {table for table, _ in figures.BLOCKS.values()} == figures.RUNS.keys()


def test_every_documented_benchmark_can_be_run_by_make(figures):
    names = set(re.findall(r"make\.py bench (\w+)", "".join(page.read_text() for page in figures.PAGES)))
    assert "sandbox" in names
    assert not [name for name in names if "__main__" not in (BENCHMARKS / f"{name}.py").read_text()]


def test_published_headlines_and_conditions_match_the_committed_results(figures):
    conditions = json.loads(figures.CONDITIONS_FILE.read_text())
    assert conditions.keys() == figures.RUNS.keys()
    published = " ".join(word for page in figures.PAGES for word in page.read_text().split())
    for render in figures.headlines, figures.machine:
        assert " ".join(word for line in render(conditions) for word in line.split()) in published


def test_capacity_tables_are_derived_from_the_results_for_jobs(regenerate_jobs):
    page = regenerate_jobs()
    assert "| 1 ms | 700/s per node |" in page
    assert "| 2 ms | 350/s per node |" in page
    assert "| 1.2 ms | 580/s per cluster |" in page
    assert "| 10 ms | 8 | 4 |" in page
    assert "| 100 ms | 71 | 36 |" in page
    assert "<!-- figures: store -->\nold\n" in page


def test_new_conditions_replace_only_those_of_their_table(regenerate_jobs):
    page = regenerate_jobs()
    assert (
        "| `jobs` | 2 CPUs (Z80, AVX2) | Python 3, wasmtime 1 | compiled modules, optimised interpreter |"
        in page
    )
    assert (page.count("`jobs`"), page.count("`store`")) == (1, 1)


@pytest.mark.parametrize(
    ("outcome", "reason"),
    [
        ({"other_cpus": 0.5}, "the machine was busy: other processes used 0.50 CPUs"),
        ({"code": 3}, "exited with code 3"),
        ({"code": None}, "did not finish within 5 s"),
        ({"rows": {"wetware jobs": 1}}, "lacks a result"),
    ],
)
def test_unusable_result_leaves_the_page_unchanged(regenerate_jobs, tmp_path, outcome, reason):
    with pytest.raises(SystemExit, match=reason):
        regenerate_jobs(**outcome)
    assert (tmp_path / "page.md").read_text() == OLD_PAGE


def test_result_from_a_busy_machine_does_not_replace_a_saved_one(regenerate_jobs, tmp_path):
    regenerate_jobs()
    saved = (tmp_path / "jobs.json").read_text()
    with pytest.raises(SystemExit):
        regenerate_jobs(other_cpus=0.5)
    assert (tmp_path / "jobs.json").read_text() == saved


def test_orphan_of_a_benchmark_is_adopted_and_killed(tmp_path):
    # In a subprocess, because `run` kills all children of its caller.
    script = """
import pathlib, quiet_run, sys
outcome = quiet_run.run(["sh", "-c", 'sleep 60 2>/dev/null & echo $! > "$0"; exit 3', sys.argv[1]])
print(outcome.code, int(pathlib.Path(sys.argv[1]).read_text()) in quiet_run.process_table())
"""
    output = subprocess.check_output([sys.executable, "-c", script, tmp_path / "pid"], cwd=BENCHMARKS)
    assert output == b"3 False\n"
