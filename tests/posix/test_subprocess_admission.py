"""Which subprocesses the node admits, and what it accepts from a worker about them."""

import asyncio
import socket
import subprocess
import sys
from types import SimpleNamespace

import pytest

from wetware import Limits, Node
from wetware.cluster.core.policy import AccountLimits
from wetware.errors import ClosedError, LimitError
from wetware.host.spawn_limits import limits_for_spawn
from wetware.process.owner import Owner
from wetware.wasm.isolation import sandbox_server
from wetware.wasm.isolation.messages import U32, U64, encode_message
from wetware.wasm.isolation.sandbox_messages import WINDOW_BYTES, ToNode, ToWorker, encode_file_reply
from wetware.wasm.isolation.sandbox_server import SandboxServer
from wetware.wasm.posix.command_loader import CommandLoader
from wetware.wasm.posix.sandbox_access import CommandRequest, FileInfo, FileReply, FileRequest
from wetware.wasm.runtime.engine import parse_text_format
from wetware.wasm.streams.inputs import CLOSED_INPUT
from wetware.wasm.streams.outputs import NULL_OUTPUT

SPIN = '(module (memory (export "memory") 1) (func (export "_start") (loop (br 0))))'


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as node:
        yield node


@pytest.mark.guarantee("subprocesses")
@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_subprocess_counts_for_the_account_and_ends_with_its_sandbox(node, isolation):
    async with node.interpreter(isolation=isolation) as session:
        await session.run(
            "import os; os.chmod('spin', 0o755)", files={"spin": parse_text_format(SPIN.encode())}
        )
        root = node.find(node.ps()[0].pid).entry
        root.owner = Owner("ada", max_processes=2)
        root.owner.entries[root] = None
        await session.commands.start(["./spin"])
        with pytest.raises(LimitError, match="2 of 2 for the account ada"):
            await session.commands.start(["./spin"])
        child = node.find(node.ps()[1].pid)
        assert (child.name, child.channel, child.import_calls) == ("spin", None, None)
        await node.find(root.pid).kill()
        assert (await child.monitor()).kind == "killed"


@pytest.mark.slow
async def test_program_with_a_data_segment_runs_in_a_worker(node):
    program = b"""(module (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
        (memory (export "memory") 1) (data (i32.const 1024) "*")
        (func (export "_start") (call $exit (i32.load8_u (i32.const 1024)))))"""
    source = "import os, subprocess; os.chmod('tool', 0o755); subprocess.call('./tool')"
    result = await node.run(source, files={"tool": parse_text_format(program)}, isolation="process")
    assert result.value == ord("*"), result.stderr


@pytest.mark.slow
async def test_program_is_charged_while_it_loads_and_runs(node, monkeypatch):
    async def load_slowly(self, source, load=CommandLoader.load):
        is_loading.set()
        await may_finish.wait()
        program = await load(self, source)
        program.module.native_bytes = 8 * size
        return program

    is_loading, may_finish, size = asyncio.Event(), asyncio.Event(), 1 << 20
    monkeypatch.setattr(CommandLoader, "load", load_slowly)
    padded = parse_text_format(f'{SPIN[:-1]} (@custom "x" "{"x" * size}"))'.encode())
    async with node.interpreter(isolation="shared") as session:
        await session.run("import os; os.chmod('spin', 0o755)", files={"spin": padded})
        abandoned = asyncio.ensure_future(session.commands.start(["./spin"]))
        await is_loading.wait()
        sandbox = node.find(node.ps()[0].pid).fiber.posix.sandbox
        free = sandbox.usage.free_bytes
        sandbox.signal_job(max(sandbox.tree.members), 9)
        assert await (await abandoned).wait() == 137
        assert sandbox.usage.free_bytes - free < size
        may_finish.set()
        command = await session.commands.start(["./spin"])
        assert free - sandbox.usage.free_bytes > 6 * size
        await command.kill()
        await command.wait()
        assert sandbox.usage.free_bytes - free > size


@pytest.mark.parametrize("confirms", [False, True])
async def test_worker_that_computes_instead_of_killing_a_subprocess_is_ended(confirms, monkeypatch):
    monkeypatch.setattr(sandbox_server, "KILL_GRACE_SECONDS", 0.01)
    reasons = []
    root = SimpleNamespace(end=reasons.append, cpu_ns=0)
    own, worker = socket.socketpair()
    with worker:
        server = SandboxServer(root, own, SimpleNamespace(close=list))
        server._subprocesses[43] = None
        server._control(ToWorker.KILL, 43, None)
        await asyncio.sleep(0.02)
        assert not reasons  # it may be paused
        if confirms:
            server._handle(ToNode.CONFIRMED, 0, b"")
        root.cpu_ns = 10**9
        await asyncio.sleep(0.02)
        server.close()
    assert ["could not be killed" in str(each) for each in reasons] == ([] if confirms else [True])


