"""`ww` keeps the exit codes documented at commit 6cadd7c. `test_both_versions.py` covers 137."""

import signal
import subprocess
import sys

import pytest
from versions import ROOT, START, TIMEOUT_SECONDS, environment

pytestmark = pytest.mark.slow

HELLO, SPIN = ROOT / "examples" / "hello.wat", ROOT / "examples" / "spin.wat"
PROGRAMS = {
    "own.wat": """(module (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
        (memory (export "memory") 1) (func (export "_start") (call $exit (i32.const 42))))""",
    "trap.wat": '(module (memory (export "memory") 1) (func (export "_start") unreachable))',
    "no.wasm": "this is not a program",
}


@pytest.mark.parametrize(
    ("code", "words"),
    [
        (0, ["run", HELLO]),
        (1, ["ls", "--timeout", "100ms"]),
        (2, ["run", "--deadline", "soon", HELLO]),
        (42, ["run", "own.wat"]),
        (124, ["run", "--deadline", "50ms", SPIN]),
        (125, ["run", "--cpu", "50ms", SPIN]),
        (126, ["run", "no.wasm"]),
        (127, ["run", "missing.wasm"]),
        (134, ["run", "trap.wat"]),
    ],
    ids=lambda value: str(value) if isinstance(value, int) else "",
)
def test_exit_codes_are_unchanged(tmp_path, code, words):
    for name, text in PROGRAMS.items():
        (tmp_path / name).write_text(text)
    command = [sys.executable, "-P", "-c", START, *map(str, words)]
    env = environment(ROOT, tmp_path)
    done = subprocess.run(
        command, cwd=tmp_path, env=env, capture_output=True, timeout=TIMEOUT_SECONDS, check=False
    )
    assert done.returncode == code, done.stderr.decode()


@pytest.mark.usefixtures("real_processes")
@pytest.mark.parametrize(("sent", "code"), [("SIGHUP", 129), ("SIGINT", 130), ("SIGTERM", 143)])
def test_signal_exit_codes_are_unchanged(tmp_path, sent, code):
    talks = tmp_path / "talks.wat"  # It prints that it is running, and never exits.
    talks.write_text(
        """(module
        (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
        (memory (export "memory") 1) (data (i32.const 0) "\\08\\00\\00\\00\\05\\00\\00\\00runs\\0a")
        (func (export "_start") (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 32)))
          (loop $again (br $again))))"""
    )
    process = subprocess.Popen(
        [sys.executable, "-P", "-c", START, "run", str(talks)],
        env=environment(ROOT, tmp_path),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )
    with process:
        assert process.stdout.readline() == b"runs\n"
        process.send_signal(getattr(signal, sent))
        assert process.wait(TIMEOUT_SECONDS) == code
