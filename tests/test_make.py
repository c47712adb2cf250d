"""The decisions of make.py. Setup and running are exercised wherever it is used."""

import ast
import importlib.util
import shlex
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

ROOT = Path(__file__).parent.parent


@pytest.fixture(scope="module")
def make():
    spec = importlib.util.spec_from_file_location("make", ROOT / "make.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@pytest.mark.parametrize(
    ("line", "command", "names", "extra"),
    [
        ("demo", "demo", [], []),
        ("test", "test", [], []),
        ("test -- -k units -x", "test", [], ["-k", "units", "-x"]),
        ("integration -- --durations=20", "integration", [], ["--durations=20"]),
        ("slow process wasm", "slow", ["process", "wasm"], []),
        ("slow wasm -- -x", "slow", ["wasm"], ["-x"]),
        ("bench engine -- --quick", "bench", ["engine"], ["--quick"]),
        ("newest -- tests/wasm", "newest", [], ["tests/wasm"]),
        ("slow raft --minutes 5", "slow", ["raft"], []),
        ("compiled --no-rerun", "compiled", [], ["--no-rerun"]),
        ("test --stress 5 -- tests/cli", "test", [], ["tests/cli", "--stress=5"]),
        ("docs", "docs", [], []),
        ("clean", "clean", [], []),
    ],
)
def test_command_line_is_parsed_into_command_and_arguments(make, line, command, names, extra):
    parsed = make.parse(line.split())
    assert (parsed.command, parsed.names, parsed.extra) == (command, names, extra)


@pytest.mark.parametrize("line", ["", "dance", "demo -- -x", "test -x"])
def test_invalid_command_line_is_refused(make, line, capsys):
    with pytest.raises(SystemExit) as refused:
        make.parse(line.split())
    assert refused.value.code == 2
    assert "usage: make.py" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("processors", "quick", "at_a_time"),
    [(1, False, None), (2, False, "4"), (64, False, "4"), (2, True, "3"), (64, True, "4")],
)
def test_number_of_test_processes_depends_on_the_cpus(make, processors, quick, at_a_time):
    chosen = make.side_by_side(processors, quick=quick)
    assert chosen == (
        [] if at_a_time is None else ["-n", at_a_time, "--dist", "loadfile", "--no-loadscope-reorder"]
    )


PYPROJECT = """
[project]
name = "sample"
[project.optional-dependencies]
dev = ["pytest>=8", "ziglang>=0.14", "zig-not-this==1"]
"""


def test_demo_setup_installs_only_the_project_and_the_compilers(make):
    assert make.requirements(PYPROJECT, "demo") == (["--editable", "."], ["--no-compile", "ziglang>=0.14"])
    assert make.requirements(PYPROJECT, "dev") == (
        ["--editable", "."],
        ["--no-compile", "pytest>=8", "ziglang>=0.14", "zig-not-this==1"],
    )


def test_demo_requirements_read_from_pyproject_include_the_compilers(make):
    first, rest = make.requirements((ROOT / "pyproject.toml").read_text(), "demo")
    assert any("componentize-py" in need for need in first)
    assert any("ziglang" in need for need in rest)


def test_agent_frameworks_are_installed_only_for_the_slower_suites(make):
    pyproject = (ROOT / "pyproject.toml").read_text()
    dev, agents = ({*make.requirements(pyproject, level)[1]} for level in ("dev", "agents"))
    assert dev < agents
    frameworks = [
        "deepagents",
        "inspect-ai",
        "kubernetes-validate",
        "langchain",
        "langchain-tests",
        "smolagents",
    ]
    web = ["aiosqlite", "django", "gunicorn", "psycopg[binary]", "sqlalchemy[asyncio]"]
    records = ["attrs", "msgspec", "peewee", "sqlmodel"]
    assert sorted(need.partition(">")[0] for need in agents - dev) == sorted(frameworks + web + records)


def test_setup_is_skipped_if_an_earlier_setup_installed_everything_needed(make):
    made = make.stamp_of(PYPROJECT, "dev", ["pip"])
    assert make.is_done(made, make.stamp_of(PYPROJECT, "dev", []))
    assert make.is_done(made, make.stamp_of(PYPROJECT, "demo", [])), (
        "what tests need holds what the demo needs"
    )


