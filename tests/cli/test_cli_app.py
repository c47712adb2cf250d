"""The command line as a whole: lazy imports, error reporting and documented exit codes."""

import importlib
import json
import os
import pty
import re
import shlex
import subprocess
import sys
from pathlib import Path

import click
import pytest
from ww_process import START, environment

from wetware import __version__
from wetware.admin.command_error import CommandError
from wetware.base.distribution.build_info import current_commit, describe_build
from wetware.cli import app as app_module
from wetware.cli.app import COMMANDS, run_command_line
from wetware.cli.exit_codes import MEANINGS, ExitCode, markdown_table
from wetware.errors import InternalError, LocalError

DOCS = Path(__file__).parents[2] / "docs"


def test_version_option_prints_the_version(ww):
    done = ww("--version")
    assert (done.returncode, done.stdout) == (
        0,
        f"ww {describe_build(__version__, current_commit())}\n".encode(),
    )


def test_help_lists_every_command_without_importing_heavy_modules(python):
    printed = python(
        "import sys\n"
        "from wetware.cli.app import run_command_line\n"
        "assert run_command_line(['--help']) == 0\n"
        "print(*sys.modules)\n"
    )
    *text, modules = printed.splitlines()
    for name in COMMANDS:
        assert any(line.split()[:1] == [name] for line in text) == (name != "work")
    heavy = {
        "asyncio",
        "rich",
        "wasmtime",
        "blake3",
        "wetware.cli.run",
        "wetware.cli.inspect",
        "wetware.node",
    }
    assert not heavy & set(modules.split())


@pytest.mark.parametrize("name", COMMANDS)
def test_every_listed_command_has_a_summary_and_help(name):
    module, variable, line = COMMANDS[name]
    command = getattr(importlib.import_module(module), variable)
    assert isinstance(command, click.Command)
    assert command.name == name
    assert line.endswith(".")
    assert command.help


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (["rn"], "no such command 'rn'"),
        (["run"], "missing argument 'FILE'"),
        (["run", "--serve", "x.wasm"], "took 'x.wasm' as its address; write --serve 127.0.0.1:8080 FILE"),
        (["run", "--memry", "1", "x.wasm"], "no such option '--memry'"),
        (["run", "--memory", "lots", "x.wasm"], "'lots' is not a size"),
        (["run", "--deadline", "-1s", "x.wasm"], "'-1s' is not a duration"),
        (["run", "--dir", "/nonexistent", "x.wasm"], "'/nonexistent' does not exist"),
        (["run", "--stdin", "-"], "stdin cannot be both"),
        (["run", "--dir", "/:x", "--dir", "/tmp:x/", "x.wasm"], "/ and /tmp are both mounted at x/"),
        (["new"], "Choose from: python, go, c, rust"),
        (["start", "--listen", "127.0.0.1:99999"], "invalid address '127.0.0.1:99999'"),
        (["start", "--meta", "gpu"], "'gpu' is not KEY=VALUE"),
        (["ps", "--peer", "anna"], "invalid address 'anna'"),
        (["completion", "tcsh"], "'tcsh' is not one of"),
    ],
)
def test_usage_error_prints_one_message_and_exits_2(ww, arguments, says):
    done = ww(*arguments, input=b"")
    assert done.returncode == ExitCode.USAGE
    first, hint = done.stderr.decode().splitlines()
    assert first.startswith("ww: error: ")
    assert says in first.replace("option: --memry", "option '--memry'")
    assert hint.startswith("ww: hint: ")
    assert "--help" in hint
    assert done.stdout == b""


@pytest.mark.slow
@pytest.mark.parametrize("option", ["--fuel", "-W"])
def test_option_of_wasmtime_points_to_its_table(ww, option):
    assert b"run.md#coming-from-wasmtime" in ww("run", option, "1", "x.wasm", input=b"").stderr


def test_error_for_a_missing_option_value_suggests_the_help_of_the_command(capsys):
    assert run_command_line(["cluster", "run", "--env"]) == ExitCode.USAGE
    assert "ww cluster run --help" in capsys.readouterr().err


def test_no_arguments_shows_the_help(ww):
    done = ww()
    assert done.returncode == ExitCode.USAGE
    assert b"Programs:" in done.stderr


def test_option_can_be_set_by_environment_variable(ww):
    done = ww("run", "x.wasm", env={"WW_RUN_DEADLINE": "soon"})
    assert done.returncode == ExitCode.USAGE
    assert b"'soon' is not a duration" in done.stderr


class Answer:
    output_stream = "stdout"
    exit_code = 7

    def output_blocks(self):
        return []

    def to_json(self):
        return {}


@pytest.fixture
def command(monkeypatch):
    """Add a `probe` command whose behavior the test defines."""

    def install(action, option=lambda function: function):
        def probe():
            return action()

        probe = click.command()(option(probe))
        monkeypatch.setitem(app_module.COMMANDS, "probe", (__name__, "probe_command", "Probe."))
        monkeypatch.setattr(sys.modules[__name__], "probe_command", probe, raising=False)

    return install


def failing(problem):
    def action():
        raise problem

    return action


def test_command_exits_with_the_exit_code_of_its_result(command):
    command(Answer)
    assert run_command_line(["probe"]) == 7


