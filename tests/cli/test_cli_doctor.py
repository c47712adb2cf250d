"""`ww doctor`: what it finds on a machine that is well, and on one that is not."""

import json

import pytest

from wetware.cli import checks
from wetware.cli.checks import CHECKS, Finding, run_check
from wetware.cli.doctor import Health
from wetware.errors import LocalError


@pytest.fixture
def here(tmp_path, monkeypatch):
    """Directories of the test's own."""
    for name in ("run", "data"):
        (tmp_path / name).mkdir(mode=0o700)
        monkeypatch.setenv(f"WW_{'RUNTIME' if name == 'run' else 'DATA'}", str(tmp_path / name))
    return tmp_path


@pytest.mark.slow
def test_working_machine_is_reported_as_healthy(ww, here):
    env = {"WW_RUNTIME": str(here / "run"), "WW_DATA": str(here / "data")}
    done = ww("doctor", "--json", env=env)
    told = json.loads(done.stdout)
    assert [check["what"] for check in told["checks"]] == list(CHECKS)
    assert [check for check in told["checks"] if check["state"] == "wrong"] == []
    assert (done.returncode, told["healthy"]) == (0, True)
    assert {"cache", "network"} <= {c["what"] for c in told["checks"] if c["state"] == "ok"}
    assert any(c["what"] == "engine" and "runs programs" in c["found"] for c in told["checks"])


@pytest.mark.slow
def test_key_readable_by_other_users_is_reported(ww, here):
    env = {"WW_RUNTIME": str(here / "run"), "WW_DATA": str(here / "data")}
    assert ww("cluster", "key", "create", env=env).returncode == 0
    assert run_check("keys").state == "ok"
    (here / "data" / "cluster.key").chmod(0o644)
    done = ww("doctor", env=env)
    assert done.returncode == 1
    (line,) = [line for line in done.stdout.decode().splitlines() if line.startswith("wrong")]
    assert line.split()[1] == "keys"
    assert "chmod" in line


def test_key_directory_accessible_to_other_users_is_reported(here):
    (here / "data").chmod(0o755)
    found = run_check("keys")
    assert found.state == "wrong"
    assert f"chmod 700 {here / 'data'}" in found.found


def test_runtime_directory_accessible_to_other_users_is_reported(here):
    (here / "run").chmod(0o777)
    assert run_check("network").state == "wrong"


@pytest.mark.parametrize(
    ("what", "name", "value"),
    [("cache", "MIN_FREE_BYTES", 1 << 70), ("memory maps", "MIN_PROCESSES", 1 << 40)],
)
def test_insufficient_resource_is_reported_with_a_remedy(what, name, value, monkeypatch):
    monkeypatch.setattr(checks, name, value)
    found = run_check(what)
    assert found.state == "wrong"
    assert found.todo


def test_doctor_suggests_ulimit_when_the_address_space_is_limited(monkeypatch):
    assert "need no bounds checks" in run_check("checks of memory").found
    monkeypatch.setattr("wetware.wasm.runtime.memories.has_address_space", lambda: False)
    found = run_check("checks of memory")
    assert (found.state, found.todo.split()[0]) == ("missing", "ulimit")


def test_low_open_file_limit_suggests_ulimit(monkeypatch):
    monkeypatch.setattr("wetware.cli.loop_errors.raise_open_file_limit", lambda: 256)
    assert run_check("open files").todo.startswith("ulimit")


def test_clock_set_in_the_past_is_reported(monkeypatch):
    monkeypatch.setattr(checks.time, "time", lambda: 1.0)
    assert run_check("clock").state == "wrong"


def test_ww_doctor_exits_with_0_even_if_compilers_are_missing(monkeypatch):
    monkeypatch.setattr("wetware.toolchains.compilers.find_go", lambda: None)
    monkeypatch.setattr("wetware.toolchains.compilers.find_zig", list)
    found = [run_check("Go"), run_check("C and Zig")]
    assert [each.state for each in found] == ["missing", "missing"]
    assert all(each.todo for each in found)
    assert Health(found).exit_code == 0


def test_doctor_reports_an_exception_in_a_check_on_one_line(monkeypatch):
    def broken():
        raise LocalError("it is\nbroken")

    monkeypatch.setitem(CHECKS, "engine", broken)
    health = Health([run_check("engine"), Finding("b", "ok", "fine")])
    assert health.exit_code == 1
    assert health.output_blocks()[0].text.splitlines() == [
        "wrong    engine  it is broken",
        "ok       b       fine",
    ]
