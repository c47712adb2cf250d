"""The subprocesses of a sandbox in the process table, and under the sandbox's limits."""

import asyncio
import re

import pytest
from isolated_node import BOTH_WAYS
from waiting import until

from wetware import Dir, Limits, Node, Tcp, Usage, leash
from wetware.errors import LocalError
from wetware.wasm.python.command_files import shell_commands

needs_shell = pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed")
pytestmark = [pytest.mark.slow, pytest.mark.parametrize("isolation", BOTH_WAYS)]

PRELUDE = """
import os, subprocess, sys
def start(code, **options):
    return subprocess.Popen([sys.executable, "-c", code], **options)
def sleeper():
    return start("import time; time.sleep(600)")
"""
FILL = """
started = []
try:
    while len(started) < 10:
        started.append(sleeper())
except OSError as error:
    print(len(started), type(error).__name__)
"""


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as node:
        yield node


async def test_subprocess_is_listed_paused_and_ended_with_its_sandbox(node, isolation):
    async with node.interpreter(isolation=isolation) as session:
        assert (await session.run(PRELUDE + "a, b = sleeper(), sleeper()")).ok
        root, first, second = node.ps()
        assert (first.ppid, first.name, first.args[0]) == (root.pid, "python3", "-c")
        node.find(first.pid).kill()
        assert (await session.run("a.wait()")).value == -9
        node.find(root.pid).pause()
        assert [(each.pid, each.state) for each in node.ps()[1:]] == [(second.pid, "paused")]
        node.find(root.pid).resume()
        assert "paused" not in [each.state for each in node.ps()]
        memory = node.find(root.pid).executor.memory
    await until(lambda: not node.ps())
    assert memory.committed == 0


@pytest.mark.parametrize("limit", [{"children": 2}, {"total_processes": 3}, {"subprocesses": 2}], ids=str)
async def test_subprocesses_count_against_process_limits(node, isolation, limit):
    again = "started[0].kill(); started[0].wait(); [start('pass').wait() for _ in range(3)]"
    result = await node.run(PRELUDE + FILL + again, limits=limit, isolation=isolation)
    assert (result.stdout, result.value) == ("2 BlockingIOError\n", [0, 0, 0]), result.stderr


async def test_limit_turns_subprocesses_off(node, isolation):
    result = await node.run(PRELUDE + "sleeper()", limits=Limits(subprocesses=0), isolation=isolation)
    assert "PermissionError" in result.stderr
    assert "subprocesses are turned off" in result.stderr


@pytest.mark.guarantee("subprocesses")
@pytest.mark.parametrize(
    ("limit", "value", "code"),
    [
        ("cpu", 0.4, "sum(range(200_000))"),
        ("total_cpu", 0.4, "sum(range(200_000))"),
        ("output", 10_000, "print('x' * 3000)"),
    ],
)
async def test_limits_cover_the_whole_tree(node, isolation, limit, value, code):
    source = f"{PRELUDE}while not start({code!r}).wait(): pass\nsleeper().wait()"
    result = await node.run(source, limits={limit: value}, isolation=isolation)
    assert result.reason.which == limit.replace("_", "-")


async def test_memory_is_shared_and_returned(node, isolation):
    source = """
hold = "x = bytes(50 << 20); print(flush=True); input()"
def holder():
    child = start(hold, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    return child, bool(child.stdout.readline())
(first, fits), (second, also_fits) = holder(), holder()
first.communicate(b"\\n")
[fits, also_fits, second.wait(), holder()[1]]
"""
    result = await node.run(PRELUDE + source, limits=Limits(memory="128MiB"), isolation=isolation)
    assert result.value == [True, False, 1, True], result.stderr


async def test_busy_child_does_not_keep_its_parent_from_killing_it(node, isolation):
    source = """
child = start("print(flush=True)\\nwhile True: pass", stdout=subprocess.PIPE)
child.stdout.readline()
import time; time.sleep(0.05)
child.terminate()
child.wait()
"""
    assert (await node.run(PRELUDE + source, isolation=isolation)).value == -15


