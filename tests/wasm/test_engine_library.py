"""An operator can replace wasmtime's library, and no machine code of another library runs."""

import hashlib
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

import wetware
from wetware.cli.checks import _judge_engine, run_check
from wetware.errors import BrokenError, LocalError
from wetware.wasm.compiling import compiler
from wetware.wasm.python import data_package
from wetware.wasm.runtime.host_code import find_host_code
from wetware.wasm.runtime.wasi_setup import Directory
from wetware.wasm.system import engine_library
from wetware.wasm.system.engine_library import (
    LIBRARY_VARIABLE,
    SUPPORTED_SERIES,
    EngineLibrary,
    Series,
    current_library,
)
from wetware.wasm.system.helper_process import start_helper

INSTALLED = current_library()
SERIES, NEWEST = int(INSTALLED.version.partition(".")[0]), max(SUPPORTED_SERIES)
SELECTED = os.environ.get(LIBRARY_VARIABLE, "")  # the suite may run on a patched engine
PATCH = f"{SERIES}.0.9"
MESSAGE = "machine code from other libraries is compiled again"
NODE = """
import asyncio, json, os, pathlib, re, wetware

def libraries(pid):
    folder = pathlib.Path("/proc", pid)
    yield from set(re.findall(r"/\\S*(?:libwasmtime|packaged_engine)\\S*", (folder / "maps").read_text()))
    for children in folder.glob("task/*/children"):
        for child in children.read_text().split() * (pid == "self"):  # workers are forks of a child
            yield from libraries(child)

async def main():
    async with wetware.Node() as node:
        os.environ.pop("WW_WASMTIME_LIBRARY")
        program = b'(module (memory (export "memory") 1) (func (export "_start")))'
        assert await (await node.spawn(program, isolation="process")).wait() == 0
        print(json.dumps([*libraries("self")]))

asyncio.run(main())
"""


def stub(version):
    """Return the parts of a library that identify it. No system can load them."""
    return b"\x7fELF".ljust(64, b"\0") + f"\nversion: {version}\n\nThis is a bug in Wasmtime".encode()


def python(*arguments, **variables):
    environment = {**os.environ, "PYTHONPATH": str(Path(wetware.__file__).parents[1]), **variables}
    return subprocess.run(
        [sys.executable, *arguments], env=environment, capture_output=True, text=True, check=False
    )


@pytest.fixture
def selected(tmp_path, monkeypatch):
    """Return the path that the variable selects, as if this process had not chosen yet."""
    monkeypatch.setattr(engine_library, "CHOSEN", [])
    monkeypatch.setenv(LIBRARY_VARIABLE, str(tmp_path / "libwasmtime.so"))
    return tmp_path / "libwasmtime.so"


@pytest.fixture
def patched(selected):
    """Select a copy of the real library that has another version."""
    content = Path(INSTALLED.path).read_bytes()
    selected.write_bytes(re.sub(rb"\nversion: \d+\.\d\.\d\n", f"\nversion: {PATCH}\n".encode(), content))
    return selected


@pytest.mark.guarantee("engine-library")
@pytest.mark.parametrize(
    ("create", "problem"),
    [
        (lambda path: path.write_bytes(stub(f"{NEWEST + 1}.0.0")), f"version is {NEWEST + 1}.0.0"),
        (lambda path: path.write_bytes(stub(f"{min(SUPPORTED_SERIES) - 1}.0.0")), r"version is \d+.0.0"),
        (lambda path: path.write_bytes(stub(f"{SERIES}0.0.0")), f"version is {SERIES}0.0.0"),
        (lambda path: path.write_bytes(stub("")), "version is unknown"),
        (lambda path: path.write_bytes(b"!<arch>\n" + stub(PATCH)), "not a shared library"),
        (lambda path: path.write_bytes(Path(INSTALLED.path).read_bytes()[: 2 << 20]), "truncated"),
        (Path.touch, "not a shared library"),
        (Path.mkdir, "no such file"),
        (os.mkfifo, "no such file"),
        (lambda _path: None, "no such file"),
    ],
)
def test_other_series_or_damaged_library_is_refused_before_it_is_loaded(selected, create, problem):
    create(selected)
    with pytest.raises(LocalError, match=f"{problem}; .*{LIBRARY_VARIABLE}"):
        current_library()


