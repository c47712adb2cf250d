"""The main commands in unusual environments: containers, daemons, odd file systems and full disks.

Tests that need missing privileges are skipped with the reason.
"""

import contextlib
import errno
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from waiting import until
from ww_process import START, environment

from wetware.base.system.locks import is_locked, lock
from wetware.base.system.private_directory import UnsafeDirectoryError, private_directory
from wetware.base.system.process_group import process_group
from wetware.base.system.secret_files import write_private

pytestmark = pytest.mark.usefixtures("real_processes")

WRITER = """(module
 (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
 (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
 (memory (export "memory") 1) (data (i32.const 16) "line\\n")
 {more}
 (func (export "_start") (i32.store (i32.const 0) (i32.const 16)) (i32.store (i32.const 4) (i32.const 5))
  (call $exit (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))))"""
LARGE = "\n".join(
    f"(func (param i32) (result i32) (i32.add (local.get 0) (i32.const {number * 7919})))"
    for number in range(400)
)


@pytest.fixture
def program(tmp_path):
    """Provide a program that writes a line and exits with the errno.

    It is too large to compile in-process.
    """
    path = tmp_path / "writer.wat"
    path.write_text(WRITER.format(more=LARGE))
    return path


@pytest.fixture(scope="module")
def sh(tmp_path_factory):
    """Run a shell script with a minimal environment, in which `ww` is this source tree's command."""
    commands = tmp_path_factory.mktemp("bin")
    (commands / "ww").write_text(f'#!/bin/sh\nexec "{sys.executable}" -c "{START}" "$@"\n')
    (commands / "ww").chmod(0o755)

    def sh(script, *, mounts=False, **variables):
        if mounts and (os.getuid() != 0 or shutil.which("unshare") is None):
            pytest.skip("mounting needs root and `unshare`")
        done = subprocess.run(
            [*(["unshare", "-m"] if mounts else []), "sh", "-c", script],
            env={
                "PATH": f"{commands}:{os.environ['PATH']}",
                "PYTHONPATH": environment()["PYTHONPATH"],
                **variables,
            },
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )
        if done.returncode == 99:
            pytest.skip(f"cannot create this environment: {done.stderr.strip()}")
        return done

    return sh


