"""The user of Python's processes, `pwd`, `grp`, `resource`, and the timers of `signal`."""

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Dir, Limits, Node
from wetware.sandbox.replies import Snippet
from wetware.wasm.python.command_files import shell_commands

pytestmark = PYTHON_GUESTS
needs_shell = pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed")

IDENTITY = """
import getpass, grp, os, pathlib, pwd
os.chown("/tmp", os.getuid(), os.getgid())
owners = {os.stat("/tmp").st_uid, os.stat("/data").st_gid, next(os.scandir("/data")).stat().st_uid}
print(os.geteuid(), *owners, getpass.getuser(), grp.getgrgid(os.getgid()).gr_name, pathlib.Path("/").owner(),
      oct(os.stat("/data/file").st_mode))
"""
INTERRUPTED = """
import asyncio, select, signal, socket, threading, time
class Late(Exception): pass
def fail(*_): raise Late
def spin():
    while True: pass
signal.signal(signal.SIGALRM, fail)
one, other = socket.socketpair()
for wait in (spin, lambda: time.sleep(1000), threading.Event().wait, lambda: one.recv(1),
             lambda: select.select([one], [], []), lambda: asyncio.run(asyncio.sleep(1000))):
    try:
        signal.setitimer(signal.ITIMER_REAL, 0.02)
        wait()
    except Late:
        print("late", signal.getitimer(signal.ITIMER_REAL))
"""


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running


async def value_of(runner, source, **options):
    result = await runner.run(source, **options)
    assert result.ok, result.stderr
    return result.value


@pytest.mark.slow
@needs_shell
async def test_commands_and_agents_snippets_are_one_user_and_other_snippets_are_root(node, tmp_path):
    (tmp_path / "file").touch(0o600)
    user, root = "1000 1000 user user user 0o100600\n", "0 0 root root root 0o100600\n"
    async with node.interpreter(files={"who.py": IDENTITY}, dirs=[Dir(tmp_path, "/data")]) as session:
        assert (await session.run(IDENTITY)).stdout == root
        result = await session.commands.run("id -u; id -un; python who.py", merge_stderr=True)
        assert result.stdout == f"1000\nuser\n{user}"
        assert (await session.run(Snippet(IDENTITY, inline_figures=True))).stdout == user
        [fork] = await session.fork()
        async with fork:
            assert (await fork.run(IDENTITY)).stdout == user


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_timer_interrupts_computing_and_waiting(node, isolation):
    expected = "late (0.0, 0.0)\n" * 6
    result = await node.run(INTERRUPTED, isolation=isolation)
    assert result.stdout == expected, result.stderr
    async with node.interpreter(isolation=isolation) as session:
        assert (await session.commands.run(["python", "-c", INTERRUPTED], timeout=300)).stdout == expected


async def test_timer_of_a_session_runs_only_during_snippets_and_survives_a_save(node):
    async with node.interpreter() as session:
        source = """
import signal, time
ticks = []
signal.signal(signal.SIGALRM, lambda *_: ticks.append(1))
signal.alarm(1000), signal.setitimer(signal.ITIMER_REAL, 0.01, 0.01)[0] > 1"""
        assert await value_of(session, source) == (0, True)
        [fork] = await session.fork()
        async with fork:
            source = "ticks.clear()\nwhile len(ticks) < 3: time.sleep(0.001)\nsignal.setitimer(0, 0)[1]"
            assert await value_of(fork, source) == await value_of(session, source) == 0.01
        result = await session.run("signal.setitimer(signal.ITIMER_PROF, 1)")
        assert "ItimerError: [Errno 58] a guest has no timers for CPU time" in result.stderr


async def test_setrlimit_accepts_only_what_the_sandbox_enforces(node):
    source = """
from resource import *
def attempt(kind, soft, hard=RLIM_INFINITY):
    try:
        setrlimit(kind, (soft, hard))
    except ValueError as error:
        return str(error)
    return list(getrlimit(kind))
before = getrusage(RUSAGE_SELF)
block = bytearray(20 << 20)
after = getrusage(RUSAGE_SELF)
[after.ru_maxrss - before.ru_maxrss > 10 << 10 and after.ru_utime > before.ru_utime,
 attempt(RLIMIT_STACK, RLIM_INFINITY), attempt(RLIMIT_AS, 1 << 30), attempt(RLIMIT_CORE, 0, 0),
 attempt(RLIMIT_CORE, 1), attempt(RLIMIT_AS, 1 << 20), attempt(RLIMIT_CPU, 1)]"""
    refusal = "a guest cannot enforce a limit of {} on itself"
    assert await value_of(node, source, limits=Limits(memory="128MiB")) == [
        *(True, [-1, -1], [1 << 30, -1], [0, 0], "not allowed to raise maximum limit"),
        f"{refusal.format(1 << 20)}: lower the sandbox's limit `memory`, which is 134217728",
        f"{refusal.format(1)}: use signal.alarm, or the sandbox's limit `cpu`",
    ]


DENIED = """
import os, tempfile
with tempfile.TemporaryDirectory() as top:
    os.chdir(top)
    os.makedirs("fixed/folder")
    for name, mode in ("fixed/file", 0o644), ("kept", 0o444), ("secret", 0o200), ("free", 0o644):
        with open(name, "w") as file:
            file.write("x")
        os.chmod(name, mode)
    os.symlink("kept", "link")
    os.chmod("fixed", 0o555)
    for call in calls:
        try:
            print("denied" if eval(call) is False else "ok")
        except OSError as error:
            print("denied" if isinstance(error, PermissionError) else type(error).__name__)
"""
OUTCOMES = {
    "denied": """open('kept','w') open('link','a') os.truncate('kept',0) open('secret') open('fixed/new','w')
        os.mkdir('fixed/new') os.unlink('fixed/file') os.rmdir('fixed/folder') os.rename('fixed/file','new')
        os.rename('free','fixed/file') os.symlink('a','fixed/new') os.link('free','fixed/new')
        os.access('kept',os.W_OK) os.access('secret',os.R_OK)""",
    "FileExistsError": "open('kept','x') os.mkdir('fixed/folder')",
    "FileNotFoundError": "os.unlink('fixed/new') open('fixed/new')",
    "ok": """open('kept').read()=='x' open('fixed/file','w') open('secret','a') os.access('kept',os.R_OK)
        os.listdir('fixed') os.replace('free','kept') os.unlink('secret')""",
}


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_permission_bits_restrict_the_python_command(node, isolation):
    expected = [(call, outcome) for outcome, calls in OUTCOMES.items() for call in calls.split()]
    calls = [call for call, _ in expected]
    async with node.interpreter(isolation=isolation) as session:
        result = await session.commands.run(["python", "-c", f"calls = {calls}{DENIED}"])
    assert result.ok, result.stderr
    assert list(zip(calls, result.stdout.split(), strict=True)) == expected