async def test_step_limit_covers_subprocesses_also_between_steps(node, isolation):
    async with node.interpreter(step_limits={"cpu": 0.4}, isolation=isolation) as session:
        await session.run(PRELUDE)
        result = await session.run("subprocess.run([sys.executable, '-c', 'while True: pass'])")
        assert result.reason.which == "cpu"
        assert (await session.run("child = start('while True: pass')")).ok
        await until(lambda: "CPU time between steps" in session.notice)
        assert (await session.run("child.wait()")).value == -9


async def test_running_subprocess_prevents_saving(node, isolation):
    async with node.interpreter(isolation=isolation) as session:
        await session.run(PRELUDE + "child = sleeper()")
        with pytest.raises(LocalError, match=r"python3 -c import time; time.sleep\(600\) \(pid \d+\)"):
            await session.fork()
        await session.run("child.kill(); child.wait()")
        (copy,) = await session.fork()
        async with copy:
            assert (await copy.run("start('exit(3)').wait()")).value == 3


async def test_own_bin_folder_hides_no_command(node, isolation):
    source = """
found = os.path.exists("/bin/python3"), os.listdir("/")
os.mkdir("bin")
with open("bin/tool", "w") as file:
    file.write("#!/bin/python3\\nimport sys; print(sys.argv)")
os.chmod("bin/tool", 0o755)
[*found, subprocess.check_output(["tool", "x"], text=True)]
"""
    result = await node.run(PRELUDE + source, isolation=isolation)
    assert result.value == [True, [], "['/bin/tool', 'x']\n"], result.stderr


@needs_shell
@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("f() { f | f; }; f", "fork: Cannot allocate memory"),
        ("f() { f | f & }; f; while :; do :; done", "fork: Cannot allocate memory"),
        ("yes > file", "No space left"),
        ("yes > /tmp/file", "No space left"),
        ("cat /dev/zero | sort", "sort: memory exhausted|cat: write error"),  # the pipe needs memory too
    ],
)
async def test_runaway_command_ends_at_a_limit_while_others_go_on(node, isolation, command, message):
    limits = Limits(memory="60MiB", cpu=1 if "fork" in message else 20, deadline=200)
    async with node.interpreter() as other:
        source = f"import os; os.system({command!r})"
        runaway = asyncio.ensure_future(node.run(source, limits=limits, isolation=isolation))
        while not (await asyncio.wait([runaway], timeout=0.05))[0]:
            assert (await other.run("1 + 1")).value == 2
    assert re.search(message, f"{runaway.result().reason} {runaway.result().stderr}")
    await until(lambda: not node.ps())


@needs_shell
async def test_every_write_to_a_full_disk_gives_enospc(node, isolation):
    async with node.interpreter(limits={"files": 100_000}, isolation=isolation) as session:
        for code in ("while True: print(1000 * str(1))", "print(200000 * str(1))"):
            result = await session.commands.run(f"python -c '{code}' > file")
            assert "No space left" in result.stderr
            assert "BrokenPipe" not in result.stderr
        await session.run("import os; file = os.open('file', os.O_WRONLY | os.O_TRUNC)")
        for _ in range(2):
            assert "No space left" in (await session.run("os.write(file, bytes(200000))")).stderr
        assert (await session.run("os.remove('file'); os.write(file, b'fits')")).value == 4


@needs_shell
async def test_commands_start_when_tmp_is_full(node, isolation):
    async with node.interpreter(limits={"memory": "80MiB"}, isolation=isolation) as session:
        await session.commands.run("true")
        with pytest.raises(OSError, match="No space left"):
            await session.files._create("/tmp/full", bytes(80 << 20))  # `write` would undo it
        result = await session.commands.run("ls /tmp | cat; rm /tmp/full; ls /tmp")
        assert (result.stdout, result.stderr) == ("full\n", "")


