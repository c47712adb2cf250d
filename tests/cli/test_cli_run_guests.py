"""`ww run` with real programs: grants, exit codes, signals and cleanup."""

import json
import os
import pty
import select
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from compile_bombs import loops_over_many_variables
from waiting import block_until, can_read
from ww_process import NOTE, START, environment

from wetware.bench.measuring import children
from wetware.cli.exit_codes import ExitCode

pytestmark = pytest.mark.slow

CAP = 60  # timeout in seconds for events that normally take milliseconds


@pytest.fixture
def start():
    """Start `ww run …` in the background, and kill it after the test."""
    running = []

    def begin(*arguments, env=None, **options):
        process = subprocess.Popen(
            [sys.executable, "-c", START, "run", *map(str, arguments)],
            env=environment(**(env or {})),
            **{"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **options},
        )
        running.append(process)
        return process

    yield begin
    for process in running:
        process.kill()
        process.wait()
        for stream in (process.stdin, process.stdout, process.stderr):
            if stream:
                stream.close()


def test_hello_program_prints_and_exits_zero(ww, c_program):
    done = ww("run", c_program("hello"))
    assert (done.returncode, done.stderr) == (0, b"")
    assert done.stdout.startswith(b"hello")


@pytest.mark.parametrize("code", [0, 1, 42, 126, 130, 255])
def test_exit_code_of_the_program_is_propagated(ww, c_program, code):
    done = ww("run", c_program("exit_code"), code)
    assert (done.returncode, done.stderr) == (code, b"")


def test_exit_code_above_255_is_reported_in_full_in_json(ww, c_program):
    done = ww("run", "--json", c_program("exit_code"), 300)
    assert done.returncode == 255
    assert json.loads(done.stderr.splitlines()[-1])["code"] == 300


def test_program_sees_its_arguments_and_only_granted_variables(ww, c_program):
    program = c_program("env_args")
    done = ww("run", "--env", "A=1", "--env", "HERE", program, "--help", "-x", "ü", env={"HERE": "yes"})
    assert done.stdout.decode().splitlines() == [
        f"arg 0: {program.name}",
        "arg 1: --help",
        "arg 2: -x",
        "arg 3: ü",
        "env A=1",
        "env HERE=yes",
    ]


def test_program_sees_only_granted_files(ww, c_program, tmp_path):
    files = c_program("files")
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "note").write_text("granted")
    (tmp_path / "secret").write_text("secret")
    (tmp_path / "data" / "link").symlink_to(tmp_path / "secret")

    def outcome(*arguments):
        done = ww("run", *arguments, cwd=tmp_path)
        return done.returncode, done.stdout

    assert outcome(files, "read", "data/note")[0] == 1
    assert outcome("--dir", "data", files, "read", "data/note") == (0, b"granted")
    assert outcome("--dir", "data:/d", files, "read", "/d/note") == (0, b"granted")
    assert outcome("--dir", "data:/d", files, "write", "/d/new", "x")[0] == 1
    assert not (tmp_path / "data" / "new").exists()
    assert outcome("--dir", "data:/d:rw", files, "write", "/d/new", "x")[0] == 0
    assert (tmp_path / "data" / "new").read_text() == "x"
    for escape in ("/d/../secret", "/d/link", str(tmp_path / "secret")):
        assert outcome("--dir", "data:/d:rw", files, "read", escape)[0] == 1, escape


def test_stdin_is_forwarded_only_with_the_stdin_option(ww, c_program):
    cat = c_program("cat")
    assert ww("run", cat, input=b"not for you").stdout == b""
    data = bytes(range(256)) * 1000
    done = ww("run", "--stdin", cat, input=data)
    assert (done.returncode, done.stdout, done.stderr) == (0, data, b"")


