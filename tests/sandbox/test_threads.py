"""Python threads in runs, sessions and isolated processes, and the limits that apply to them."""

import asyncio
import urllib.request

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from pausing import check_pause_and_resume
from threaded_programs import PRELUDE, PROGRAMS

from wetware import Limits, Node, Serve
from wetware.errors import LocalError
from wetware.process.reasons import Exited, Killed, Trapped
from wetware.wasm.runtime.threads import DEADLOCK_MESSAGE

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

ISOLATED = pytest.param({"isolation": "process"}, marks=pytest.mark.slow, id="process")
BOTH_WAYS = pytest.mark.parametrize("where", [pytest.param({}, id="shared"), ISOLATED])
SPIN = "def spin():\n    while True: pass\n"


@pytest.fixture
async def node(tmp_path):
    async with Node(blob_dir=tmp_path / "blobs") as running:
        yield running
        assert running.ps() == [], "something was left running"


@pytest.mark.slow
@BOTH_WAYS
async def test_threaded_programs_print_the_same_output_as_on_native_cpython(node, where):
    for name, (source, printed) in PROGRAMS.items():
        result = await node.run(f"{PRELUDE}{source}\nNone", limits=Limits(deadline=200), **where)
        assert (name, result.reason, result.stderr, result.stdout) == (name, Exited(0), "", f"{printed}\n")


@pytest.mark.slow
@BOTH_WAYS
async def test_timeout_of_to_thread_fires_and_its_idle_thread_prevents_no_fork(node, where):
    source = """
gate = threading.Event()
server = await asyncio.start_server(print, "127.0.0.1", 8000)
try:
    await asyncio.wait_for(asyncio.to_thread(gate.wait), 0.01)
except TimeoutError:
    server.close()
    gate.set()
    await asyncio.get_running_loop().run_in_executor(None, time.sleep, 0.01)
gate.is_set()"""
    in_thread = "await asyncio.to_thread(threading.get_ident) != threading.get_ident()"
    async with node.interpreter(**where) as python:
        assert (await python.run(PRELUDE + source)).value is True
        (fork,) = await python.fork()
        async with fork:
            for each in python, fork:
                assert ((await each.run(in_thread)).value, each.notice) == (True, "")


async def test_idle_thread_causes_no_note_about_servers_and_a_lookup_starts_none(node):
    source = """
server = await asyncio.start_server(print, "localhost", 8000)
count = threading.active_count()
await asyncio.to_thread(int)
count"""
    async with node.interpreter() as python:
        result = await python.run(PRELUDE + source)
    assert (result.value, result.stderr) == (1, "")


async def test_durable_function_calls_to_thread_inline(node):
    source = """
from wetware.guest.functions import begin, result
async def function():
    return await asyncio.to_thread(threading.get_ident) == threading.get_ident()
await begin("name", function, [], {}, 60)
result()"""
    async with node.interpreter() as python:
        assert (await python.run(PRELUDE + source)).value is True


@pytest.mark.slow
async def test_durable_function_with_an_idle_process_pool_is_suspended(node):
    source = """
from concurrent.futures import ProcessPoolExecutor
from wetware.guest.functions import ask, begin, go_on, result
async def function():
    with ProcessPoolExecutor(1) as pool:
        first = await asyncio.wrap_future(pool.submit(abs, -1))
        await ask("ada", "done?")
        return first + pool.submit(abs, -2).result()
report = await begin("name", function, [], {}, 0.02)
while not report["rests"]: report = await go_on({}, 0.02)"""
    async with node.interpreter() as python:
        assert (await python.run(PRELUDE + source)).ok
        saved = await python.save()
    async with node.interpreter(start=saved) as python:
        result = await python.run("await go_on({'1': 'yes'}, 60)\nresult()")
        assert result.value == 3, result.stderr


@pytest.mark.slow
@BOTH_WAYS
async def test_threads_wait_for_their_sockets_at_the_same_time(node, where):
    arrived = asyncio.Barrier(4)

    async def answer(reader, writer):
        line = await reader.readline()
        await arrived.wait()
        writer.write(line)
        writer.close()

    source = """
import socket
def blocking(line):
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(line); return connection.recv(9)
async def in_loop(line):
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(line); received = await reader.read(); writer.close(); return received
with ThreadPoolExecutor(4) as pool:
    calls = [pool.submit(blocking, b"%d\\n" % n) for n in (0, 1)]
    calls += [pool.submit(asyncio.run, in_loop(b"%d\\n" % n)) for n in (2, 3)]
b"".join(call.result() for call in calls)"""
    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        result = await node.run(PRELUDE + source, values={"port": port}, tcp=f"127.0.0.1:{port}", **where)
    assert (result.stderr, result.value) == ("", b"0\n1\n2\n3\n")