@needs_shell
async def test_only_commands_list_mount_points(node, isolation, tmp_path):
    (tmp_path / "file").touch()
    dirs = [Dir(tmp_path, path) for path in ("/data", "/a/b", "/mnt/in")]
    async with node.interpreter(dirs=dirs, files={"own": ""}, isolation=isolation) as session:
        assert (await session.run("import os; os.listdir('/')")).value == ["own"]
        for command, expected in {
            "ls /": "a bin data dev mnt own tmp",
            "find / -name file | sort": "/a/b/file /data/file /mnt/in/file",
            "ls -l / | grep -o 'bin.*'": "bin -> usr/bin",
            "ls /bin /bin/ | grep -x sh; cd /bin; echo bas[h]": "sh sh bash",
            "mkdir bin; touch bin/x a/y; echo [ab]* a/* bin/*": "a bin a/b a/y bin/x",
        }.items():
            result = await session.commands.run(command)
            assert (result.stdout.split(), result.stderr) == (expected.split(), "")


@pytest.mark.nightly
@needs_shell
async def test_100_mb_pass_through_bash_tools_and_python(node, isolation):
    source = """
import zlib
copy = "import shutil, sys; shutil.copyfileobj(sys.stdin.buffer, sys.stdout.buffer)"
check = "import sys, zlib\\nc = 0\\nwhile b := sys.stdin.buffer.read(65536): c = zlib.crc32(b,c)\\nprint(c)"
line = 'cat | python -c "$1" | (tee /dev/null) | python -c "$2"'
shell = subprocess.Popen(["bash", "-c", line, "bash", copy, check], stdin=-1, stdout=-1)
sent = 0
for _ in range(100):
    shell.stdin.write(block := os.urandom(1_000_000))
    sent = zlib.crc32(block, sent)
int(shell.communicate()[0]) == sent
"""
    result = await node.run(PRELUDE + source, limits=Limits(deadline=300), isolation=isolation)
    assert result.value is True, result.stderr


@pytest.mark.guarantee("subprocesses")
async def test_child_has_the_network_of_its_parent_and_no_other_capability(node, isolation):
    def greet(_reader, writer):
        writer.write(b"x" * 5000)
        writer.close()

    child = """
import socket
print(len(socket.create_connection(("granted.test", 7)).makefile().read()), "secret" in globals())
try:
    socket.create_connection(("granted.test", 8))
except PermissionError:
    print("denied")
"""
    usage = Usage()
    async with await asyncio.start_server(greet, "127.0.0.1", 0) as server:
        grant = f"granted.test:7=127.0.0.1:{server.sockets[0].getsockname()[1]}"
        options = {"tcp": grant, "capabilities": {"secret": lambda: 1}, "usage": usage}
        async with node.interpreter(isolation=isolation, **options) as session:
            result = await session.run(f"{PRELUDE}start({child!r}).wait(); other = sleeper()")
            process = node.find(node.ps()[-1].pid)
            assert (process.channel, process.import_calls) == (None, None)
    assert result.stdout == "5000 False\ndenied\n", result.stderr
    assert usage.bytes >= 5000


async def test_child_shares_the_leash_on_the_network(node, isolation):
    connect = "import socket; socket.create_connection(('granted.test', 7)).close()"
    async with await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1", 0) as server:
        grant = Tcp(f"granted.test:7=127.0.0.1:{server.sockets[0].getsockname()[1]}")
        source = f"{PRELUDE}{connect}\n[start({connect!r}).wait() for _ in range(2)]"
        result = await node.run(source, tcp=leash(grant, max_calls={"connect": 2}), isolation=isolation)
    assert result.value == [0, 1], result.stderr


async def test_command_whose_output_is_unread_delays_no_other(node, isolation):
    copy = ["python", "-c", "import sys; sys.stdout.buffer.write(sys.stdin.buffer.read())"]
    content = bytes(range(256)) * 3000
    async with (
        node.interpreter(isolation=isolation) as session,
        await session.commands.start(["python", "-c", "while True: print('x' * 9999)"]),
    ):
        assert (await session.commands.run(copy, stdin=content)).stdout_bytes == content
        with pytest.raises(FileNotFoundError, match="no command 'wget'"):
            await session.commands.run(["wget"])