def test_changed_dependencies_are_installed_into_the_existing_environment(make):
    made = make.stamp_of(PYPROJECT, "dev", ["pip"])
    assert make.is_done(made, make.stamp_of(PYPROJECT + "[tool.ruff]\nline-length = 99\n", "dev", []))
    wanted = make.stamp_of(PYPROJECT.replace("pytest>=8", "pytest>=9"), "dev", [])
    assert not make.is_done(made, wanted)
    assert make.can_grow(made, wanted)


def test_development_setup_can_reuse_the_environment_of_a_bare_or_demo_setup(make):
    for level in ("bare", "demo"):
        made = make.stamp_of(PYPROJECT, level, ["pip"])
        wanted = make.stamp_of(PYPROJECT, "dev", [])
        assert not make.is_done(made, wanted)
        assert make.can_grow(made, wanted)


@pytest.mark.parametrize("change", [{"python": "3.99"}, {"root": "/elsewhere"}, {"pip": None}])
def test_setup_is_repeated_if_the_python_or_the_path_has_changed(make, change):
    made = {**make.stamp_of(PYPROJECT, "dev", ["pip"]), **change}
    assert not make.is_done(made, make.stamp_of(PYPROJECT, "demo", []))


@pytest.mark.parametrize("text", ["", "{", "[]", "null"])
def test_setup_is_repeated_if_its_stamp_file_is_unreadable(make, text, tmp_path, monkeypatch):
    monkeypatch.setattr(make, "STAMP", tmp_path / "stamp")
    monkeypatch.setattr(make, "PYTHON", Path(sys.executable))
    (tmp_path / "stamp").write_text(text)
    assert make.read_stamp() == {}
    assert not make.is_done({}, make.stamp_of(PYPROJECT, "demo", []))


@pytest.fixture
def without_ensurepip(make, tmp_path, monkeypatch):
    """Simulate a Debian Python without python3-venv, which creates environments without pip."""
    real = subprocess.run

    def run(command, **options):
        if command[1:3] == ["-m", "venv"] and "--without-pip" not in command:
            return subprocess.CompletedProcess(command, 1, "", "ensurepip is not available")
        return real(command, **options)

    monkeypatch.setattr(make.subprocess, "run", run)
    monkeypatch.setattr(make, "VENV", tmp_path / "venv")
    monkeypatch.setattr(make, "PYTHON", tmp_path / "venv" / "bin" / "python")


@pytest.mark.usefixtures("without_ensurepip")
@pytest.mark.slow
def test_system_pip_is_used_if_ensurepip_is_missing(make):
    command = make.create_venv()
    assert command[-2:] == ["--python", str(make.PYTHON)]
    where = subprocess.run([*command, "--version"], capture_output=True, text=True, check=True, timeout=60)
    assert "pip" in where.stdout


@pytest.mark.usefixtures("without_ensurepip")
def test_missing_pip_error_says_what_to_install(make, monkeypatch):
    wrapped = make.subprocess.run

    def run(command, **options):
        if "--version" in command:
            raise FileNotFoundError(command[0])
        return wrapped(command, **options)

    monkeypatch.setattr(make.subprocess, "run", run)
    with pytest.raises(make.StepError, match="python3-venv"):
        make.create_venv()
    assert not make.VENV.exists()


def test_error_for_a_failed_step_names_the_step_and_a_remedy(make):
    with pytest.raises(make.StepError, match=r"greeting failed with exit code 3(.|\n)*try again"):
        make.run("greeting", [sys.executable, "-c", "raise SystemExit(3)"], "try again")
    with pytest.raises(make.StepError, match=r"greeting did not start(.|\n)*install it"):
        make.run("greeting", ["/nonexistent/program"], "install it")


def test_slow_suites_are_discovered_by_name(make, tmp_path):
    (tmp_path / "raft").mkdir()
    (tmp_path / "raft" / "test_simulation.py").write_text("@pytest.mark.slow\ndef test_is_slow(): ...")
    (tmp_path / "raft" / "test_log.py").write_text("def test_is_not_slow(slow_fixture): ...")
    (tmp_path / "quick").mkdir()
    (tmp_path / "quick" / "test_log.py").write_text("def test_is_not_slow(): ...")
    (tmp_path / "test_soak.py").write_text("pytestmark = pytest.mark.nightly")
    assert make.slow_suites(tmp_path) == {"raft": tmp_path / "raft", "soak": tmp_path / "test_soak.py"}


