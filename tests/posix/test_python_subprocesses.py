"""`subprocess`, `multiprocessing` and the `python` command in Python guests."""

import asyncio
import subprocess
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import ON_BOTH_NODES
from python_programs import PRELUDE, PROGRAMS

from wetware import Node, Usage
from wetware.errors import LocalError
from wetware.wasm.python.command_files import shell_commands

pytestmark = PYTHON_GUESTS
needs_shell = pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed")


@pytest.fixture
async def node(shared_node, node_class):
    async with shared_node(node_class) as running:
        yield running


@pytest.fixture
async def session(node):
    async with node.interpreter() as python:
        await value_of(python, PRELUDE)
        yield python


async def value_of(runner, source, **options):
    result = await runner.run(source, **options)
    assert result.ok, result.stderr
    return result.value


@pytest.mark.slow
@pytest.mark.parametrize("name", PROGRAMS)
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_program_behaves_as_on_linux(node, name, isolation):
    source, expected = PROGRAMS[name]
    result = await node.run(PRELUDE + source, isolation=isolation, limits={"deadline": 300})
    assert result.stdout.split() == expected.split(), result.stderr


@pytest.mark.nightly
@pytest.mark.parametrize("name", PROGRAMS)
def test_expected_output_is_that_of_linux(name, tmp_path, monkeypatch):
    source, expected = PROGRAMS[name]
    monkeypatch.setenv("TMPDIR", str(tmp_path.parent))
    printed = subprocess.check_output([sys.executable, "-c", PRELUDE + source], text=True)
    assert printed.split() == expected.split()


@pytest.mark.slow
async def test_python_command_runs_blocking_calls_in_threads(session):
    child = """
import asyncio, threading
async def main():
    asyncio.get_running_loop().call_soon((ready := threading.Event()).set)
    print(await asyncio.to_thread(ready.wait, 20))
asyncio.run(main())
"""
    assert (await session.commands.run(["python", "-c", child])).stdout == "True\n"


@pytest.mark.guarantee("python-subprocesses")
@ON_BOTH_NODES
async def test_child_has_neither_the_capabilities_nor_the_requests_of_its_session(node):
    child = """
import asyncio, sys
from wetware.guest import host, session
print(repr(sys.stdin.read()), repr(host.read_request()), host.read_input(99), "python" in dir())
async def call():
    await session.granted("record")("child")
asyncio.run(call())
"""
    calls = []
    async with node.interpreter(capabilities={"record": calls.append}) as python:
        source = (
            f"{PRELUDE}await record('root')\ndone = python('-c', {child!r})\n[done.returncode, done.stdout]"
        )
        assert await value_of(python, source, stdin="typed") == [1, "'typed' '' b'' False\n"]
    assert calls == ["root"]


@pytest.mark.slow
async def test_background_output_stays_out_of_replies(session):
    noise = "os.write(2, b'.')\nwhile True: os.write(1, b'noise'); time.sleep(0.0002)"
    await value_of(session, f"child = start({noise!r}, stderr=PIPE); child.stderr.read(1)")
    for _ in range(5):
        result = await session.run("write('/big', 'x' * 3_000_000); 'y' * 500_000")
        assert result.files == {"big": b"x" * 3_000_000}
        assert (result.value, result.stdout.replace("noise", "")) == ("y" * 500_000, "")


@pytest.mark.slow
async def test_interrupt_kills_only_what_its_snippet_started(session, monkeypatch):
    await value_of(session, "earlier = start('time.sleep(999)')")
    limit = asyncio.timeout(None)  # it expires once the child has started
    source = "later = start('time.sleep(999)'); print(flush=True); later.wait()"
    with monkeypatch.context() as patch:
        patch.setattr("wetware.sandbox.step_meter.StepMeter.time_limit", lambda *_: limit)
        result = await session.run(source, on_output=lambda _: limit.expired() or limit.reschedule(0))
    assert result.reason.which == "deadline"
    assert await value_of(session, "[later.wait(), earlier.poll()]") == [-9, None]


@pytest.mark.slow
async def test_forked_session_keeps_exit_codes_and_semaphores_and_starts_children(session):
    source = """
import multiprocessing
ended = start("sys.exit(3)", stdout=PIPE)
ended.stdout.read()
count, copy = multiprocessing.Semaphore(0), os.dup(1)
def increase():
    (child := multiprocessing.Process(target=count.release)).start()
    child.join()
    return count.get_value()
increase()
"""
    assert await value_of(session, source) == 1
    async with (await session.fork())[0] as other:
        assert await value_of(other, "[ended.wait(), increase()]") == [3, 2]


@pytest.mark.slow
async def test_listener_gets_the_message_of_a_client_that_has_exited(session):
    source = """
from multiprocessing.connection import Listener
client = "import sys; from multiprocessing.connection import Client; Client(sys.argv[1]).send('tea')"
with Listener() as listener:
    code = python('-c', client, listener.address).returncode
    with listener.accept() as connection:
        message = connection.recv()
[code, message]
"""
    assert await value_of(session, source) == [0, "tea"]


@pytest.mark.slow
async def test_closed_listener_ends_the_connections_that_it_has_not_accepted(session):
    source = """
from multiprocessing.connection import Client, Listener
ended = 0
for _ in range(600):  # their pipes would exceed the limit on open files
    with Listener() as listener:
        client = Client(listener.address)
    with client:
        if client.poll():
            try:
                client.recv()
            except EOFError:
                ended += 1
ended
"""
    assert await value_of(session, source) == 600