ENVIRONMENTS = {
    "no variables but one": "WW_CACHE={tmp}/cache ww run {program}",
    "no home directory": "HOME=/dev/null/none ww run {program}",
    "a umask that takes all rights": "umask 777; HOME={tmp} ww run {program}",
    "no descriptors but three": "ulimit -n 24; HOME={tmp} ww run --isolation shared {program}",
}
MOUNTS = {
    "a cache from which nothing may be executed": (
        "mount -t tmpfs -o mode=700,noexec tmpfs {tmp}/empty || exit 99;WW_CACHE={tmp}/empty ww run {program}"
    ),
    "a disk that is full": (
        "mount -t tmpfs -o size=16k tmpfs {tmp}/empty || exit 99; head -c 16k /dev/zero >{tmp}/empty/all;"
        "HOME={tmp}/empty TMPDIR={tmp}/empty ww run {program}"
    ),
    "a system that is read-only": (
        "mount --bind / / && mount -o remount,ro,bind / || exit 99; HOME={tmp}/none ww run {program}"
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", [*ENVIRONMENTS, *MOUNTS])
def test_program_runs_in_each_environment(sh, name, program, tmp_path):
    (tmp_path / "empty").mkdir()
    script = (ENVIRONMENTS | MOUNTS)[name].replace("{program}", str(program)).replace("{tmp}", str(tmp_path))
    done = sh(script, mounts=name in MOUNTS)
    assert (done.returncode, done.stdout) == (0, "line\n"), done.stderr
    assert "error" not in done.stderr


@pytest.mark.slow
def test_too_few_descriptors_for_a_worker_are_refused_with_the_remedy(sh, program, tmp_path):
    done = sh(f"ulimit -n 24; HOME={tmp_path} ww run {program}")
    assert (done.returncode, done.stdout) == (125, "")
    assert 'raise `ulimit -Hn`, or use isolation="shared"' in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    "prepare",
    [
        "export HOME=/dev/null/none",
        "umask 777; export HOME={tmp}",
        "exec 2>&-; export HOME={tmp}",
        "mount --bind / / && mount -o remount,ro,bind / || exit 99; mount -t tmpfs -o mode=700 x {tmp}/run",
    ],
    ids=["no home directory", "a umask that takes all rights", "no stderr", "a system that is read-only"],
)
def test_node_starts_and_stops_in_each_environment(sh, prepare, tmp_path):
    """The user's commands find the node, and it stops gracefully."""
    (tmp_path / "run").mkdir(mode=0o700)
    os.mkfifo(tmp_path / "log")
    script = """
        ww start --json >{tmp}/log & exec 3<{tmp}/log
        while read -r line <&3; do case $line in *'"started"'*) break;; esac; done
        WW_DATA={tmp}/run/data ww ls --json; kill $!; wait $!"""
    done = sh(
        f"{prepare}\n{script}".replace("{tmp}", str(tmp_path)),
        mounts="mount" in prepare,
        WW_RUNTIME=str(tmp_path / "run"),
    )
    assert done.returncode == 0, done.stderr
    assert done.stdout.count('"peer"') == 1, done.stderr


@pytest.mark.slow
def test_commands_work_with_closed_standard_descriptors(sh, program):
    """Daemons start programs with closed standard streams."""
    assert sh(f"ww run {program} 2>&-").stdout == "line\n"
    assert sh(f"ww run {program} <&- >&- 2>&-").returncode == 0
    assert sh(f"ww run --stdin {program} <&-").stdout == "line\n"
    assert sh(f"ww inspect {program} >&-").returncode == 0


@pytest.mark.slow
@pytest.mark.skipif(not Path("/dev/full").exists(), reason="no /dev/full on this system")
def test_unwritable_output_is_reported_and_fails_the_command(sh, program, tmp_path):
    """The user gets a message and a nonzero exit code. A worker's first write succeeds, as to a pipe."""
    for option, code in ("--isolation shared", 51), ("", 1):  # 51 is ENOSPC in WASI
        done = sh(f"ww run {option} {program} >/dev/full")
        assert done.returncode == code
        assert "its output cannot be written: No space left on device" in done.stderr
    silent = tmp_path / "silent.wat"  # this program ignores the result of its write
    silent.write_text(program.read_text().replace("(call $exit (call $write", "(drop (call $write"))
    done = sh(f"ww run {silent} >/dev/full")
    assert (done.returncode, done.stderr.count("cannot be written")) == (1, 1)
    done = sh(f"ww run --json-file /dev/full {program}")
    assert done.returncode == 1
    assert "cannot write the summary to /dev/full: No space left on device" in done.stderr
    done = sh(f"ww inspect {program} >/dev/full")
    assert done.returncode == 1
    assert "the result cannot be written: No space left on device" in done.stderr


@pytest.mark.slow
def test_unrelated_ww_variables_do_not_affect_commands(sh, program):
    """Container images set such variables. Variables for a command's options still apply."""
    done = sh(f"ww run {program}", WW_VERSION="0.1.0", WW_HELP="1", WW_RUN_HELP="1")
    assert (done.returncode, done.stdout) == (0, "line\n")
    assert sh(f"ww run {program}", WW_RUN_OUTPUT="2").returncode == 125


# --- signals ---
@pytest.mark.skipif(shutil.which("unshare") is None or os.getuid() != 0, reason="needs root and `unshare`")
def test_pid_1_of_a_container_exits_on_sigterm(tmp_path):
    """The kernel delivers only handled signals to pid 1."""
    fifo = tmp_path / "fifo"
    os.mkfifo(fifo)
    with subprocess.Popen(
        ["unshare", "-pf", "--mount-proc", sys.executable, "-c", START, "cluster", "key", "import"],
        env=environment(),
        stdin=subprocess.PIPE,
        stderr=subprocess.PIPE,
    ) as outer:
        children = Path(f"/proc/{outer.pid}/task/{outer.pid}/children")
        while not (inner := children.read_text().split()):
            if outer.poll() is not None:
                pytest.skip(f"cannot create a pid namespace: {outer.stderr.read().decode()}")
        while "SigCgt" not in (status := Path(f"/proc/{inner[0]}/status").read_text()) or not (
            int(status.partition("SigCgt:")[2].split()[0], 16) & 1 << (signal.SIGTERM - 1)
        ):
            assert outer.poll() is None
        os.kill(int(inner[0]), signal.SIGTERM)
        outer.wait(60)


@pytest.mark.slow
async def test_ctrl_z_stops_a_confined_program_until_it_is_continued(tmp_path):
    def is_any_descendant_stopped(pid):
        lists = Path(f"/proc/{pid}/task").glob("*/children")
        with contextlib.suppress(OSError):  # the compiler may exit meanwhile
            return any(
                "T (stopped)" in Path(f"/proc/{child}/status").read_text() or is_any_descendant_stopped(child)
                for each in lists
                for child in each.read_text().split()
            )

    (program := tmp_path / "endless.wat").write_text(
        WRITER.format(more="(func $wait (param i32) (loop (br 0)))").replace("(call $exit", "(call $wait")
    )
    command = [sys.executable, "-c", START, "run", "--isolation", "process", program]
    with subprocess.Popen(command, env=environment(), stdout=subprocess.PIPE, process_group=0) as ww:  # noqa: ASYNC220 - the loop has no other work
        try:
            assert ww.stdout.readline() == b"line\n"
            for _ in range(2):
                ww.send_signal(signal.SIGTSTP)
                assert os.waitid(os.P_PID, ww.pid, os.WSTOPPED).si_status == signal.SIGTSTP  # noqa: ASYNC222 - as above
                await until(lambda: is_any_descendant_stopped(ww.pid))
                ww.send_signal(signal.SIGCONT)
                await until(lambda: is_any_descendant_stopped(ww.pid) is False)
        finally:
            ww.kill()


def test_keyboard_interrupt_kills_every_process_in_the_process_group(tmp_path):
    fifo = tmp_path / "fifo"
    os.mkfifo(fifo)
    with contextlib.suppress(KeyboardInterrupt), process_group(["sh", "-c", f"sleep 100 >{fifo} & wait"]):
        reader = fifo.open("rb")  # open returns once the grandchild runs
        raise KeyboardInterrupt
    with reader:
        assert reader.read() == b""  # EOF means that every writer has exited


def test_signal_during_child_startup_kills_the_child(tmp_path, monkeypatch):
    """The signal arrives before the child's pid is recorded."""
    started = []

    class Popen(subprocess.Popen):
        def __init__(self, *arguments, **options):
            super().__init__(*arguments, **options)
            started.append(self)
            signal.raise_signal(signal.SIGINT)

    monkeypatch.setattr(subprocess, "Popen", Popen)
    with pytest.raises(KeyboardInterrupt), process_group(["sleep", "100"]):
        pass
    assert started[0].returncode == -signal.SIGKILL


# --- file systems ---
def refuse(number):
    def refuse(*_arguments, **_options):
        raise OSError(number, os.strerror(number))

    return refuse


def test_secret_file_can_be_written_on_a_file_system_without_hard_links(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "link", refuse(errno.EPERM))
    path = tmp_path / "secret"
    assert write_private(path, b"one", replace=False)
    assert not write_private(path, b"two", replace=False)
    assert path.read_bytes() == b"one"
    assert [entry.name for entry in tmp_path.iterdir()] == ["secret"]


def test_locking_tolerates_a_file_system_without_locks(tmp_path, monkeypatch):
    monkeypatch.setattr("fcntl.flock", refuse(errno.ENOTSUP))
    with (tmp_path / "file").open("wb") as file:
        assert lock(file)
        assert is_locked(file) is None


@pytest.mark.parametrize("mask", [0o000, 0o077, 0o777])
def test_private_directory_has_mode_700_for_any_umask(tmp_path, mask):
    before = os.umask(mask)
    try:
        made = private_directory(tmp_path / "a" / "b", variable="WW_DATA", readable=False)
    finally:
        os.umask(before)
    assert made.stat().st_mode & 0o777 == made.parent.stat().st_mode & 0o777 == 0o700


def test_error_for_a_directory_that_other_users_can_access_suggests_chmod(tmp_path):
    above, own = tmp_path / "a b", tmp_path / "a b" / "own"
    own.mkdir(parents=True, mode=0o700)
    above.chmod(0o777)
    with pytest.raises(
        UnsafeDirectoryError, match=r"chmod go-w '.*/a b', or set WW_DATA to another directory"
    ):
        private_directory(own, variable="WW_DATA", readable=False)
    above.chmod(0o755)
    own.chmod(0o755)
    assert private_directory(own) == own
    with pytest.raises(UnsafeDirectoryError, match=r"open to other users \(mode 755\): chmod 700 '.*/own'"):
        private_directory(own, readable=False)
