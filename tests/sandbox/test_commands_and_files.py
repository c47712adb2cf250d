"""A session's commands and files, on local and remote nodes."""

import asyncio
import errno
import pickle
import random
import signal
import stat
import subprocess
import sys
import threading
import time

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS, NODES
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from memory_cluster import Cluster, until
from session_parts import steps_of
from tiny_wheels import make_wheel

from wetware import Node
from wetware.agents.async_session import AsyncSession
from wetware.capnp.rpc.vat import local
from wetware.errors import BrokenError, ClosedError, LimitError, LocalError, RemoteError, WetwareError
from wetware.process.reasons import Killed
from wetware.schema.sandbox_capnp import Sandbox
from wetware.wasm.isolation.sandbox_messages import ToWorker
from wetware.wasm.isolation.sandbox_server import SandboxServer
from wetware.wasm.posix.command_loader import CommandLoader
from wetware.wasm.posix.sandbox_access import CHUNK_BYTES, PAGE_ENTRIES, FileReply
from wetware.wasm.python.command_files import shell_commands
from wetware.wasm.python.wheels import read_wheel
from wetware.wasm.runtime.engine import parse_text_format
from wetware.wasm.runtime.wasi_setup import Directory

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]
needs_bash = pytest.mark.skipif(not shell_commands(), reason="needs `make.py data shell`")
LARGE = random.Random(1).randbytes(3 * CHUNK_BYTES + 1)
SPIN = b'(module (memory (export "memory") 1) (func (export "_start") (loop br 0)))'


@pytest.fixture(params=[*BOTH_WAYS, "remote"])
async def anywhere(request):
    if request.param == "remote":
        async with Cluster() as cluster:
            yield (await cluster.client()).node
    else:
        async with NODES[request.param]() as node:
            yield node


@pytest.fixture
async def session(anywhere):
    async with anywhere.interpreter(files={"given.txt": "given"}, env={"A": "a"}) as running:
        yield running


@pytest.mark.slow
async def test_files_are_shared_with_snippets_in_chunks(session):
    async def parts():
        yield b"x"
        yield LARGE

    files = session.files
    assert await files.read("given.txt") == b"given"
    await files.write("a/b/large", parts())
    assert await files.read("/a/b/large") == b"x" + LARGE
    assert [len(each) async for each in files.read_chunks("a/b/large", offset=2)] == [CHUNK_BYTES] * 3
    with pytest.raises(LimitError, match="more than 10 bytes"):
        await files.read("a/b/large", limit=10)
    await files.write("a/b/large", "short")
    await files.rename("a/b/large", "a/c")
    assert (await session.run("import os\nos.symlink('b', 'a/link')\nopen('a/c').read()")).value == "short"
    folder, file, link = await files.list("a")
    assert (folder.is_dir, file.name, file.size, stat.filemode(file.mode)) == (True, "c", 5, "-rw-r--r--")
    assert stat.S_ISLNK(link.mode)
    assert (await files.stat("a/link")).is_dir
    with pytest.raises(OSError, match="not empty"):
        await files.remove("a")
    await files.remove("a", recursive=True)
    with pytest.raises(FileNotFoundError, match="'a'") as caught:
        await files.stat("a")
    assert isinstance(pickle.loads(pickle.dumps(caught.value)), WetwareError)


@pytest.mark.guarantee("session-commands")
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_file_methods_have_only_the_rights_of_the_sandbox(node, tmp_path, isolation):
    (granted := tmp_path / "granted").mkdir()
    (tmp_path / "secret").write_text("secret")
    (granted / "link").symlink_to("../secret")
    (granted / "file").write_text("file")
    async with node.interpreter(dirs=[Directory(granted, "/data")], isolation=isolation) as session:
        files = session.files
        assert await files.read("/data/file") == b"file"
        for path in (
            "/data/link",
            "/data/../secret",
            tmp_path / "secret",
            "/dev/zero",
            "/data",
            "a\0",
            "a" * 5000,
            "/data/\udcff",
        ):
            with pytest.raises(OSError, match="Errno"):
                await files.read(path)
        for change in (files.write("/data/file", ""), files.remove("/data/file"), files.mkdir("/data/new")):
            with pytest.raises(OSError, match=r"not permitted|Read-only|denied"):
                await change
    assert (granted / "file").read_text() == "file"