def test_relative_path_is_refused(selected, monkeypatch):
    selected.write_bytes(stub(PATCH))
    monkeypatch.chdir(selected.parent)
    monkeypatch.setenv(LIBRARY_VARIABLE, selected.name)
    with pytest.raises(LocalError, match="the path is relative"):
        current_library()


def test_other_system_is_told_that_it_needs_linux(selected, monkeypatch):
    monkeypatch.setattr(sys, "platform", "darwin")
    with pytest.raises(LocalError, match="need Linux, but this system is macOS"):
        current_library()


def test_variable_beats_the_wheels_library_which_beats_the_python_packages(selected, tmp_path, monkeypatch):
    monkeypatch.setattr(engine_library, "PACKAGED_ENGINE_DIRECTORY", tmp_path)
    selected.write_bytes(stub(PATCH))
    (tmp_path / f"{SERIES}.0.5-abc.so").touch()
    assert current_library().identity == f"{PATCH}-{hashlib.sha256(stub(PATCH)).hexdigest()}"
    engine_library.CHOSEN.clear()
    monkeypatch.setenv(LIBRARY_VARIABLE, "")
    assert (current_library().identity, current_library().is_replacement) == (f"{SERIES}.0.5-abc", False)


def test_each_library_has_its_own_names_for_installed_code():
    libraries = ("51.0.0", ""), ("51.0.2", ""), ("51.0.0", "a"), ("51.0.0", "b")
    suffixes = [EngineLibrary("", *each, "").code_suffix for each in libraries]
    assert suffixes == [".cwasm", ".51.0.2.cwasm", ".51.0.0-a.cwasm", ".51.0.0-b.cwasm"]


@pytest.mark.parametrize(("name", "is_reported"), [("cid.cwasm", False), ("cid.51.0.2-a.cwasm", True)])
def test_extra_that_another_library_has_compiled_is_reported(
    tmp_path, monkeypatch, caplog, name, is_reported
):
    monkeypatch.setattr(engine_library, "CHOSEN", [EngineLibrary("", "51.0.0", "", "")])
    monkeypatch.setattr(data_package, "installed_folders", lambda _kind: [tmp_path])
    (tmp_path / name).touch()
    compiler._report_replaced_library.__wrapped__()
    assert (MESSAGE in caplog.text) == is_reported


@pytest.mark.guarantee("engine-library")
def test_no_helper_starts_after_the_library_is_replaced_but_a_link_may_change(selected, tmp_path):
    target = tmp_path / "target"
    target.write_bytes(stub(PATCH))
    selected.symlink_to(target)
    current_library()
    selected.unlink()
    assert start_helper("os:getpid").join() == 0
    selected.write_bytes(stub(PATCH))
    selected.replace(target)
    with pytest.raises(BrokenError, match="target was replaced or removed; start this node again"):
        start_helper("os:getpid")


def test_library_is_protected_inside_a_writable_grant(selected):
    selected.write_bytes(stub(PATCH))
    assert find_host_code([Directory(selected.parent, writable=True)]) == [(str(selected),)]


@pytest.mark.guarantee("engine-library")
@pytest.mark.slow
def test_node_and_helpers_use_the_selected_library_and_compile_again_once(patched, tmp_path):
    cache = str(tmp_path / "cache")
    usual = python("-c", NODE, WW_CACHE=cache, WW_WASMTIME_LIBRARY=SELECTED)
    assert set(json.loads(usual.stdout)) == {os.path.realpath(INSTALLED.path)}
    first, second = (python("-c", NODE, WW_CACHE=cache) for _ in range(2))
    assert json.loads(first.stdout) == [str(patched)] * 3  # the node, the compiler and the fork server
    assert (first.stderr.count(MESSAGE), second.stderr.count(MESSAGE), second.returncode) == (1, 0, 0)


