"""A build knows its commit, and an installation is complete or says what it lacks."""

import runpy
import shlex
import shutil
import subprocess
import sys
import tomllib
from importlib import metadata
from pathlib import Path
from types import SimpleNamespace

import pytest
from helper_modules import install_for_helpers

import wetware
from wetware.base.distribution.build_info import find_commit
from wetware.base.distribution.extras import ALL_EXTRAS
from wetware.cli.checks import run_check
from wetware.cli.doctor import Health
from wetware.cluster.keys.key_file import load_or_create_key
from wetware.errors import BrokenError, LimitError, LocalError
from wetware.host import node_metadata
from wetware.wasm.python import data_package, packaged, runner

ROOT = Path(__file__).parent.parent


@pytest.mark.skipif(not shutil.which("git"), reason="needs git")
def test_commit_comes_from_the_build_or_from_the_packages_own_checkout(tmp_path, monkeypatch):
    def git(*words):
        settings = ["-c", "user.name=a", "-c", "user.email=a@example.com", "-c", "commit.gpgsign=false"]
        return subprocess.check_output(["git", *settings, *words], cwd=tmp_path, text=True)

    package, vendored = tmp_path / "src/wetware", tmp_path / "vendor/src/wetware"
    for folder in (package, vendored):
        folder.mkdir(parents=True)
        (folder / "a.py").touch()
    git("init", "-q")
    assert find_commit(package) == ""
    git("add", ".")
    git("commit", "-qm", "first")
    commit = git("rev-parse", "HEAD")[:8]
    assert (find_commit(package), find_commit(vendored)) == (commit, "")
    (package / "a.py").write_text("changed")
    assert find_commit(package) == f"{commit}-modified"
    monkeypatch.setenv("PATH", str(tmp_path))
    assert find_commit(package) == ""
    (package / "COMMIT").write_text("0123abcd\n")
    assert find_commit(package) == "0123abcd"


def test_node_publishes_its_commit_unless_its_labels_need_the_space(tmp_path, monkeypatch):
    monkeypatch.setattr(node_metadata, "current_commit", lambda: "0123abcd")
    node = node_metadata.NodeMetadata(load_or_create_key(tmp_path / "key").peer, "host")
    own = node.collect([], [], [], starting=True)
    assert "ww.commit=0123abcd" in own
    published = []
    for count in range(100):
        try:
            published = node.collect([f"a={n}" for n in range(count)], [], [], starting=True)
        except LocalError:
            break
    assert f"ww.version={wetware.__version__}" in published
    assert "ww.commit=0123abcd" not in published


def test_extras_match_pyproject_and_the_installation_page():
    declared = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]
    assert declared.keys() - ALL_EXTRAS.keys() == {"dev", "dev-agents", "docs", "bench"}
    page = (ROOT / "docs/tutorials/installation.md").read_text()
    for name, extra in ALL_EXTRAS.items():
        assert list(extra.requirements) == [each for each in declared[name] if "wetware" not in each]
        assert f"\n| `{name}` |" in page


@pytest.mark.parametrize(
    ("version", "state"), [("2", "missing"), ("2.5", "ok"), ("2.10.1rc1", "ok"), ("3.0.0", "missing")]
)
def test_doctor_checks_the_version_of_an_extra_and_stays_healthy(monkeypatch, version, state):
    monkeypatch.setattr(metadata, "version", lambda _: version)
    found = run_check("extra mcp")
    assert (found.state, Health([found]).exit_code) == (state, 0)
    assert shlex.split(found.todo)[-1:] == (["mcp>=2.4.1,<3"] if state == "missing" else [])


def test_extra_that_was_built_for_an_earlier_version_is_found(tmp_path, monkeypatch):
    monkeypatch.setattr(data_package, "PACKAGE_NAME", "earlier_data")
    for name, text in {
        "earlier_data/index/plots.json": '{"pillow-1.0-py3-none-any.whl": []}',
        "earlier_data/wheels/pillow-1.0-py3-none-any.whl": "",
        "wetware_plots-0.1.0.dist-info/METADATA": "Version: 0.1.0\nRequires-Dist: wetware==0.1.0\n",
    }.items():
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text(text)
    monkeypatch.syspath_prepend(tmp_path)
    assert run_check("extra plots").state == "ok"
    assert len(data_package.resolve_to_installed_wheels(["pillow"])) == 1
    assert run_check("extra science").todo.startswith("python3 make.py data science && ")