async def test_listing_continues_over_several_pages(node, tmp_path):
    names = sorted(map(str, range(PAGE_ENTRIES + 5)))
    for name in names:
        (tmp_path / name).touch()
    given = {f"many/{name}": "" for name in names}
    async with node.interpreter(dirs=[Directory(tmp_path, "/data")], files=given) as session:
        for folder in ("many", "/data"):
            assert [each.name for each in await session.files.list(folder)] == names


@pytest.mark.slow
async def test_files_and_commands_do_not_wait_for_a_snippet(session):
    waits = "import os, time\nwhile not os.path.exists('done'): time.sleep(0.01)\n1"

    async def release():
        await session.files.write("make.py", "open('done', 'w')")
        return await session.commands.run(["python", "make.py"])

    snippet, command = await asyncio.gather(session.run(waits), release())
    assert (snippet.value, command.exit_code) == (1, 0)


@pytest.mark.slow
@needs_bash
async def test_command_gets_its_input_directory_and_environment(session, monkeypatch):
    monkeypatch.setattr("wetware.host.sandbox_capability.LATE_OUTPUT_SECONDS", 1000)  # none may wait for it
    run, seen = session.commands.run, []
    await session.files.mkdir("sub")
    result = await run(
        "echo $A $B $PWD $(cat); echo bad >&2; exit 3",
        stdin="in",
        cwd="sub",
        env={"B": "b=c"},
        on_output=seen.append,
    )
    assert (result.stdout, result.stderr, result.exit_code) == ("a b=c /sub in\n", "bad\n", 3)
    assert sorted(seen) == [result.stdout, result.stderr]
    assert (await run(["cat"], stdin=LARGE)).stdout_bytes == LARGE
    assert (
        await run("echo 1; echo 2 >&2; exec 2>&-; echo 3", stdin=LARGE, merge_stderr=True)
    ).stdout == "1\n2\n3\n"
    with pytest.raises(FileNotFoundError, match="perl"):
        await run(["perl"])
    with pytest.raises(FileNotFoundError, match="nowhere"):
        await run("true", cwd="nowhere")


@pytest.mark.slow
@needs_bash
async def test_background_command_streams_takes_signals_and_ends_with_the_session(session):
    command = await session.commands.start("read line; echo $line $$; read line")
    assert session.commands.running == [command]
    with pytest.raises(TimeoutError):  # a cancelled read loses nothing
        await asyncio.wait_for(anext(aiter(command)), 0.01)
    await command.write("pid\n")
    assert (await anext(aiter(command))).stdout == b"pid %d\n" % command.pid
    await command.signal(signal.SIGTERM)
    assert (await command.wait(), session.commands.running) == (143, [])
    with pytest.raises(BrokenError, match="has ended"):
        await command.write(LARGE)
    other, printed = await session.commands.start(["sleep", "1000"]), asyncio.Event()
    running = asyncio.create_task(
        session.commands.run("echo hi; sleep 1000", on_output=lambda _: printed.set())
    )
    await printed.wait()
    await session.close()
    assert isinstance((await running).reason, Killed)
    for call in (other.wait(), session.files.read("given.txt")):
        with pytest.raises(ClosedError, match="this interpreter has ended"):
            await call