@pytest.mark.guarantee("engine-library")
@pytest.mark.slow
def test_installed_code_of_another_library_is_not_used(patched, tmp_path):
    script = f"""
from pathlib import Path
from wetware.wasm.python import packaged, runner
runner.PACKAGED_INTERPRETER_DIRECTORY = folder = Path({str(tmp_path)!r})
module = b"\\0asm\\1\\0\\0\\0"
for _ in range(2):
    print(runner.packaged_code_path(runner.Cid.of(module)) is not None)
    packaged.compile_into(folder, [], [module])
"""
    for library in "", str(patched):
        assert python("-c", script, WW_WASMTIME_LIBRARY=library).stdout.split() == ["False", "True"]


@pytest.mark.slow
def test_doctor_shows_the_library_or_why_it_cannot_be_loaded(patched):
    script = "from wetware.cli.checks import run_check; it = run_check('engine'); print(it.state, it.found)"
    supported = f"it.SUPPORTED_SERIES[{SERIES}] = it.Series('{PATCH}', '9999-12-31')"
    script = f"import {engine_library.__name__} as it; {supported}; {script}"
    content = patched.read_bytes()
    shown = f"ok wasmtime {PATCH} runs programs ({patched}, SHA-256 {hashlib.sha256(content).hexdigest()})"
    assert python("-c", script).stdout == f"{shown}; its series gets security fixes until 9999-12-31\n"
    for damaged, problem in (
        (stub(PATCH), "this system cannot load it"),
        (content.replace(b"wasm_config_new", b"wasm_config_old"), "it lacks the function wasm_config_new"),
    ):
        patched.write_bytes(damaged)
        assert python("-c", script).stdout.startswith(f"wrong cannot use {patched} as the engine: {problem}")


@pytest.mark.slow
@pytest.mark.parametrize("source", ["_packaged_library", "_python_packages_library"])
def test_doctor_reports_a_newer_library_that_is_not_used(tmp_path, monkeypatch, source):
    monkeypatch.setitem(SUPPORTED_SERIES, SERIES, Series(f"{SERIES}.0.0", "9999-12-31"))
    monkeypatch.setattr(engine_library, "_packaged_library", lambda: None)
    other = tmp_path / "other.so"
    monkeypatch.setattr(engine_library, source, lambda: EngineLibrary(str(other), f"{SERIES}.99.0", "", ""))
    other.write_bytes(stub(f"{SERIES}.0.0"))  # the content decides, not the package's version
    assert run_check("engine").state == "ok"
    other.write_bytes(stub(f"{SERIES}.99.0"))
    finding = run_check("engine")
    assert (finding.state, finding.todo) == ("missing", f"set {LIBRARY_VARIABLE}={other}")


def test_doctor_advises_on_an_unpatched_engine_and_on_the_end_of_support(monkeypatch):
    monkeypatch.setitem(SUPPORTED_SERIES, SERIES, Series(f"{SERIES}.98.10", "2000-01-01"))
    monkeypatch.setattr(engine_library, "_packaged_library", lambda: None)
    finding = run_check("engine")
    assert finding.state == "missing"  # so the exit code is 0
    assert f"lacks the security fixes of {SERIES}.98.10" in finding.found
    assert "no security fixes since 2000-01-01" in finding.found
    for step in "`python3 make.py engine`", "run no untrusted code":
        assert step in finding.todo


@pytest.mark.parametrize("series", SUPPORTED_SERIES)
def test_each_series_is_accepted_and_only_the_end_of_the_newest_needs_an_upgrade(
    selected, monkeypatch, series
):
    monkeypatch.setattr(engine_library, "newer_installed_library", lambda _used: None)
    selected.write_bytes(stub(SUPPORTED_SERIES[series].min_patched))
    assert _judge_engine(current_library(), SUPPORTED_SERIES[series].end_of_support)[0] == "ok"
    state, _, todo = _judge_engine(current_library(), "9999-12-31")
    assert (state, "upgrade wetware" in todo) == ("missing", series == NEWEST)
    assert ("make.py engine" in todo) == (series != NEWEST)