def test_a_program_is_read_from_stdin(ww, c_program, wat_program):
    done = ww("run", "-", "x", input=c_program("env_args").read_bytes())
    assert done.stdout == b"arg 0: stdin\narg 1: x\n"
    assert ww("run", "-", input=wat_program("exit_7").read_bytes()).returncode == 7


@pytest.mark.parametrize("kind", ["unreachable", "divide", "bounds", "call"])
def test_ww_run_exits_with_134_and_prints_the_reason_when_the_program_traps(ww, c_program, kind):
    done = ww("run", c_program("trap"), kind)
    assert done.returncode == ExitCode.TRAPPED
    assert done.stdout == b"trapping\n"
    assert b"trapped: " in done.stderr


def test_ww_run_exits_with_124_when_the_deadline_passes(ww, wat_program):
    done = ww("run", "--deadline", "50ms", wat_program("spin"))
    assert done.returncode == ExitCode.DEADLINE
    assert b"reached its deadline limit of 50.0 ms\n" in done.stderr


@pytest.mark.parametrize(
    ("options", "program"), [(["--cpu", "50ms"], "spin"), (["--output", "1kB"], "flood")]
)
def test_ww_run_exits_with_125_when_a_limit_other_than_the_deadline_is_exceeded(
    ww, wat_program, options, program
):
    done = ww("run", "--json", *options, wat_program(program))
    assert done.returncode == ExitCode.LIMIT
    reason = json.loads(done.stderr.splitlines()[-1])["reason"]
    assert (reason["kind"], reason["which"]) == ("limit", options[0].removeprefix("--"))


@pytest.mark.parametrize("content", [b"", b"#!/bin/sh\necho no\n", b"\0asm\1\0\0\0\x01", b"(module"])
def test_invalid_program_exits_126(ww, tmp_path, content):
    (tmp_path / "file").write_bytes(content)
    done = ww("run", tmp_path / "file")
    assert (done.returncode, done.stdout) == (ExitCode.NOT_RUNNABLE, b"")
    assert done.stderr.startswith(b"ww: error: file: ")


@pytest.mark.parametrize("name", ["no_start", "unknown_import", "wrong_import", "wrong_start"])
def test_module_with_excessive_requirements_exits_126(ww, wat_program, name):
    assert ww("run", wat_program(name)).returncode == ExitCode.NOT_RUNNABLE


def test_ww_run_exits_with_126_for_an_empty_folder_and_with_127_for_a_missing_file(ww, tmp_path):
    assert ww("run", tmp_path).returncode == ExitCode.NOT_RUNNABLE
    done = ww("run", tmp_path / "absent.wasm")
    assert (done.returncode, done.stdout) == (ExitCode.NOT_FOUND, b"")


@pytest.mark.parametrize("command", ["run", "inspect"])
def test_unreadable_file_exits_126(ww, tmp_path, command):
    """As in shells, 126 means found but not runnable."""
    loop = tmp_path / "loop.wasm"
    loop.symlink_to(loop)
    done = ww(command, loop)
    assert (done.returncode, done.stdout) == (ExitCode.NOT_RUNNABLE, b"")
    assert b"symbolic links" in done.stderr
    (tmp_path / "file").touch()
    assert ww(command, tmp_path / "file" / "below.wasm").returncode == ExitCode.NOT_FOUND


def test_initial_memory_above_the_limit_exits_125(ww, wat_program):
    done = ww("run", "--memory", "64KiB", wat_program("big_minimum"))
    assert done.returncode == ExitCode.LIMIT
    assert b"memory" in done.stderr


def test_json_summary_has_exit_reason_and_usage(ww, c_program, tmp_path):
    summary = tmp_path / "summary.json"
    done = ww("run", "--json-file", summary, c_program("hello"))
    assert done.stderr == b""
    told = json.loads(summary.read_text())
    assert told["pid"] == 2
    assert told["exit_code"] == told["code"] == 0
    assert told["reason"] == {"kind": "exited", "code": 0, "text": "exited with code 0"}
    assert told["cid"].startswith("z26L4mZ")
    assert told["bytes"]["output"] == len(done.stdout)
    assert told["bytes"]["memory"] >= 65536
    assert set(told["seconds"]) == {"load", "run", "cpu"}