@pytest.mark.slow
async def test_closed_socket_stays_connected_until_a_thread_blocked_on_it_returns(node):
    closed, received = asyncio.Event(), asyncio.Queue()

    async def answer(reader, writer):
        await closed.wait()
        writer.write(b"late")
        received.put_nowait(await reader.read())
        writer.close()

    source = """
import select, socket
from wetware.guest import host
first, second = (socket.create_connection(("127.0.0.1", port)) for _ in range(2))
pool, descriptor = ThreadPoolExecutor(), second.fileno()
calls = [pool.submit(first.recv, 9), pool.submit(select.select, [descriptor], [], [])]
while not all(call.running() for call in calls): time.sleep(0.001)
for _ in range(100): host.yield_to_other_threads()  # until both are blocked
first.close(); second.close()
await done()
await asyncio.wait(map(asyncio.wrap_future, calls))
await both_ended()
[call.exception() for call in calls], calls[0].result()"""

    async def both_ended():
        assert [await received.get(), await received.get()] == [b"", b""]

    async def done():
        closed.set()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        grants = {"tcp": f"127.0.0.1:{port}", "capabilities": {"done": done, "both_ended": both_ended}}
        result = await node.run(PRELUDE + source, values={"port": port}, **grants)
    assert (result.stderr, result.value) == ("", ([None, None], b"late"))


@pytest.mark.slow
async def test_several_threads_in_a_snippet_can_call_a_granted_function_concurrently(node):
    arrived = asyncio.Barrier(3)

    async def double(number):
        await arrived.wait()
        return 2 * number

    source = """
call = lambda number: asyncio.run(double(number))
pool = ThreadPoolExecutor(3)
others = pool.map(call, [4, 5]) if all(pool.map(call, [1, 2, 3])) else ()
[call(6), *others]"""
    result = await node.run(PRELUDE + source, capabilities={"double": double})
    assert (result.stderr, result.value) == ("", [12, 8, 10])


@pytest.mark.slow
@BOTH_WAYS
@pytest.mark.parametrize("first", ["await asyncio.sleep(0)", "await echo('x' * 200_000)"])
async def test_threads_can_call_a_granted_function_while_a_task_blocks_the_event_loop(node, where, first):
    source = f"""
{first}
ran = []
asyncio.get_running_loop().call_soon(ran.append, "callback")
thread = threading.Thread(target=lambda: ran.append(asyncio.run(echo("thread"))))
thread.start()
thread.join()
with ThreadPoolExecutor(3) as pool:
    ran += pool.map(lambda number: asyncio.run(echo(number)), range(4))
await asyncio.sleep(0)
[*ran, await echo("task")]"""
    expected = ("", ["thread", 0, 1, 2, 3, "callback", "task"])
    grants = {"capabilities": {"echo": lambda value: value}, **where}
    result = await node.run(PRELUDE + source, **grants)
    assert (result.stderr, result.value) == expected
    async with node.interpreter(**grants) as python:
        result = await python.run(PRELUDE + source)
    assert (result.stderr, result.value) == expected


@pytest.mark.slow
@BOTH_WAYS
async def test_web_application_answers_while_another_request_blocks_in_a_thread(node, tmp_path, where):
    source = """
pool, arrived = ThreadPoolExecutor(), threading.Barrier(2)
async def app(scope, receive, send):
    if scope["type"] == "http":
        index = await asyncio.get_running_loop().run_in_executor(pool, arrived.wait)
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b"%d" % index})"""
    (tmp_path / "app.py").write_text(PRELUDE + source)
    process = await node.spawn(tmp_path / "app.py", serve=Serve("127.0.0.1:0", answer="200s"), **where)
    assert await process.site.ready()

    def get():
        with urllib.request.urlopen(process.site.address) as response:
            return response.read()

    assert sorted(await asyncio.gather(asyncio.to_thread(get), asyncio.to_thread(get))) == [b"0", b"1"]
    await process.site.drain()
    assert await process.monitor() == Exited(0)


# --- limits ---
@pytest.mark.slow
async def test_threads_count_against_the_memory_limit(node):
    source = "never = threading.Event()\nwhile True: start(never.wait, daemon=True); print(end='.')"
    result = await node.run(PRELUDE + source, limits=Limits(memory="64MiB"))
    assert 3 < len(result.stdout) < 25
    assert "RuntimeError: can't start new thread\nhint: each thread needs about 1 MiB" in result.stderr


