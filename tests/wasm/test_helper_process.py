"""How helper processes start and end, whatever the program that embeds the node does."""

import ast
import os
import select
import shutil
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import blake3
import pytest
from helper_modules import install_for_helpers
from tiny_wheels import make_wheel

from wetware import Dir, Node
from wetware.base.system.linux import pidfd_open
from wetware.errors import LocalError
from wetware.packages.declared import read_dependencies
from wetware.packages.fetch import fetch
from wetware.wasm.system.helper_process import start_helper

pytestmark = pytest.mark.usefixtures("real_processes")

PROBE = """
import os, sys
from importlib.util import find_spec

def show():
    print(repr(eval(sys.argv[1])))

def echo():
    os.write(1, b"r")
    os.write(1, os.read(int(sys.argv[1]), 1))
"""


@pytest.fixture
def probe(tmp_path, monkeypatch):
    """Provide a function that starts a function of `PROBE` as a helper."""
    (folder := tmp_path / "probe").mkdir()
    (folder / "probe.py").write_text(PROBE)

    def start(function, *arguments, **options):
        install_for_helpers(monkeypatch, folder, "probe")
        return start_helper(f"probe:{function}", *arguments, stdout=subprocess.PIPE, **options)

    return start


def evaluate(probe, expression, **options):
    return ast.literal_eval(probe("show", expression, **options).process.communicate()[0].decode())


@pytest.mark.guarantee("helper-processes")
@pytest.mark.parametrize("has_dependencies", [False, True], ids=["project", "target"])
def test_helper_imports_only_from_the_installation(probe, tmp_path, monkeypatch, has_dependencies):
    (project := tmp_path / "project").mkdir()
    for name in ("sitecustomize", "usercustomize", "json", "app", "pip"):
        (project / f"{name}.py").write_text("import os; os._exit(9)")
    if has_dependencies:  # as after `pip install --target .`
        shutil.copytree(blake3.__path__[0], project / "blake3")
        monkeypatch.setattr(blake3, "__path__", [str(project / "blake3")])
    monkeypatch.setattr(sys, "path", [str(project), "", *sys.path])
    monkeypatch.setenv("PYTHONPATH", str(project))
    monkeypatch.chdir(project)
    app, *origins = evaluate(probe, "find_spec('app'), find_spec('pip').origin, find_spec('blake3').origin")
    assert app is None
    assert [Path(each).is_relative_to(project) for each in origins] == [has_dependencies] * 2


async def test_writable_grant_from_which_the_program_imports_is_refused(tmp_path, monkeypatch):
    (project := tmp_path / "project").mkdir()
    (project / "data").mkdir()
    monkeypatch.syspath_prepend(project)
    module = b'(module (memory (export "memory") 1) (func (export "_start")))'
    async with Node() as node:
        for folder, writable in (project / "data", True), (project, False):
            process = await node.spawn(module, dirs={"/work": Dir(folder, writable=writable)})
            assert await process.wait() == 0
        with pytest.raises(LocalError, match="/work cannot be writable, because the host imports modules"):
            await node.spawn(module, dirs={"/work": Dir(project, writable=True)})


@pytest.mark.guarantee("helper-processes")
def test_helper_gets_only_listed_variables(probe, monkeypatch):
    monkeypatch.setenv("DATABASE_URL", "secret")
    monkeypatch.setenv("LANG", "C.UTF-8")
    monkeypatch.setenv("LD_LIBRARY_PATH", "lib::/nonexistent:", prepend=":")
    found = evaluate(probe, "dict(os.environ)", variables={"GIVEN": "1"})
    assert (found["GIVEN"], found["LANG"]) == ("1", "C.UTF-8")
    assert found["LD_LIBRARY_PATH"].startswith("/nonexistent")
    assert not {"DATABASE_URL", "HOME", "PATH"} & found.keys()


def test_helper_starts_if_the_executable_is_a_server_that_embeds_python(probe, monkeypatch):
    monkeypatch.setattr(sys, "executable", "/nonexistent/uwsgi")
    assert evaluate(probe, "sys.version") == sys.version