@pytest.mark.parametrize(
    ("problem", "code", "says"),
    [
        (
            CommandError("No such file.", exit_code=ExitCode.NOT_FOUND, hint="look"),
            127,
            "error: no such file\n",
        ),
        (LocalError("bad input"), 1, "error: bad input\n"),
        (PermissionError(13, "Permission denied", "x"), 1, "error: x: Permission denied\n"),
        (InternalError("a fiber ran twice"), 1, "internal error: InternalError: a fiber ran twice"),
        (ZeroDivisionError("oops\x1b[2J"), 1, "internal error: ZeroDivisionError: oops\\x1b[2J"),
    ],
)
def test_failure_prints_a_message_without_a_traceback(command, capsys, monkeypatch, problem, code, says):
    monkeypatch.delenv("WW_DEBUG", raising=False)
    command(failing(problem))
    assert run_command_line(["probe"]) == code
    shown = capsys.readouterr().err
    assert says in shown
    assert "Traceback" not in shown


def test_failure_is_printed_as_json_with_the_json_option(command, capsys):
    command(
        failing(CommandError("no such file", exit_code=ExitCode.NOT_FOUND, hint="look")),
        app_module.json_option,
    )
    assert run_command_line(["probe", "--json"]) == ExitCode.NOT_FOUND
    captured = capsys.readouterr()
    assert captured.out == ""
    assert json.loads(captured.err.splitlines()[-1]) == {
        "error": "no such file",
        "hint": "look",
        "exit_code": 127,
    }


def test_ww_debug_shows_the_traceback(command, capsys, monkeypatch):
    monkeypatch.setenv("WW_DEBUG", "1")
    command(failing(ZeroDivisionError("oops")))
    assert run_command_line(["probe"]) == 1
    assert "Traceback" in capsys.readouterr().err


def test_ctrl_c_during_startup_exits_130_silently():
    program = (
        "import sys\n"
        "class Interrupting:\n"
        "    def find_spec(self, name, path=None, target=None):\n"
        "        if name == 'click': raise KeyboardInterrupt\n"
        "sys.meta_path.insert(0, Interrupting())\n"
        "from wetware.cli.main import main\n"
        "main(['--help'])\n"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], env=environment(), capture_output=True, timeout=60, check=False
    )
    assert (done.returncode, done.stdout, done.stderr) == (ExitCode.INTERRUPTED, b"", b"")


def test_broken_stdout_pipe_prints_no_error():
    read, write = os.pipe()
    os.close(read)
    done = subprocess.run(
        [sys.executable, "-c", START, "completion", "bash"],
        env=environment(),
        stdout=write,
        stderr=subprocess.PIPE,
        timeout=60,
        check=False,
    )
    os.close(write)
    assert done.stderr == b""
    assert done.returncode == ExitCode.FAILED


@pytest.mark.slow
@pytest.mark.parametrize("closed", ["<&-", ">&-", "2>&-", "<&- >&- 2>&-"])
@pytest.mark.parametrize(
    ("arguments", "code"), [("--version", 0), ("nonsense", 2), ("inspect /dev/null", 126)]
)
def test_closed_streams_do_not_change_the_exit_code(closed, arguments, code):
    command = f"{shlex.quote(sys.executable)} -c {shlex.quote(START)} {arguments} {closed}"
    done = subprocess.run(
        command, shell=True, env=environment(), capture_output=True, timeout=60, check=False
    )
    assert done.returncode == code
    assert b"Traceback" not in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_completion_prints_a_shell_script(ww, shell):
    done = ww("completion", shell)
    assert done.returncode == 0
    assert b"_WW_COMPLETE" in done.stdout


@pytest.mark.slow
def test_completion_offers_commands_and_options(ww):
    done = ww(env={"_WW_COMPLETE": "bash_complete", "COMP_WORDS": "ww in", "COMP_CWORD": "1"})
    assert done.stdout == b"plain,inspect\nplain,install\n"
    done = ww(env={"_WW_COMPLETE": "bash_complete", "COMP_WORDS": "ww run --dead", "COMP_CWORD": "2"})
    assert done.stdout == b"plain,--deadline\n"


def test_usage_error_on_a_terminal_has_no_escape_codes_if_color_is_disabled():
    controller, terminal = pty.openpty()
    done = subprocess.run(
        [sys.executable, "-c", START, "nonsense"],
        env=environment(TERM="xterm"),
        stdin=terminal,
        stdout=terminal,
        stderr=terminal,
        timeout=60,
        check=False,
    )
    os.close(terminal)
    shown = os.read(controller, 4096)
    os.close(controller)
    assert done.returncode == ExitCode.USAGE
    assert b"no such command" in shown
    assert b"\x1b" not in shown


def test_exit_codes_match_the_documentation():
    assert set(MEANINGS) == set(ExitCode)
    assert markdown_table() in (DOCS / "reference/exit-codes.md").read_text()


def test_documented_table_lists_each_exit_code_once():
    codes = re.findall(r"^\| (\d+) \|", (DOCS / "reference/exit-codes.md").read_text(), re.MULTILINE)
    assert codes == [str(code.value) for code in ExitCode]


def test_json_option_after_the_command_name_selects_json_output(command, capsys):
    command(Answer, app_module.json_option)
    assert run_command_line(["probe", "--json"]) == 7
    assert json.loads(capsys.readouterr().out) == {}


@pytest.mark.usefixtures("real_processes")
def test_python_m_wetware_runs_the_cli():
    shown = subprocess.run(
        [sys.executable, "-m", "wetware", "--version"],
        env=environment(),
        capture_output=True,
        text=True,
        check=True,
    )
    assert shown.stdout == f"ww {describe_build(__version__, current_commit())}\n"


def test_logs_of_a_name_suggests_the_command_for_services(capsys):
    assert run_command_line(["logs", "web"]) == 2
    assert "ww service logs web" in capsys.readouterr().err