@pytest.mark.slow
def test_subprocesses_add_no_native_library_to_the_fork_server():
    source = """
import sys
from wetware.wasm.isolation import recipes, worker
engines = recipes.Engines(interpreted=False)
engines.component_engine_and_linkage()
before = set(sys.modules)
engines.commands()
print(*{"hashlib", "zipfile", "shutil"} & (set(sys.modules) - before))
"""
    assert subprocess.check_output([sys.executable, "-c", source]).split() == []


@pytest.mark.guarantee("subprocesses")
def test_policy_turns_subprocesses_off():
    off = Limits.of(AccountLimits(subprocesses=0).per_process)
    assert limits_for_spawn({}, off).subprocesses == 0
    with pytest.raises(LimitError, match="at most 0, not 1"):
        limits_for_spawn({"subprocesses": 1}, off)
    for count in (None, 0, 3):
        assert limits_for_spawn({"subprocesses": count}, Limits()).subprocesses == count


@pytest.mark.guarantee("compiling")
@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_module_size_refuses_own_modules_but_not_python(node, isolation):
    tool = parse_text_format(SPIN.replace("(loop (br 0))", "").encode())
    source = (
        "import os, subprocess; os.chmod('tool', 0o755)\n"
        "subprocess.call(['python', '-c', 'print(42)']); subprocess.call('./tool')"
    )
    for allowed in (0, len(tool) - 1, len(tool)):
        result = await node.run(
            source, files={"tool": tool}, isolation=isolation, limits={"module_size": allowed}
        )
        assert (result.stdout, result.ok) == ("42\n", allowed == len(tool))
        assert result.ok or f"`module_size` allows {allowed}:" in result.stderr


def listing(name, modified=0.0):
    return encode_file_reply(FileReply(entries=(FileInfo(name, 0, 0, modified),)))


LISTING, COMMAND = 4, 8
INVALID = {
    "module beyond the limit": (ToNode.PROGRAM_PART, 0, b"\0asm"),
    "unknown kind": (200, 0, b""),
    "number as a word": (ToNode.ADMIT, 43, b"[1]"),
    "terminal escape": (ToNode.ADMIT, 43, b'["\\u001b"]'),
    "deep nesting": (ToNode.ADMIT, 43, b"[" * 9000),
    "unknown process": (ToNode.ENDED, 43, b"{}"),
    "unrequested confirmation": (ToNode.CONFIRMED, 0, b""),
    "unknown stream": (ToNode.WRITE, 99, b"x"),
    "write to stdin": (ToNode.WRITE, COMMAND, b"x"),
    "write beyond the window": (ToNode.WRITE, COMMAND + 1, bytes(WINDOW_BYTES + 1)),
    "exit before the start": (ToNode.EXITED, COMMAND, b"\0"),
    "huge errno": (ToNode.REFUSED, COMMAND, U32.pack(1 << 31)),
    "reply of another kind": (ToNode.STARTED, LISTING, U32.pack(43)),
    "short reply": (ToNode.FILE_REPLY, LISTING, listing("a")[:-1]),
    "path as a name": (ToNode.FILE_REPLY, LISTING, listing("../a")),
    "NaN as a time": (ToNode.FILE_REPLY, LISTING, listing("a", float("nan"))),
    "endless listing": (ToNode.FILE_REPLY, LISTING, encode_file_reply(FileReply(content=bytes(8)))),
}


@pytest.mark.guarantee("subprocesses", "compiling")
@pytest.mark.parametrize("case", INVALID)
async def test_invalid_message_about_a_sandbox_ends_its_worker(case):
    def end(reason):
        root.ending = reason
        server.close()

    kind, number, content = INVALID[case]
    root = SimpleNamespace(limits=Limits(module_size=0), end=end, ending=None)
    own, worker = socket.socketpair()
    with worker:
        worker.setblocking(False)
        server = SandboxServer(root, own, SimpleNamespace(close=list))
        requests = asyncio.gather(
            server.file(FileRequest("list", "/")),
            server.start(CommandRequest(("sh",), {}, ""), CLOSED_INPUT, NULL_OUTPUT, NULL_OUTPUT),
            return_exceptions=True,
        )
        await asyncio.sleep(0)
        await asyncio.get_running_loop().sock_sendall(
            worker, encode_message(kind, U64.pack(number) + content)
        )
        assert [type(each) for each in await requests] == [ClosedError, ClosedError]
    assert "violated the protocol" in str(root.ending)