def test_helper_gets_signals_that_the_starting_thread_blocks(probe):
    before = signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCHLD])
    try:
        assert evaluate(probe, "len(sys.modules['signal'].pthread_sigmask(0, ()))") == 0
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def test_helper_outlives_the_thread_that_started_it(probe):
    def start():
        helper = probe("echo", str(reads), descriptors=[reads])
        assert helper.process.stdout.read(1) == b"r"
        return helper, Path("/proc/thread-self").resolve()

    reads, writes = os.pipe()
    with ThreadPoolExecutor() as threads:
        helper, thread = threads.submit(start).result()
    while thread.exists():
        os.sched_yield()
    os.write(writes, b"!")
    assert helper.process.communicate()[0] == b"!"
    os.close(reads)
    os.close(writes)


@pytest.mark.guarantee("helper-processes")
@pytest.mark.slow
def test_helper_ends_with_a_killed_node_whose_forked_child_lives(tmp_path):
    (sites := tmp_path / "site-packages").mkdir()
    (sites / "probe.py").write_text(PROBE)
    program = """
import os, subprocess
from wetware.wasm.system.helper_process import start_helper
reads, _ = os.pipe()
helper = start_helper("probe:echo", str(reads), descriptors=[reads], stdout=subprocess.PIPE)
assert helper.process.stdout.read(1)
if os.fork():
    print(helper.process.pid, flush=True)
os.read(0, 1)
"""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", program], cwd=sites, **pipes) as node:
        helper = pidfd_open(int(node.stdout.readline()))
        node.send_signal(signal.SIGKILL)
        (ended := select.poll()).register(helper)
        assert ended.poll(200_000)
        os.close(helper)


@pytest.mark.slow
def test_node_that_other_processes_cannot_inspect_compiles(tmp_path):
    """A server that has changed its user is in this state. Its default timeout must not matter either."""
    (tmp_path / "tiny.wat").write_text('(module (memory (export "memory") 1) (func (export "_start")))')
    program = """
import ctypes, pathlib, socket, wetware
socket.setdefaulttimeout(300)
PR_SET_DUMPABLE, PR_CAPBSET_DROP, CAP_SYS_PTRACE = 4, 24, 19
for option in (PR_SET_DUMPABLE, 0), (PR_CAPBSET_DROP, CAP_SYS_PTRACE):
    ctypes.CDLL(None).prctl(*option, 0, 0, 0)
for mode in "auto", "account", "account":
    assert wetware.run(pathlib.Path("tiny.wat"), isolation=mode).ok
"""
    variables = {**os.environ, "WW_CACHE": str(tmp_path / "cache")}
    subprocess.run([sys.executable, "-c", program], cwd=tmp_path, env=variables, check=True)


@pytest.mark.slow
@pytest.mark.parametrize("place", ["environment", "home", "requirements", "constraints"])
def test_pip_keeps_its_configuration(tmp_path, monkeypatch, place):
    wheel = make_wheel(tmp_path / "index", "tiny", files={"tiny.py": ""})
    for name in [name for name in os.environ if name.startswith(("PIP_", "XDG_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("OUR_WHEELS", str(wheel.parent))
    monkeypatch.setattr(sys, "prefix", str(tmp_path / "venv"))
    for name, line in ("requirements", "tiny\n-c constraints.txt\n"), ("constraints", ""):
        (tmp_path / f"{name}.txt").write_text(line + "-f ${OUR_WHEELS}" * (place == name))
    if place in ("environment", "home"):
        (folder := tmp_path / ("venv" if place == "environment" else ".config/pip")).mkdir(parents=True)
        (folder / "pip.conf").write_text(f"[global]\nfind-links = {wheel.parent}")
    found = fetch(read_dependencies(tmp_path), tmp_path / "fetched", links=(), say=print)
    assert [each.name for each in found] == [wheel.name]