@pytest.mark.slow
@needs_bash
async def test_limits_and_cancellation_kill_the_command_but_not_the_session(anywhere):
    async with anywhere.interpreter(step_limits={"output": 1000}) as session:
        run, pids = session.commands.run, asyncio.Queue()
        assert (await run("sleep 1000 | cat", timeout=0.05)).reason.which == "deadline"
        result = await run("yes")
        assert (result.reason.which, len(result.stdout)) == ("output", 1000)
        running = asyncio.create_task(run("sleep 1000 & echo $!; wait", on_output=pids.put_nowait))
        pid = int(await pids.get())
        running.cancel()
        await asyncio.wait([running])
        assert (await run(f"while kill -0 {pid}; do sleep 0.01; done")).ok
    async with anywhere.interpreter(step_limits={"cpu": 0.05}) as session:
        assert (await session.commands.run("while :; do :; done")).reason.which == "cpu"
        assert session.alive


@pytest.mark.slow
@needs_bash
async def test_command_reports_the_limit_that_ended_its_session(anywhere):
    async with anywhere.interpreter(limits={"cpu": 2}) as session:
        result = await session.commands.run("while :; do :; done")
        assert (result.reason.which, session.alive) == ("cpu", False)


@pytest.mark.slow
@needs_bash
async def test_job_outlives_its_command_and_is_not_blocked_by_its_output(session):
    assert (
        await session.commands.run("mkfifo go end; (read < go; head -c 600000 /dev/zero; echo $? > end) &")
    ).ok
    assert (await session.commands.run("echo > go; cat end")).stdout == "0\n"


async def test_session_is_not_idle_while_a_command_runs(node):
    async with node.interpreter(idle=1000) as session:
        command = await session.commands.start(["python", "-c", "input()"])
        session.life.set_idle(0)
        session._owner._on_timer()
        await command.write("\n")
        assert await command.wait() == 0
        assert (await steps_of(session).wait_for_exit()).which == "idle"


@pytest.mark.slow
async def test_named_session_keeps_a_file_that_is_written_while_it_is_suspended(tmp_path):
    async with Node(blob_dir=tmp_path) as node:
        async with node.interpreter(keep="a") as session:
            await session.files.write("early", "1")
            session.life.touch(-1e9)
            owner = session._owner
            await asyncio.gather(
                owner.place.run_round(owner.make_due_saves, owner.lock), session.files.write("late", "2")
            )
            await session.commands.start(["python", "-c", "input()"])  # it must not prevent saving
        async with node.interpreter(keep="a") as session:
            assert [await session.files.read(name) for name in ("early", "late")] == [b"1", b"2"]


async def test_node_checks_requests_to_replace_shorten_and_chmod(node, tmp_path):
    for name in "ro", "rw":
        (tmp_path / name).mkdir()
        (tmp_path / name / "f").write_bytes(b"old")
    kept, changed = tmp_path / "ro/f", tmp_path / "rw/f"
    mode = kept.stat().st_mode
    (tmp_path / "rw/link").symlink_to(kept)
    dirs = {"/ro": Directory(kept.parent), "/rw": Directory(changed.parent, writable=True)}
    async with node.interpreter(dirs=dirs) as session:
        call = session.files._call
        for operation in "replace", "shorten", "chmod":
            for path in "/ro/f", "/rw/link", "/rw/../ro/f", "/rw", "/dev/null", "absent":
                with pytest.raises(OSError, match=path):
                    await call(operation, path)
        with pytest.raises(OSError, match="Illegal seek"):
            await call("replace", "/rw/f", target="/dev/zero")
        await call("shorten", "/rw/f", 1 << 40)
        await session.files.write("f", "")
        for path in "/rw/f", "f":
            await call("chmod", path, 1 << 40 | 0o7700)
            assert (await session.files.stat(path)).mode == stat.S_IFREG | 0o700
    assert (kept.read_bytes(), kept.stat().st_mode) == (b"old", mode)
    assert (changed.read_bytes(), changed.stat().st_mode) == (b"old", stat.S_IFREG | 0o700)