@pytest.fixture
def slow_runs(make, monkeypatch):
    """Provide the first options of the pytest runs of `slow`, each of which takes a simulated minute."""
    runs = []
    monkeypatch.setattr(make, "prepare_all_tests", lambda: None)
    monkeypatch.setattr(make, "pytest", lambda arguments: runs.append(arguments[0]) or 0)
    monkeypatch.setattr(make, "time", SimpleNamespace(time=lambda: 60 * len(runs)))
    return runs


def test_slow_runs_the_marked_tests_and_then_seeds_for_the_stated_time(make, slow_runs):
    assert make.slow([], [], minutes=2) == 0
    assert slow_runs == ["-m", "--seed-round=1", "--seed-round=2"]


@pytest.mark.parametrize("options", [["--gate", "--resume"], ["--soak"], ["--upstream"]], ids=" ".join)
def test_nightly_suites_have_their_own_commands(make, monkeypatch, options):
    monkeypatch.setattr(make, "prepare_all_tests", lambda: None)
    monkeypatch.setattr(make, "pytest", lambda arguments: arguments)
    arguments = make.main([options[0].removeprefix("--"), "raft", "--no-rerun"])
    assert (arguments[: len(options)], arguments[-2:]) == (options, ["tests/raft", "--no-rerun"])


def test_quick_suite_stays_whole_without_reruns(make, slow_runs, monkeypatch):
    monkeypatch.setattr(make, "set_up", lambda *_, **__: SimpleNamespace(wait=lambda: 0))
    monkeypatch.setattr(make, "check", lambda suites: not suites)
    assert make.main(["test", "--no-rerun"]) == 0
    assert slow_runs == ["--quick"]


@pytest.mark.parametrize(("codes", "code"), [([0, 5], 0), ([1, 0, 5], 1), ([5, 5], 5), ([0, -9], -9)])
def test_several_runs_fail_if_one_fails_or_none_selects_a_test(make, codes, code):
    assert make.combined(codes) == code


def test_source_files_of_more_than_550_lines_are_listed_unless_they_are_generated(make, tmp_path):
    for name, count in {"short.py": 550, "long.py": 551, "schema_capnp.py": 900}.items():
        (tmp_path / name).write_text("pass\n" * count)
    assert make.long_files(tmp_path) == {tmp_path / "long.py": 551}


def test_benchmarks_are_discovered_by_name(make, tmp_path):
    (tmp_path / "engine.py").write_text("if __name__ == '__main__': main()")
    (tmp_path / "report.py").write_text("def table(): ...")
    assert make.benchmarks(tmp_path) == {"engine": tmp_path / "engine.py"}


def test_unknown_suite_or_benchmark_is_refused(make):
    with pytest.raises(make.StepError, match="unknown slow suite: nonsense"):
        make.slow(["nonsense"], [])
    with pytest.raises(make.StepError, match="unknown benchmark: nonsense"):
        make.bench(["nonsense"], [])


def test_make_script_is_valid_syntax_in_python_3_7(make):
    """An old Python must get far enough to start a newer one."""
    ast.parse((ROOT / "make.py").read_text(), feature_version=(3, 7))


OLD = "sys.version_info = (3, 13, 1); sys.version = '3.13.1 (main)'"
FREE_THREADED = "sysconfig.get_config_vars()['Py_GIL_DISABLED'] = 1"


def put_program(path, script):
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)


def put_python(path, disguise=""):
    """Install a Python that runs `disguise` first, and has `path` as its executable."""
    program = f"""if True:
        import argparse, pathlib, runpy, shutil, subprocess, sys, sysconfig, tarfile
        sys.executable = {str(path)!r}
        {disguise}
        del sys.argv[0]
        exec(sys.argv[1]) if sys.argv[0] == "-c" else runpy.run_path(sys.argv[0], run_name="__main__")
    """
    put_program(path, f'exec {shlex.join([sys.executable, "-S", "-I", "-c", program])} "$@"')


def start_make(folder, disguise):
    """Run `make.py gateway --help` on a disguised Python, with `first` and `second` on the PATH."""
    put_python(folder / "first" / "python3", disguise)
    return subprocess.run(
        [folder / "first" / "python3", ROOT / "make.py", "gateway", "--help"],
        env={"PATH": f"{folder / 'missing'}:{folder / 'first'}:{folder / 'second'}"},
        capture_output=True,
        text=True,
        timeout=280,
        check=False,
    )