def test_json_summary_reports_a_load_failure(ww, tmp_path):
    summary = tmp_path / "summary.json"
    done = ww("run", "--json", "--json-file", summary, tmp_path / "absent.wasm")
    told = json.loads(summary.read_text())
    assert told == json.loads(done.stderr.splitlines()[-1])
    assert told["exit_code"] == done.returncode == ExitCode.NOT_FOUND
    assert "absent.wasm" in told["error"]


@pytest.mark.usefixtures("real_processes")
@pytest.mark.parametrize(
    ("number", "code"),
    [(signal.SIGINT, ExitCode.INTERRUPTED), (signal.SIGTERM, ExitCode.TERMINATED), (signal.SIGHUP, 129)],
)
def test_signal_kills_the_guest(start, c_program, tmp_path, number, code):
    summary = tmp_path / "summary.json"
    process = start("--json-file", summary, c_program("spin"))
    assert process.stdout.readline() == b"spinning\n"
    process.send_signal(number)
    assert process.wait(CAP) == code
    assert NOTE.sub(b"", process.stderr.read()) == b""
    assert json.loads(summary.read_text())["reason"]["kind"] == "killed"


@pytest.mark.usefixtures("real_processes")
def test_signal_ends_a_guest_blocked_on_input(start, c_program):
    process = start("--stdin", c_program("cat"), stdin=subprocess.PIPE)
    process.stdin.write(b"echo\n")
    process.stdin.flush()
    assert process.stdout.readline() == b"echo\n"
    process.send_signal(signal.SIGINT)
    assert process.wait(CAP) == ExitCode.INTERRUPTED


@pytest.mark.usefixtures("real_processes")
@pytest.mark.parametrize("options", [[], ["--isolated"]], ids=["shared", "isolated"])
def test_ctrl_c_leaves_no_child_processes(start, c_program, options):
    process = start(*options, c_program("spin"), start_new_session=True)
    assert process.stdout.readline() == b"spinning\n"
    process.send_signal(signal.SIGINT)
    process.wait(CAP)
    with pytest.raises(ProcessLookupError):  # no process of its group is alive
        os.killpg(process.pid, 0)


@pytest.mark.usefixtures("real_processes")
def test_signal_that_was_ignored_when_ww_started_does_not_kill_the_guest(start, c_program):
    process = start(c_program("spin"), preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN))
    assert process.stdout.readline() == b"spinning\n"
    process.send_signal(signal.SIGHUP)
    process.send_signal(signal.SIGTERM)
    assert process.wait(CAP) == ExitCode.TERMINATED


def test_untrusted_cache_is_reported_and_not_used(ww, wat_program, tmp_path):
    (tmp_path / "cache").mkdir()
    (tmp_path / "cache").chmod(0o777)
    done = ww("run", wat_program("hello"), env={"WW_CACHE": str(tmp_path / "cache")})
    assert done.returncode == 0
    assert done.stderr.startswith(b"ww: compiled programs will not be cached: ")
    assert done.stderr.count(b"\n") == 1
    assert not list((tmp_path / "cache").rglob("*.cwasm"))


def test_cache_directory_cannot_be_granted(ww, wat_program, tmp_path):
    env = {"WW_CACHE": str(tmp_path / "cache")}
    assert ww("run", wat_program("hello"), env=env).returncode == 0
    for folder in (tmp_path, tmp_path / "cache"):
        done = ww("run", "--dir", f"{folder}:/d", wat_program("hello"), env=env)
        assert done.returncode == ExitCode.FAILED
        assert b"compilation cache" in done.stderr