async def test_node_bounds_requests_and_commands(node, monkeypatch):
    monkeypatch.setattr("wetware.host.sandbox_capability.MAX_COMMANDS", 2)
    async with node.interpreter() as session, session._connect() as connection:
        for bad in ({"operation": "unknown"}, {"content": LARGE}, {"offset": 1 << 63}):
            assert (
                await connection.sandbox.file(**{"operation": "create", "path": b"a", **bad})
            ).errno == errno.EINVAL
        assert (
            await connection.sandbox.file(operation="create", path=b"a", content=b"a", offset=1 << 62)
        ).errno
        for argv, problem in (
            (["a\0"], "NUL"),
            (["a" * (3 << 20)], "too long"),
            ([], "invalid command"),
            ([1], "text"),
        ):
            with pytest.raises(WetwareError, match=problem):
                await session.commands.start(argv)
        first, second = [await session.commands.start(["python", "-c", "input()"]) for _ in range(2)]
        assert steps_of(session).process.buffers.charged
        with pytest.raises(LimitError, match="2 commands"):
            await session.commands.start(["python"])
        async with first:
            pass
        assert (await session.commands.run(["python", "-c", "pass"])).ok
        await second.kill()


async def test_file_requests_leave_the_event_loop_and_count_as_cpu_time(node, monkeypatch):
    def perform(*_):
        spent[threading.get_ident()] = 1000 * 10**9
        return FileReply()

    spent, clock = {}, time.thread_time_ns
    monkeypatch.setattr("wetware.host.sandbox_access.perform", perform)
    monkeypatch.setattr(time, "thread_time_ns", lambda: clock() + spent.get(threading.get_ident(), 0))
    async with node.interpreter(limits={"cpu": 100}, isolation="shared") as session:
        with pytest.raises(ClosedError, match=r"(?i)cpu"):
            await session.files.list()
    assert threading.get_ident() not in spent


async def test_timeout_is_checked_and_includes_the_start(node, monkeypatch):
    monkeypatch.setattr(CommandLoader, "load", lambda *_: asyncio.Future())
    async with node.interpreter(isolation="shared") as session:
        for run in (session.run, session.commands.run):
            for timeout in (-1, float("nan"), []):
                with pytest.raises(LocalError, match="invalid timeout"):
                    await run("1", timeout=timeout)
        await session.run("import os; os.chmod('spin', 0o755)", files={"spin": parse_text_format(SPIN)})
        assert (await session.commands.run(["./spin"], timeout=0.02)).reason.which == "deadline"


@pytest.mark.slow
async def test_kill_that_ends_an_isolated_sandbox_is_reported(node, monkeypatch):
    def send_unless_stuck(server, kind, *rest, send=SandboxServer._send):
        # Whether a real call into native code can be preempted depends on what the cache holds.
        if kind not in (ToWorker.SIGNAL, ToWorker.CONFIRM, ToWorker.FILE):
            send(server, kind, *rest)

    monkeypatch.setattr(SandboxServer, "_send", send_unless_stuck)
    monkeypatch.setattr("wetware.wasm.isolation.sandbox_server.KILL_GRACE_SECONDS", 0.5)
    async with node.interpreter(isolation="process", step_limits={"cpu": 0.2, "deadline": 200}) as session:
        result = await session.commands.run(["python", "-c", "while True: pass"])
        assert "its sandbox has ended" in str(result.reason)
        assert not session.alive


@pytest.mark.guarantee("session-commands")
@ISOLATED_TOO
async def test_only_the_spawning_account_gets_a_sandbox():
    async with Cluster() as cluster:
        remote = (await cluster.client()).node
        async with await remote.spawn_sandbox(SPIN) as process:
            with pytest.raises(RemoteError, match="Python"):
                await process.sandbox()._as(Sandbox).file(operation="list", path=b"/")
            with pytest.raises(RemoteError, match="implement"):
                await process.capability._as(Sandbox).file(operation="list", path=b"/")
        own = type(remote)(cluster.members[0].session_for(cluster.members[0].me))
        local(own.executor).client_session.for_program = True
        async with own.interpreter() as session:
            with pytest.raises(LocalError, match="only a logged-in account"):
                await session.files.list()