def test_lowest_supported_python_is_the_one_for_development(make):
    assert (ROOT / ".python-version").read_text().strip() == ".".join(map(str, make.MIN_PYTHON))


@pytest.mark.slow
@pytest.mark.parametrize("disguise", [OLD, FREE_THREADED], ids=["old", "free-threaded"])
@pytest.mark.parametrize(
    "names",
    [
        ["second/python3.14", "first/python3.15"],
        ["second/python3.99", "second/python3.100", "second/python3"],
        ["second/python3"],
    ],
    ids=lambda names: names[0],
)
def test_unsupported_python_starts_the_lowest_supported_one_that_works(tmp_path, disguise, names):
    put_program(tmp_path / "first" / "python3.14", "echo 'pyenv: command not found' >&2; exit 127")
    put_python(tmp_path / "first" / "python3.16", OLD)
    put_python(tmp_path / "first" / "python3.17", FREE_THREADED)
    (tmp_path / "first" / "python3.18").symlink_to("removed")
    for name in names:
        put_python(tmp_path / name)
    done = start_make(tmp_path, disguise)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith(f"==> continuing with {tmp_path / names[0]}\nusage: make.py gateway")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("disguise", "problem"),
    [(OLD, "3.14 or newer, but this is 3.13.1 at "), (FREE_THREADED, "this is the free-threaded Python 3.")],
    ids=["old", "free-threaded"],
)
def test_unsupported_python_without_an_alternative_says_how_to_install_one(tmp_path, disguise, problem):
    done = start_make(tmp_path, disguise)
    assert (done.returncode, done.stdout) == (1, "")
    assert problem in done.stderr
    assert "`uv python install 3.14`" in done.stderr


@pytest.mark.slow
def test_shim_that_leads_back_to_an_old_python_causes_no_loop(tmp_path):
    put_program(tmp_path / "second" / "python3.14", f"echo {tmp_path / 'first' / 'python3'}")
    done = start_make(tmp_path, OLD)
    assert (done.returncode, done.stdout.count("continuing")) == (1, 1)
    assert "this is 3.13.1" in done.stderr


def test_make_script_imports_only_the_standard_library(make):
    done = subprocess.run(
        [sys.executable, "-S", "-I", str(ROOT / "make.py"), "--help"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert "demo" in done.stdout


def test_engine_version_can_be_overridden(make):
    texts = [
        (ROOT / name).read_text() for name in ("pyproject.toml", "src/wetware/wasm/system/engine_library.py")
    ]
    assert '"wasmtime",' in make.with_engine("", *texts)[0]
    pyproject, library = make.with_engine("77.0.1", *texts)
    assert '"wasmtime==77.0.1",' in pyproject
    assert 'SUPPORTED_SERIES: Final = {77: Series("77.0.1", "9999-12-31"),\n' in library
    with pytest.raises(make.StepError, match="not found"):
        make.with_engine("77.0.1", texts[0], "")


def test_gateway_names_missing_build_tools_before_it_installs_anything(make, monkeypatch, tmp_path, capfd):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(make, "VENV", tmp_path)
    monkeypatch.setattr(make, "set_up", lambda *_, **__: pytest.fail("the setup has started"))
    with pytest.raises(make.StepError):
        make.main(["gateway"])
    assert "sudo apt install gcc make patch " in capfd.readouterr().err


def test_gateway_builds_the_shell_once_and_passes_its_options_on(make, monkeypatch, tmp_path):
    built = []

    def build(groups, *_):
        built.append(groups)
        (tmp_path / "lib/python3/site-packages/wetware_data/shell/commands.json").mkdir(parents=True)

    monkeypatch.setattr(make, "VENV", tmp_path)
    monkeypatch.setattr(make, "read_stamp", lambda: make.stamp_of(PYPROJECT, "gateway", []))
    monkeypatch.setattr(make, "set_up", lambda *_, **__: SimpleNamespace(wait=lambda: 0))
    monkeypatch.setattr(make, "data", build)
    monkeypatch.setattr(subprocess, "call", lambda *_, **__: 0)
    monkeypatch.setattr("os.execv", lambda _, words: sys.exit(" ".join(words)))
    for _ in range(2):
        with pytest.raises(SystemExit, match="ww gateway --no-token"):
            make.main(["gateway", "--", "--no-token"])
    assert built == [["shell"]]