PATCHED = """
import sys, time
import wetware.cli.embedded, wetware.wasm.loading.loader
from wetware.host.process import Process
{}
from wetware.cli.main import main
main(["run", sys.argv[1]])
"""
DEAF = "Process.kill = lambda self: None; wetware.cli.interrupts.EXIT_TIMEOUT_SECONDS = {}"
STUCK = """
def stuck(path):
    print("loading", flush=True)
    time.sleep(3600)
wetware.wasm.loading.loader._read_program_file = stuck
wetware.cli.interrupts.EXIT_TIMEOUT_SECONDS = 0.1
"""


@pytest.mark.usefixtures("real_processes")
@pytest.mark.parametrize(
    ("patch", "first_line", "signals"),
    [
        pytest.param(DEAF.format(3600), b"spinning\n", 2, id="a second Ctrl-C waits for nothing"),
        pytest.param(DEAF.format(0.1), b"spinning\n", 1, id="patience ends"),
        pytest.param(STUCK, b"loading\n", 1, id="what cannot be interrupted is left"),
    ],
)
def test_ctrl_c_always_exits_130(c_program, patch, first_line, signals):
    process = subprocess.Popen(
        [sys.executable, "-c", PATCHED.format(patch), str(c_program("spin"))],
        env=environment(),
        stdout=subprocess.PIPE,
    )
    with process:
        assert process.stdout.readline() == first_line
        process.send_signal(signal.SIGINT)
        while signals == 2 and process.poll() is None:  # the first signal may still be pending
            process.send_signal(signal.SIGINT)
            select.select([], [], [], 0.01)
        assert process.wait(CAP) == ExitCode.INTERRUPTED


@pytest.mark.usefixtures("real_processes")
def test_ctrl_c_during_compilation_stops_the_compiler(tmp_path):
    """The shutdown timeout is disabled here, so only an orderly shutdown can pass."""
    bomb = tmp_path / "bomb.wasm"
    bomb.write_bytes(loops_over_many_variables(64 * 1024))
    process = subprocess.Popen(
        [
            sys.executable,
            "-c",
            PATCHED.format("wetware.cli.interrupts.EXIT_TIMEOUT_SECONDS = 3600"),
            str(bomb),
        ],
        env=environment(),
        stderr=subprocess.PIPE,
    )
    with process:
        assert process.stderr.readline().startswith(b"ww: loading bomb.wasm")
        # The note is printed by a timer. The other child is the fork server.
        helpers = block_until(lambda: len(found := children(process.pid)) == 2 and found)
        process.send_signal(signal.SIGINT)
        assert process.wait(CAP) == ExitCode.INTERRUPTED
        assert b"interrupted" in process.stderr.read()
    assert not any(Path(f"/proc/{each}").exists() for each in helpers)


@pytest.mark.usefixtures("real_processes")
def test_guest_notices_when_the_reader_of_its_stdout_closes_the_pipe(start, wat_program):
    process = start("--deadline", "60s", wat_program("flood"))
    process.stdout.read(10)
    process.stdout.close()
    code = process.wait(CAP)
    assert code not in {ExitCode.DEADLINE, ExitCode.FAILED}, "the guest was told that nobody reads, and ended"
    process.stdout = None


ATTACK = r"""(module
  (import "wasi_snapshot_preview1" "fd_write" (func $fd_write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "\10\00\00\00\17\00\00\00")
  (data (i32.const 16) "\1b]0;owned\07text\1b[31mred\0a")
  (func (export "_start")
    (drop (call $fd_write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))))"""


def seen_on_a_terminal(*arguments, **env):
    """Return what a terminal receives from `ww run`."""
    controller, terminal = pty.openpty()
    process = subprocess.Popen(
        [sys.executable, "-c", START, "run", *map(str, arguments)],
        env=environment(**env),
        stdin=subprocess.DEVNULL,
        stdout=terminal,
        stderr=terminal,
    )
    os.close(terminal)
    seen = b""
    deadline = time.monotonic() + CAP
    while time.monotonic() < deadline:
        readable = can_read(controller, 1)
        try:
            if readable and not (piece := os.read(controller, 4096)):
                break
        except OSError:  # Linux raises once the other end is closed
            break
        if readable:
            seen += piece
    os.close(controller)
    assert process.wait(CAP) == 0
    return NOTE.sub(b"", seen)