@pytest.mark.slow
@needs_bash
async def test_single_run_executes_a_shell_command(anywhere):
    command = "cat - <(echo $A) in > out; shopt -qo posix || echo '{bash}'; yes | head -0; exit 3"
    result = await anywhere.run(command, shell=True, cwd="d", stdin=LARGE, env={"A": "a"}, files={"in": "b"})
    assert (result.stdout, result.stderr, result.exit_code) == ("{bash}\n", "", 3)
    assert result.files["d/out"] == LARGE + b"a\nb"
    killed = await anywhere.run('echo "$0:$#:$2"; kill $$', shell=True, args=["a", "b c"])
    assert (killed.stdout, killed.exit_code) == ("bash:2:b c\n", 143)
    assert (await anywhere.run("true", shell=True, cwd="nowhere")).exit_code == 126
    with pytest.raises(LocalError, match="needs `shell=True`"):
        await anywhere.run("1", cwd="d")


@needs_bash
@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
def test_ww_run_shell_passes_on_input_output_and_exit_code(tmp_path, isolation):
    words = [sys.executable, "-m", "wetware", "run", *["--isolated"] * (isolation == "process"), "--stdin"]
    words += [
        "--dir",
        f"{tmp_path}:/d:rw",
        "--shell",
        "tee /d/copy > /tmp/a; rev /tmp/a; echo /*; touch lost || exit 3",
    ]
    done = subprocess.run(words, input="abc\n", capture_output=True, text=True, check=False)
    assert (done.stdout, done.returncode, (tmp_path / "copy").read_text()) == (
        "cba\n/bin /d /dev /tmp\n",
        3,
        "abc\n",
    ), done.stderr


@pytest.mark.slow
@needs_bash
async def test_mcp_shell_tool_shares_its_files_with_the_python_tool(node):
    mcp = pytest.importorskip("mcp")
    from wetware.mcp.server import server

    async with mcp.Client(server(node, shell_tool=True)) as client:
        answer = await client.call_tool("run_shell", {"command": "tee a; exit 2", "stdin": "hi"})
        assert (answer.structured_content, answer.is_error) == (
            {"end": "exited with code 2", "stdout": "hi"},
            True,
        )
        answer = await client.call_tool("run_python", {"source": "open('a').read()", "session": "default"})
        assert answer.structured_content["value"] == "'hi'"
        assert (
            "nowhere"
            in (await client.call_tool("run_shell", {"command": "ls", "cwd": "nowhere"})).content[0].text
        )


@pytest.mark.slow
@needs_bash
async def test_command_that_is_cancelled_while_it_starts_is_killed(node):
    async with node.interpreter() as session:
        await session.commands.run(["sleep", "0"])
        tasks = []  # their tracebacks must not keep the commands' buffers
        for turns in range(1, 10):
            tasks.append(running := asyncio.create_task(session.commands.run(["sleep", "1000"])))
            for _ in range(turns):
                await asyncio.sleep(0)
            running.cancel()
            await asyncio.wait([running])
        started = asyncio.Event()
        for _ in range(15):  # some are left with unread output
            started.clear()
            late = session.commands.run(["yes"], on_output=lambda _: started.set())
            tasks.append(running := asyncio.create_task(late))
            await started.wait()
            running.cancel()
            await asyncio.wait([running])
        await session.commands.run(["sleep", "0"])
        await until(
            lambda: len(node.ps()) == 1 and not local(session._owner.running._connection.sandbox)._commands
        )
        assert not session.life.uses


@needs_bash
@pytest.mark.slow
async def test_agents_command_installs_only_a_listed_package(node, tmp_path, monkeypatch):
    wheel = make_wheel(tmp_path, "leaf", files={"leaf.py": "N = 41001"})
    monkeypatch.setattr("wetware.sandbox.installer.fetch_index_wheels", lambda *_, **__: [read_wheel(wheel)])
    async with AsyncSession(node, installable=["leaf"]) as session:
        assert "installable" in (await session.run_command("pip install other")).result.stderr
        step = await session.run_command("pip install leaf && python -c 'import leaf; print(leaf.N)'")
        assert "41001" in step.result.stdout, step.result.stderr