@pytest.mark.slow
@pytest.mark.parametrize("pool", ["multiprocessing.Pool", "concurrent.futures.ProcessPoolExecutor"])
@pytest.mark.parametrize("processes", [None, 0, 2])
async def test_pools_have_processes_with_or_without_the_option(node, pool, processes):
    source = f"""
import concurrent.futures, multiprocessing, os
PARENT = os.getpid()
def is_apart(_):
    return os.getpid() != PARENT
with {pool}() as pool:
    found = list(pool.map(is_apart, range(3)))
found
"""
    assert await value_of(node, source, pool_processes=processes) == [True] * 3


@pytest.mark.slow
async def test_pool_option_reaches_snippets_commands_and_forks(node):
    source = "import os; print(os.cpu_count(), os.environ['A'])"
    async with node.interpreter(pool_processes=3, env={"A": "b"}) as first, (await first.fork())[0] as second:
        for python in first, second:
            assert (await python.run(source)).stdout == "3 b\n"
            assert (await python.commands.run(["python", "-c", source])).stdout == "3 b\n"


@pytest.mark.slow
async def test_resumed_session_gives_commands_its_env_and_keeps_its_own_changes(tmp_path):
    source = "import os; print(os.environ['A']); os.environ['A'] = 'changed'"
    async with Node(data=tmp_path) as node:
        for expected in "given\n", "changed\n":
            async with node.interpreter(keep="name", env={"A": "given"}) as python:
                assert (await python.run(source)).stdout == expected
                assert (await python.commands.run(["python", "-c", source])).stdout == "given\n"


@pytest.mark.slow
async def test_named_session_gets_changed_variables_and_warns_of_changed_packages(tmp_path):
    source = "import os; print(os.environ['A'], os.environ['B']); os.environ['B'] = 'own'"
    results = []
    async with Node(data=tmp_path) as node:
        for value, packages in ("old", []), ("new", ["tea"]), ("newer", ["tea"]):
            async with node.interpreter(keep="name", env={"A": value, "B": "b"}, packages=packages) as python:
                results.append(await python.run(source))
    assert [each.stdout for each in results] == ["old b\n", "new own\n", "newer own\n"]
    assert ["created without tea" in each.stderr for each in results] == [False, True, False]


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_usage_includes_the_memory_of_subprocesses(node, isolation):
    code = "import time; held = b'x' * (100 << 20); time.sleep(0.01)"
    source, usage = f"import subprocess; subprocess.run(['python', '-c', {code!r}], check=True)", Usage()
    assert (await node.run(source, usage=usage, isolation=isolation)).ok
    interpreter = (await node.run("1", isolation=isolation)).memory
    assert 100 << 20 < usage.memory < (104 << 20) + 2 * interpreter


@pytest.mark.parametrize("count", [True, -1, "2"])
async def test_invalid_pool_option_is_refused(node, count):
    with pytest.raises(LocalError, match="invalid pool_processes"):
        await node.run("1", pool_processes=count)


@pytest.mark.slow
async def test_line_without_a_shell_keeps_quoted_text(session):
    source = """import shutil; shutil.which = lambda _: None\n!python -c "print('a #b | head')" # c"""
    assert (await session.run(source)).stdout == "a #b | head\n"


@pytest.mark.nightly
@pytest.mark.parametrize("command", ["pytest", "python -m pytest"])
async def test_pytest_is_a_command(node, command):
    files = {"test_a.py": "def test_a(): pass\ndef test_b(): assert 1 + 1 == 3"}
    async with node.interpreter(packages=["pytest"], files=files) as python:
        result = await python.commands.run(command.split(), timeout=300)
    assert (result.exit_code, "1 failed, 1 passed" in result.stdout) == (1, True), result.stderr


@pytest.mark.slow
async def test_preloaded_module_sees_the_pid_of_a_child(node):
    code = "from multiprocessing.util import Finalize; Finalize(None, print, ['ran'], exitpriority=0)"
    source = f"{PRELUDE}python('-c', {code!r}).stdout"
    assert await value_of(node, source, imports=["multiprocessing.util"]) == "ran\n"


@pytest.mark.slow
async def test_pip_as_a_subprocess_says_how_to_install(session):
    code = "import os; os.execvp('p' + 'ip', ['p', 'install', 'tea'])"
    said = await value_of(session, f"python('-c', {code!r}, stderr=STDOUT).stdout", timeout=280)
    assert "`installable`" in said


@needs_shell
@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "printed"),
    [
        ("word = 'hi'\n!echo {word} | python -c 'print(input().upper())'", "HI\n"),
        ("lines = !echo a; echo b >&2\nprint(lines)", "['a', 'b']\n"),
        ("%%bash\nfor n in {1..2}; do\n  echo $n\ndone", "1\n2\n"),
        ("!pip list > saved\n!pip list | cat - saved | grep -c Package", "2\n"),
        ("!python -m venv v && . v/bin/activate && pip list | grep -c Package; deactivate", "1\n"),
        ("print(os.system('echo a; exit 3'), os.popen('echo b').read())", "a\n768 b\n\n"),
    ],
)
async def test_shell_lines(session, source, printed):
    result = await session.run(source, timeout=600)
    assert (result.stderr, result.stdout) == ("", printed)


async def test_long_repr_says_what_was_omitted(node):
    shown = (await node.run("class A: __repr__ = lambda _: 'a' + '.' * 20_000 + 'z'\nA()")).value_repr
    assert (shown[0], shown[-1]) == ("a", "z")
    assert "[... 10052 characters omitted ...]" in shown
    assert len(shown) <= 10_000


@pytest.mark.slow
async def test_runner_does_not_hide_a_module_named_app(node):
    source = f"{PRELUDE}os.chdir('/'); import app\n[app.N, python('-c', 'import app; print(app.N)').stdout]"
    assert await value_of(node, source, files={"app.py": "N = 1"}) == [1, "1\n"]
