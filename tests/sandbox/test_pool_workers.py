"""The workers of a process pool are subprocesses, and the pool outlives snippets, saves and forks."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware import Limits
from wetware.errors import LocalError

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY, pytest.mark.slow]

COMMON = """
import gc, multiprocessing, os, random, time
from concurrent.futures import ProcessPoolExecutor
base = calls = 0
def set_up(value):
    global base
    base = value
def count():
    global calls
    calls += 1
    return base + calls
"""
POOL = f"""{COMMON}
new_pool = lambda size=1: multiprocessing.Pool(size, set_up, [100])
begin = lambda function, *given: pool.apply_async(function, given).get
finish = lambda: (pool.close(), pool.join())
"""
EXECUTOR = f"""{COMMON}
new_pool = lambda size=1: ProcessPoolExecutor(size, None, set_up, [100])
begin = lambda function, *given: pool.submit(function, *given).result
finish = lambda: pool.shutdown()
"""
KINDS = pytest.mark.parametrize("prelude", [POOL, EXECUTOR], ids=["Pool", "ProcessPoolExecutor"])
START = "pool = new_pool()\nbegin(count)()"


async def value_of(python, source):
    result = await python.run(source)
    assert (result.ok, result.stderr) == (True, "")
    return result.value


@KINDS
async def test_workers_have_their_own_globals_directory_and_random_numbers(node, prelude):
    source = f"""{prelude}
turn = multiprocessing.Barrier(2)
def work(number):
    global current
    current = number
    random.seed(number), os.mkdir(place := f"/tmp/{{number}}"), os.chdir(place)
    turn.wait()
    print("tea")
    return current, os.getcwd(), random.random() == random.Random(number).random()
with new_pool(2) as pool:
    found = [get() for get in [begin(work, 1), begin(work, 2)]]
found, os.getcwd(), "current" in globals(), base"""
    result = await node.run(source)
    assert result.value == ([(1, "/tmp/1", True), (2, "/tmp/2", True)], "/", False, 0), result.stderr
    assert (result.stdout, result.stderr) == ("tea\ntea\n", "")


@KINDS
async def test_workers_get_later_definitions_and_keep_their_own_variables(node, prelude):
    first = f"""{prelude}