@pytest.mark.parametrize(("libc", "cause"), [("glibc", "the disk is full"), ("", "needs glibc")])
def test_wheel_without_the_interpreter_is_built_only_on_request(monkeypatch, libc, cause):
    def fail(_):
        raise BrokenError("the disk is full")

    class Interface(list):
        target_name = "wheel"

    interface = SimpleNamespace(BuildHookInterface=Interface)
    monkeypatch.setitem(sys.modules, "hatchling.builders.hooks.plugin.interface", interface)
    monkeypatch.setattr(packaged, "build_packaged_files", fail)
    monkeypatch.setattr("platform.libc_ver", lambda *_: (libc, ""))
    for name in ("WETWARE_INTERPRETER", "WETWARE_COMPILED"):
        monkeypatch.delenv(name, raising=False)
    hook = runpy.run_path(str(ROOT / "build_hooks/hatch_build.py"))["CustomBuildHook"]()

    def build():
        included = {}
        try:
            hook.initialize("standard", {"force_include": included, "artifacts": []})
        finally:
            hook.finalize("standard", {}, "")
        return set(included.values())

    with monkeypatch.context() as patch:
        patch.setattr(sys, "version_info", (3, 13, 0))
        patch.setenv("PIP_BUILD_TRACKER", "/tmp/tracker")
        assert (hook.dependencies(), build()) == ([], set())  # so that pip gets to its own refusal
        patch.delenv("PIP_BUILD_TRACKER")
        with pytest.raises(SystemExit, match=r"requires Python 3\.14 or newer"):
            build()
    with pytest.raises(SystemExit, match=f"(?s){cause}.*WETWARE_INTERPRETER=0"):
        build()
    monkeypatch.setenv("WETWARE_INTERPRETER", "0")
    assert build() <= {"wetware/COMMIT"}


@pytest.mark.slow
async def test_builder_is_limited_by_cpu_time_and_not_by_waiting(tmp_path, monkeypatch):
    builder = "import time\ndef script():\n time.sleep(3)\n open('waited', 'w')\n while True: pass"
    (tmp_path / "componentize_py.py").write_text(builder)
    install_for_helpers(monkeypatch, tmp_path, "componentize_py")
    monkeypatch.setattr(runner, "MAX_BUILD_CPU_SECONDS", 2)
    with pytest.raises(LimitError, match="2 seconds of CPU time"):
        await runner._run_builder(tmp_path, tmp_path / "out")
    assert (tmp_path / "waited").exists()


@pytest.mark.guarantee("gil")
async def test_node_refuses_a_free_threaded_python(monkeypatch):
    monkeypatch.setattr(sys, "abiflags", "t")
    with pytest.raises(LocalError, match=r"free-threaded build.*with a standard build"):
        async with wetware.Node():
            pass


def test_doctor_fails_on_a_free_threaded_python(monkeypatch):
    monkeypatch.setattr(sys, "abiflags", "t")
    found = run_check("engine")
    assert (found.state, "standard build" in found.todo) == ("wrong", True)


@pytest.mark.parametrize(
    ("adapter", "first_import", "requirement"),
    [
        ("deepagents", "deepagents.backends.protocol", "deepagents"),
        ("inspect_ai", "inspect_ai.util", "inspect-ai"),
        ("langchain", "langchain_core.callbacks", "langchain-core"),
        ("smolagents", "smolagents.local_python_executor", "smolagents"),
    ],
)
def test_adapter_without_its_framework_names_the_command(monkeypatch, adapter, first_import, requirement):
    monkeypatch.setitem(sys.modules, first_import, None)
    with pytest.raises(ModuleNotFoundError, match=f"install .*'{requirement}>="):
        runpy.run_path(str(ROOT / f"src/wetware/agents/{adapter}.py"))


@pytest.mark.slow
def test_new_project_runs_its_other_tests_without_pytest_asyncio(tmp_path):
    subprocess.run([sys.executable, "-m", "wetware", "new", "python", "first"], cwd=tmp_path, check=True)
    (tmp_path / "first/tests/test_own.py").write_text("def test_own(): pass")
    (tmp_path / "first/conftest.py").write_text("import sys; sys.modules['pytest_asyncio'] = None")
    command = [sys.executable, "-m", "pytest", "-p", "no:asyncio", "-k", "test_own"]
    done = subprocess.run(command, cwd=tmp_path / "first", capture_output=True, text=True, check=False)
    assert "1 passed, 1 skipped" in done.stdout, done.stdout + done.stderr
    assert "pip install pytest-asyncio" in done.stdout
