"""Runs the official WASI preview 1 tests (WebAssembly/wasi-testsuite), which are not part of this project.

WASI_TESTSUITE names a folder of built tests, each next to its `.json` file. `wasm32-wasip1/` contains
modules, and `wasm32-wasip2/` the same tests as WASI 0.2 components. Every test that passes in plain wasmtime
must pass here.
"""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

FOLDER = os.environ.get("WASI_TESTSUITE", "")
TARGETS = ("wasm32-wasip1", "wasm32-wasip2")
PLAIN = """
import json, sys
from wasmtime import Engine, ExitTrap, Linker, Module, Store, WasiConfig, component
path, root, spec = sys.argv[1], sys.argv[2], json.loads(sys.argv[3])
store, wasi = Store(Engine()), WasiConfig()
wasi.argv = ["test.wasm", *spec.get("args", [])]
wasi.env = spec.get("env", {}).items()
wasi.inherit_stdin(), wasi.inherit_stdout(), wasi.inherit_stderr()
if root:
    wasi.preopen_dir(root, "/")
store.set_wasi(wasi)
try:
    if open(path, "rb").read(8)[6]:
        linker = component.Linker(store.engine)
        linker.add_wasip2()
        program = component.Component.from_file(store.engine, path)
        started = linker.instantiate(store, program)
        [world] = [name for name in program.type.exports(store.engine) if name.startswith("wasi:cli/run@")]
        run = started.get_export_index(store, "run", started.get_export_index(store, world))
        started.get_func(store, run)(store)
    else:
        linker = Linker(store.engine)
        linker.define_wasi()
        started = linker.instantiate(store, Module.from_file(store.engine, path))
        started.exports(store)["_start"](store)
except ExitTrap as ended:
    sys.exit(ended.code)
"""


def found():
    """Return the tests, or a single parameter that is skipped with the reason."""
    if not FOLDER:
        reason = "WASI_TESTSUITE names no folder with WASI's own tests"
    elif paths := sorted(path for path in Path(FOLDER).rglob("*.wasm") if path.parent.name in TARGETS):
        return [pytest.param(path, id=path.stem) for path in paths]
    else:
        reason = f"{FOLDER} holds no {TARGETS[0]}/*.wasm"
    return [pytest.param(None, id="none", marks=pytest.mark.skip(reason=reason))]


def judged(done, spec):
    """Return the differences from the expected result, if any."""
    if done.returncode != spec.get("exit_code", 0):
        return f"it ended with {done.returncode}: {done.stderr.decode()}"
    if "stdout" in spec and done.stdout != spec["stdout"].encode():
        return f"it printed {done.stdout!r}"
    return ""


@pytest.mark.upstream
@pytest.mark.parametrize("path", found())
def test_wasi_suite_has_no_failures_beyond_those_of_plain_wasmtime(ww, tmp_path, path):
    described = path.with_suffix(".json")
    spec = json.loads(described.read_text()) if described.exists() else {}
    roots = ["", ""]
    if spec.get("root"):
        roots = [shutil.copytree(path.parent / spec["root"], tmp_path / each) for each in ("plain", "ours")]
    plain = subprocess.run(
        [sys.executable, "-c", PLAIN, path, roots[0], json.dumps(spec)],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=60,
        check=False,
    )
    if wrong := judged(plain, spec):
        pytest.skip(f"also fails in plain wasmtime: {wrong}")
    options = [f"--env={name}={value}" for name, value in spec.get("env", {}).items()]
    if roots[1]:
        options.append(f"--dir={roots[1]}:/:rw")
    ours = ww("run", *options, path, *spec.get("args", []), stdin=subprocess.DEVNULL)
    assert not judged(ours, spec)