@pytest.mark.slow
async def test_native_stacks_of_threads_count_against_the_memory_limit(node):
    source = """
import json
def recurse():
    try: json.loads("[" * depth)
    except (RecursionError, ValueError): deep.release(); threading.Event().wait()
deep = threading.Semaphore(0)
for _ in range(10): start(recurse, daemon=True); deep.acquire()"""
    limits = Limits(memory="80MiB")
    assert (await node.run(PRELUDE + source, values={"depth": 10}, limits=limits)).ok
    result = await node.run(PRELUDE + source, values={"depth": 100_000}, limits=limits)
    # Whether a stack or the next thread reaches the limit depends on the interpreter's size.
    assert getattr(result.reason, "which", "") == "memory" or "can't start new thread" in result.stderr


@pytest.mark.guarantee("threads")
@ISOLATED_TOO
@BOTH_WAYS
async def test_cpu_limit_counts_all_threads(node, where):
    source = f"{SPIN}start(spin); start(spin).join()"
    result = await node.run(PRELUDE + source, limits=Limits(cpu=0.1, deadline=200), **where)
    assert result.reason.which == "cpu"


@pytest.mark.guarantee("threads")
@ISOLATED_TOO
@BOTH_WAYS
async def test_pause_and_kill_act_on_all_threads(node, tmp_path, where):
    path = tmp_path / "program.py"
    path.write_text(f"{PRELUDE}{SPIN}start(spin); start(time.sleep, 1e6); start(lambda: (print(1), spin()))")
    process = await node.spawn(path, stdout="capture", **where)
    assert await process.stdout.read(1) == b"1"
    await check_pause_and_resume(process)
    process.kill()
    assert await process.monitor() == Killed()


@pytest.mark.slow
async def test_process_ends_if_its_threads_deadlock_or_one_of_them_calls_os_exit(node):
    result = await node.run(f"{PRELUDE}start(queue.Queue().get).join()")
    assert result.reason == Trapped(DEADLOCK_MESSAGE)
    assert (await node.run(f"{PRELUDE}start(os._exit, 7).join()")).reason == Exited(7)


# --- sessions ---
@pytest.mark.slow
@BOTH_WAYS
async def test_threads_keep_running_between_snippets(node, where):
    source = """
stop = False
def chatter():
    while not stop: print("x" * 50); time.sleep(0)
async def waiting(): await asyncio.sleep(1e6)
chatty, looping = start(chatter), start(asyncio.run, waiting(), daemon=True)"""
    async with node.interpreter(limits=Limits(output="1GiB"), **where) as python:
        assert (await python.run(PRELUDE + source)).ok
        assert (await python.run("'y' * 200_000")).value == "y" * 200_000  # no output lands inside the reply
        assert (await python.run("stop = True; chatty.join(); looping.is_alive()")).value is True
        result = await python.run("looping.join()", timeout=0.05)
        assert (result.reason.which, python.alive) == ("deadline", True)


@BOTH_WAYS
async def test_session_continues_after_a_snippet_during_whose_end_a_thread_ends(node, where):
    source = """
class Held:
    def __del__(self): ending.set(); gate.wait()  # CPython no longer counts its thread
local, ending, gate = threading.local(), threading.Event(), threading.Event()
start(lambda: setattr(local, "held", Held())); ending.wait(); gate.set()"""
    async with node.interpreter(**where) as python:
        assert (await python.run(PRELUDE + source)).ok
        assert (await python.run("1 + 1")).value == 2


@pytest.mark.slow
@BOTH_WAYS
async def test_timeout_interrupts_blocking_calls_and_keeps_the_interpreter(node, where):
    source = """
import fcntl, multiprocessing, sqlite3
held = open("lock", "w"); fcntl.flock(held, fcntl.LOCK_EX)
empty, full = os.pipe(), os.pipe()
first, second = (sqlite3.connect("a.db", timeout=60) for _ in range(2)); first.execute("begin exclusive")"""
    waits = [
        "fcntl.flock(open('lock'), fcntl.LOCK_EX)",
        "os.read(empty[0], 1)",
        "while True: os.write(full[1], bytes(100_000))",
        "second.execute('begin exclusive')",
        "time.sleep(600)",
    ]
    joins = ["spinner.join()", "pool.join()"]
    spin = f"{SPIN}spinner = start(spin, daemon=True)\n"
    spin += "pool = multiprocessing.Pool(1); pool.apply_async(time.sleep, [600]); pool.close()"
    async with node.interpreter(**where) as python:
        for setup, calls in ((PRELUDE + source, waits), (spin, waits + joins)):
            assert (await python.run(setup)).ok
            for call in calls:
                result = await python.run(call, timeout=0.05)
                # SQLite cannot be interrupted, but skips the rest of its wait.
                stopped = "KeyboardInterrupt" in result.stderr or "database is locked" in result.stderr
                assert (call, python.alive, stopped) == (call, True, True)