def test_guest_escape_sequences_are_filtered_on_a_terminal(tmp_path):
    (tmp_path / "attack.wat").write_text(ATTACK)
    assert seen_on_a_terminal(tmp_path / "attack.wat") == b"textred\r\n"


def test_escape_sequences_reach_the_terminal_with_the_raw_output_option(tmp_path):
    (tmp_path / "attack.wat").write_text(ATTACK)
    raw = seen_on_a_terminal("--raw-output", tmp_path / "attack.wat")
    assert raw == b"\x1b]0;owned\x07text\x1b[31mred\r\n"


def test_output_to_a_pipe_is_not_filtered(ww, tmp_path):
    (tmp_path / "attack.wat").write_text(ATTACK)
    assert ww("run", tmp_path / "attack.wat").stdout == b"\x1b]0;owned\x07text\x1b[31mred\n"


def imported_by(*arguments):
    """Return the modules that `ww` imports, in order of completion."""
    done = subprocess.run(
        [sys.executable, "-X", "importtime", "-c", START, *map(str, arguments)],
        env=environment(),
        capture_output=True,
        timeout=CAP,
        check=True,
    )
    return [line.rpartition(b"|")[2].strip().decode() for line in done.stderr.splitlines()]


def test_run_does_not_import_heavy_modules(c_program):
    program = c_program("hello")
    imported_by("run", program)  # the first run compiles, which imports more
    imported = set(imported_by("run", program))
    assert "wetware.host.executor" in imported
    assert not {"rich", "wasmtime", "importlib.metadata", "wetware.cli.inspect", "pycapnp"} & imported
    assert not {"_ssl", "secrets", "tempfile", "zipfile"} & imported  # a worker's messages need json


def test_ssl_is_available_to_asyncio_when_network_access_is_granted(c_program):
    imported = imported_by("run", "--http", "site.test", c_program("hello"))
    assert imported.index("_ssl") < imported.index("asyncio.sslproto")


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_a_go_program_runs(ww, go_program):
    done = ww("run", go_program("hello"))
    assert done.returncode == 0
    assert done.stdout.startswith(b"hello")


# --- capabilities ---
def test_without_a_grant_a_program_has_no_executor(ww, c_program):
    done = ww("run", c_program("hostile"), "forged")
    assert (done.returncode, done.stdout) == (0, b"refused 24\n")


@pytest.mark.parametrize("grant", ["executor", "all"])
def test_granted_executor_is_usable(ww, c_program, grant):
    done = ww("run", "--grant", grant, c_program("hostile"), "use")
    assert (done.returncode, done.stdout, done.stderr) == (0, b"answered\n", b"")


def test_unusable_or_unknown_grant_is_rejected(ww, wat_program):
    done = ww("run", "--grant", "executor", wat_program("exit_7"))
    assert done.returncode == ExitCode.FAILED
    assert b"no way to use capabilities" in done.stderr
    assert ww("run", "--grant", "everything", wat_program("exit_7")).returncode == ExitCode.USAGE


def test_trace_shows_calls_between_program_and_host(ww, c_program):
    done = ww("run", "--trace", "--grant", "executor", c_program("hostile"), "use")
    assert (done.returncode, done.stdout) == (0, b"answered\n")
    lines = done.stderr.decode().splitlines()
    assert all(line.startswith(("ww: trace: program: ", "ww: trace: host: ")) for line in lines)
    assert [line.split()[2] for line in lines if "Terminal.login" in line or "Executor.ps" in line] == [
        "program:",
        "program:",
    ]
    assert any("host: return #2 results" in line for line in lines)