class Point: pass
i = 2
def scale(number): return i * number
{START}
i = 3
def late(): return scale(5)
begin(late)()"""
    async with node.interpreter() as python:
        assert await value_of(python, first) == 10  # as after `fork`
        assert await value_of(python, "[begin(scale, 5)() for i in [4]]") == [15]
        assert await value_of(python, "def scale(number): return -number\nbegin(late)()") == -5
        source = "origin = Point()\ndef get(): return origin\ntype(begin(get)()) is Point"
        assert await value_of(python, source) is True
        assert await value_of(python, "base = calls = 7\nbegin(count)()") == 102


@ISOLATED_TOO
@KINDS
async def test_save_keeps_the_workers_of_an_idle_pool_and_a_fork_starts_its_own(node, prelude):
    async with node.interpreter() as python:
        assert await value_of(python, prelude + START) == 101
        for expected in 102, 103:
            await python.save()
            await python.save()
            assert await value_of(python, "begin(count)()") == expected
        (fork,) = await python.fork()
        assert await value_of(python, "finish(); multiprocessing.active_children()") == []
    async with fork:
        saved = await fork.save()
        assert (await value_of(fork, "begin(count)()"), fork.notice) == (101, "")
        await fork.save()
        assert await value_of(fork, "begin(count)()") == 102
    async with node.interpreter(start=saved) as resumed:
        assert await value_of(resumed, "finish(); multiprocessing.active_children()") == []


@KINDS
@pytest.mark.parametrize("end", ["pool.__exit__(None, None, None)", "del pool; gc.collect()", "exit(7)"])
async def test_workers_end_with_their_pool_after_a_save(node, prelude, end):
    async with node.interpreter() as python:
        await value_of(python, prelude + START)
        await python.save()
        result = await python.run(f"{end}\nmultiprocessing.active_children()")
        assert (result.value == [] or result.reason.code == 7, result.stderr) == (True, "")


@pytest.mark.parametrize(
    "source",
    [
        f"{POOL}{START}; pool.close()",
        f"{POOL}pool = multiprocessing.Pool(2, maxtasksperchild=1); pool.map(abs, range(3), 1)",
        f"{EXECUTOR}{START}; pool.shutdown(wait=False)",
        f"{EXECUTOR}{START}; del pool",
    ],
    ids=["closed", "replacing workers", "shut down", "dropped"],
)
async def test_pool_whose_workers_are_ending_prevents_no_save(node, source):
    async with node.interpreter() as python:
        await value_of(python, source)
        await python.save()


@ISOLATED_TOO
@KINDS
async def test_busy_pool_is_saved_only_by_force_and_then_starts_new_workers(node, prelude):
    async with node.interpreter() as python:
        await value_of(python, prelude + START)
        await python.save()
        await value_of(python, "get = begin(time.sleep, 900)")
        with pytest.raises(LocalError, match="still running"):
            await python.save()
        saved = await python.save(force=True)
        assert (await python.run("begin(count)()")).value == 101
    async with node.interpreter(start=saved) as resumed:
        assert (await resumed.run("begin(count)()")).value == 101


@KINDS
async def test_forced_save_for_another_reason_leaves_an_idle_pool_usable(node, prelude):
    source = "import subprocess; child = subprocess.Popen(['python', '-c', 'import time; time.sleep(900)'])"
    async with node.interpreter() as python:
        await value_of(python, f"{prelude}{START}\n{source}")
        await python.save(force=True)
        assert (await python.run("begin(count)()")).value == 101


@KINDS
async def test_timeout_ends_the_snippets_calls_and_leaves_the_pool_usable(node, prelude):
    async with node.interpreter() as python:
        await value_of(python, prelude + START)
        assert not (await python.run("time.sleep(900)", timeout=0.2)).ok
        assert await value_of(python, "begin(count)()") == 102
        await python.run("get = begin(time.sleep, 900)\nwhile True: get()", timeout=1)
        assert await value_of(python, "begin(count)()") == 101
        await python.run("begin(time.sleep, 900)\nfinish()", timeout=1)
        assert await value_of(python, "base") == 0


@KINDS
@pytest.mark.parametrize("call", ["begin(work)()", "begin(search, 'tea')()"])
async def test_worker_that_calls_a_host_function_is_referred_to_threads(node, prelude, call):
    source = (
        f"import asyncio{prelude}def work(): return asyncio.run(search('tea'))\npool = new_pool()\n{call}"
    )
    result = await node.run(source, capabilities={"search": lambda text: text})
    assert "ThreadPoolExecutor" in result.error.message


async def test_task_that_a_worker_cannot_unpickle_raises_in_its_caller(node):
    source = f"""{POOL}
class Odd:
    def __reduce__(self): return int, ("odd",)
with new_pool() as pool:
    begin(id, Odd())()"""
    assert (await node.run(source)).error.name == "ValueError"


@KINDS
async def test_pool_without_subprocesses_names_the_limit(node, prelude):
    result = await node.run(prelude + START, limits=Limits(subprocesses=0))
    assert "subprocesses are turned off" in result.stderr
    assert "ThreadPoolExecutor" in result.stderr
    assert "wetware/" not in result.stderr


@KINDS
@pytest.mark.parametrize("guard", ["if __name__ == '__main__':", "if True:"])
async def test_program_uses_a_pool_with_or_without_a_guard(node, tmp_path, prelude, guard):
    (program := tmp_path / "program.py").write_text(f"""{prelude}
import asyncio
from wetware.guest import granted
def work():
    return asyncio.run(granted("search")("tea"))
{guard}
    with new_pool() as pool:
        print(begin(count)(), flush=True)
        begin(work)()
""")
    result = await node.run(program, capabilities={"search": lambda text: text})
    assert (result.stdout, "use a ThreadPoolExecutor" in result.stderr) == ("101\n", True), result.stderr


class Squarer:
    def squares(self, numbers):
        from concurrent.futures import ProcessPoolExecutor

        with ProcessPoolExecutor(1) as pool:
            return list(pool.map(Squarer.square, numbers))

    @staticmethod
    def square(number):
        return number * number


async def test_actor_uses_a_pool(node):
    async with await node.actor(Squarer) as actor:
        assert await actor.squares([2, 3]) == [4, 9]


async def test_worker_is_set_up_again_after_its_maximum_of_tasks(node):
    source = f"""{COMMON}
def draw(_):
    return count()
with multiprocessing.Pool(1, set_up, [100], maxtasksperchild=2) as pool:
    found = pool.map(draw, range(5), 1)
found"""
    assert await value_of(node, source) == [101, 102, 101, 102, 101]