@pytest.mark.slow
@BOTH_WAYS
async def test_session_can_be_saved_with_idle_thread_pools_but_not_with_running_threads(node, where):
    source = """
from multiprocessing.pool import ThreadPool
executor, pool, stop = ThreadPoolExecutor(2), ThreadPool(2), threading.Event()
use = lambda: [*executor.map(abs, [-1, -2]), *pool.map(abs, [-3])]
use(); start(stop.wait, name="watcher")"""
    async with node.interpreter(**where) as python:
        assert (await python.run(PRELUDE + source)).ok
        with pytest.raises(LocalError, match=r"cannot be saved: threads are still running \(watcher\)"):
            await python.save()
        for _ in range(5):  # the thread gets a turn after each snippet, which preemption can cut short
            await python.run("stop.set()")
        saved = await python.save()
        assert (await python.run("use()")).value == [1, 2, 3]
    async with node.interpreter(start=saved, **where) as python:
        assert (await python.run("use()")).value == [1, 2, 3]


@pytest.mark.slow
async def test_durable_function_is_not_suspended_until_its_threads_are_idle(node):
    source = """
from wetware.guest.functions import ask, begin, go_on
stop, pool = threading.Event(), ThreadPoolExecutor()
async def function():
    await asyncio.get_running_loop().run_in_executor(pool, stop.wait)
    await ask("ada", "done?")
await begin("name", function, [], {}, 0.02)"""
    async with node.interpreter() as python:
        report = (await python.run(PRELUDE + source)).value
        assert (report["rests"], report["stays"]) == (False, ["the thread ThreadPoolExecutor-0_0"])
        # Poll, as a node does: the worker may become idle only after the event loop has blocked.
        resume = "stop.set()\nwhile not (report := await go_on({}, 0.02))['rests']: pass\nreport"
        report = (await python.run(resume)).value
        assert (report["rests"], report["stays"], list(report["asks"])) == (True, [], ["1"])
        await python.save()


# --- pools of processes ---
@pytest.mark.slow
async def test_process_pool_works_on_copies_of_its_arguments(node):
    source = """
import itertools, multiprocessing
from concurrent.futures import ProcessPoolExecutor
def append(items): items.append(1); return items
def failure(call):
    try: call()
    except Exception as error: return type(error).__name__
mine, started = [], []
with multiprocessing.Pool(2, started.append, [0]) as pool:
    print(pool.map(append, [mine]), pool.starmap(pow, [(2, 3)]), sorted(pool.imap_unordered(abs, [-2, -1])))
    print(failure(lambda: pool.apply(int, ["x"])), failure(lambda: pool.map(lambda n: n, [1])))
    print(next(pool.imap(abs, itertools.count(-5))))
pool = multiprocessing.Pool(1)
pool.map_async(abs, [-1], callback=print); pool.close(); pool.join()
with ProcessPoolExecutor() as executor:
    print(list(executor.map(append, [mine])), failure(executor.submit(lambda: 1).result))
print(mine, started)"""
    result = await node.run(source)
    assert result.stdout.splitlines() == [
        "[[1]] [8] [1, 2]",
        "ValueError PicklingError",
        "5",
        "[1]",
        "[[1]] PicklingError",
        "[] []",
    ]
    assert result.stderr == ""


@pytest.mark.slow
async def test_process_pool_initializers_run_as_on_linux(node):
    source = """
import multiprocessing, signal
from concurrent.futures import ProcessPoolExecutor
def set_up(items, lock):
    with lock: signal.signal(signal.SIGINT, signal.SIG_IGN)
    items.append(1)
mine, shared, handler = [], multiprocessing.Lock(), signal.getsignal(signal.SIGINT)
for kind in (multiprocessing.Pool, lambda size, *more: ProcessPoolExecutor(size, None, *more)):
    for initializer in ((set_up, (mine, shared)), (signal.signal, (signal.SIGINT, signal.SIG_IGN))):
        with kind(1, *initializer) as pool: assert list(pool.map(signal.getsignal, [2])) == [signal.SIG_IGN]
print(mine, signal.getsignal(signal.SIGINT) is handler)
with ProcessPoolExecutor(1, initializer=int, initargs=["x"]) as pool:
    print(type(pool.submit(abs, 1).exception()).__name__)
with ThreadPoolExecutor() as pool:
    print(type(pool.submit(signal.signal, signal.SIGINT, signal.SIG_IGN).exception()).__name__)
    print(pool.submit(threading.get_native_id).result() != threading.current_thread().native_id)"""
    result = await node.run(PRELUDE + source)
    expected = ["[] True", "BrokenProcessPool", "ValueError", "True"]
    assert result.stdout.splitlines() == expected, result.stderr
