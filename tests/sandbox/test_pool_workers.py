"""The workers of a process pool are subprocesses, and the pool outlives snippets, saves and forks."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware import Limits
from wetware.errors import LocalError
from wetware.wasm.python import data_package

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY, pytest.mark.slow]

COMMON = """
import gc, multiprocessing, os, random, time
from concurrent.futures import ProcessPoolExecutor
base = calls = 0
def set_up(value):
    global base
    base = value
def is_open(number):
    try: return bool(os.fstat(number))
    except OSError: return False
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


@ISOLATED_TOO
@KINDS
async def test_kept_pool_restarts_only_if_its_copy_of_the_main_module_is_outdated(node, prelude):
    first = f"""{prelude}
i, table = 2, {{"add": 0}}
def scale(number): return i * number + table["add"]
from random import choice
def later(): return math.floor(choice([absent]))
{START}"""
    steps = {
        "other = 1\ndef unused(): pass\nbegin(count)()": 102,
        "i = 3\nbegin(scale, 5)(), begin(count)()": (15, 101),
        "table['add'] = 1\nbegin(scale, 5)()": 16,
        "import math\nabsent = 1.5\nbegin(later)()": 1,
        "begin(count)()\ndef scale(number): return -number * i\nbegin(scale, 5)()": -15,
        "class Point: pass\ndef new(): return Point()\ntype(begin(new)()) is Point": True,
        "class Line: pass\nbegin(isinstance, Line(), Line)()": True,
        "begin(count)()": 101,
        "choice([1, 2])\nbegin(count)()": 102,
    }
    async with node.interpreter() as python:
        await value_of(python, first)
        assert {source: await value_of(python, source) for source in steps} == steps
        result = await python.run("i = (each for each in [])\nbegin(scale, 5)()")
        assert result.error.name == "NameError"


@KINDS
async def test_busy_pool_refuses_a_call_instead_of_running_an_old_definition(node, prelude):
    async with node.interpreter() as python:
        await value_of(python, f"{prelude}pool = new_pool(2)\nget = begin(time.sleep, 900)")
        assert await value_of(python, "begin(count)()") == 101
        result = await python.run("def count(): return 0\nbegin(count)()")
        assert "'count' has changed since this pool's workers started" in result.error.message


@ISOLATED_TOO
@pytest.mark.parametrize(
    "pool",
    [
        "multiprocessing.Pool(2, maxtasksperchild=2)",
        "ProcessPoolExecutor(3)",
        "ProcessPoolExecutor(1, **two)",
    ],
)
async def test_workers_that_start_later_get_the_same_variables(node, pool):
    source = f"""{COMMON}
k, seen, two = 1, [], {{"max_tasks_per_child": 2}}
shared = multiprocessing.Value("i")
def get(_):
    with shared: shared.value += 1
    return k, len(seen)
seen.append(0)
with {pool} as pool:
    found = list(pool.map(get, [0]))
    k = 2
    seen.append(0)
    found += pool.map(get, range(6), chunksize=1)
found, shared.value"""
    assert await value_of(node, source) == ([(1, 1)] * 7, 7)


@ISOLATED_TOO
@KINDS
async def test_save_stops_the_workers_of_an_idle_pool_and_they_restart_on_demand(node, prelude):
    log = "def log(): global file; (file := open('/tmp/log', 'w')).write('tea')\nbegin(log)()"
    async with node.interpreter() as python:
        await value_of(python, f"{prelude}{START}\n{log}")
        await python.save()
        assert await value_of(python, "multiprocessing.active_children()") == []
        assert await value_of(python, "with open('/tmp/log') as f: text = f.read()\ntext") == "tea"
        descriptors = set()
        for _ in range(5):
            assert await value_of(python, "begin(count)(), begin(count)()") == (101, 102)
            await python.save()
            await python.save()
            descriptors.add(await value_of(python, "gc.collect(); sum(map(is_open, range(200)))"))
        assert len(descriptors) == 1
        (fork,) = await python.fork()
        assert await value_of(python, "finish(); multiprocessing.active_children()") == []
    async with fork:
        saved = await fork.save()
        assert (await value_of(fork, "begin(count)()"), fork.notice) == (101, "")
    async with node.interpreter(start=saved) as resumed:
        assert await value_of(resumed, "finish(); multiprocessing.active_children()") == []


@KINDS
@pytest.mark.parametrize("end", ["pool.__exit__(None, None, None)", "del pool; gc.collect()", "exit(7)"])
async def test_workers_end_with_their_pool_after_a_save(node, prelude, end):
    async with node.interpreter() as python:
        await value_of(python, prelude + START)
        await python.save()
        await value_of(python, "begin(count)()")
        result = await python.run(f"{end}\nwhile multiprocessing.active_children(): time.sleep(0.01)")
        assert (result.ok or result.reason.code == 7, result.stderr) == (True, "")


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
@pytest.mark.parametrize(
    ("guard", "printed"),
    [("if __name__ == '__main__':", "__main__\n__mp_main__\n101\n"), ("if True:", "__main__\n111\n")],
    ids=["imported", "copied"],
)
async def test_program_uses_a_pool_with_or_without_a_guard(node, tmp_path, prelude, guard, printed):
    (program := tmp_path / "program.py").write_text(f"""{prelude}
import asyncio
from wetware.guest import granted
def work():
    return asyncio.run(granted("search")("tea"))
def main():
    global calls, pool
    calls = 10
    with new_pool() as pool:
        print(begin(count)(), flush=True)
        begin(work)()
print(__name__, flush=True)
if __name__ == "__main__":
    pass
{guard}
    main()
""")
    result = await node.run(program, capabilities={"search": lambda text: text})
    assert result.stdout == printed, result.stderr
    assert "use a ThreadPoolExecutor with `asyncio.run(f(x))`" in result.stderr


@pytest.mark.parametrize("command", [["program.py"], ["-m", "program"]], ids=["script", "module"])
@pytest.mark.parametrize("start", ["main()", "threading.Timer(0.01, main).start()"], ids=["inside", "after"])
async def test_workers_of_a_guarded_command_have_the_modules_setup(node, command, start):
    program = f"""
import decimal, multiprocessing, threading
decimal.DefaultContext.prec, lock = 5, threading.Lock()
def third(number):
    with lock: print(decimal.Decimal(number) / 3)
def main():
    if threading.current_thread() is not threading.main_thread(): threading.main_thread().join()
    with multiprocessing.Pool(1, maxtasksperchild=1) as pool: pool.map(third, [1, 2], 1)
if __name__ == "__main__":
    {start}"""
    source = f"""
import os, pathlib, subprocess
os.chdir("/tmp"), pathlib.Path("program.py").write_text({program!r})
subprocess.check_output(["python", *{command}], text=True)"""
    assert await value_of(node, source) == "0.33333\n0.66667\n"


async def test_copied_classes_are_not_registered_again(node):
    source = f"""{POOL}
class Plugin:
    names = []
    def __init_subclass__(cls, name): Plugin.names.append(name)
class Csv(Plugin, name="csv"): pass
def names():
    class Tsv(Csv, name="tsv"): pass
    return Plugin.names
with new_pool() as pool:
    found = begin(names)()
found"""
    assert await value_of(node, source) == ["csv", "tsv"]


@KINDS
async def test_copy_that_a_worker_cannot_rebuild_fails_the_call_with_the_cause(node, prelude):
    source = f"""{prelude}
class Odd:
    def __reduce__(self): return int, ("odd",)
odd = Odd()
def unused(): return odd
with new_pool() as pool:
    begin(abs, 1)()"""
    result = await node.run(source)
    assert (result.ok, result.stderr.count("invalid literal for int()")) == (False, 1), result.stderr


@pytest.mark.parametrize(
    ("command", "start"),
    [
        (["-m", "package.program"], "main()"),
        (["package/program.py"], "if __name__ == '__main__': multiprocessing.Process(target=main).start()"),
    ],
    ids=["module without a guard", "in a child"],
)
async def test_command_uses_a_pool(node, command, start):
    program = f"""{POOL}
def work():
    if __package__:
        from . import sibling
    return count()
def main():
    global pool
    with new_pool() as pool:
        print(begin(work)())
{start}"""
    source = f"""
import os, pathlib, subprocess
os.mkdir("/tmp/package"), os.chdir("/tmp"), pathlib.Path("package/sibling.py").touch()
pathlib.Path("package/program.py").write_text({program!r})
subprocess.check_output(["python", *{command}], text=True)"""
    assert await value_of(node, source) == "101\n"


async def test_web_application_uses_a_pool(node, tmp_path):
    (program := tmp_path / "program.py").write_text(f"""__name__ = "__mp_main__"  # as under `ww serve`
import sys
sys.modules[__name__] = sys.modules["__main__"]
{POOL}
class Point: pass
with new_pool() as pool:
    print(begin(count)(), type(begin(Point)()) is Point)
""")
    result = await node.run(program)
    assert result.stdout == "101 True\n", result.stderr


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


@pytest.mark.parametrize(
    "pool",
    ["multiprocessing.Pool(1, set_up, [100], 2)", "ProcessPoolExecutor(1, None, set_up, [100], **two)"],
)
async def test_worker_is_set_up_again_after_its_maximum_of_tasks(node, pool):
    source = f"""{COMMON}
two = {{"max_tasks_per_child": 2}}
def draw(_):
    return count()
with {pool} as pool:
    found = list(pool.map(draw, range(5), chunksize=1))
found"""
    assert await value_of(node, source) == [101, 102, 101, 102, 101]


NEEDS_DATA = pytest.mark.skipif(
    data_package.package_directory() is None, reason="wetware-data is not installed: python3 make.py data"
)


@pytest.mark.search
@pytest.mark.timeout(3600)
@KINDS
@pytest.mark.parametrize(
    ("module", "packages"),
    [("random", []), pytest.param("numpy.random", ["numpy"], marks=[NEEDS_DATA, pytest.mark.nightly])],
)
async def test_each_worker_has_its_own_random_state(node, prelude, module, packages):
    source = f"""{prelude}
import {module} as generator
from {module} import random as uniform
step = multiprocessing.Barrier(3)  # makes the three workers take turns
def draws(seed):
    if seed is not None:
        generator.seed(seed)
    return [(uniform(), generator.random(), step.wait())[:2] for _ in range(3)]
generator.seed(3)
with new_pool(3) as pool:
    unseeded = [get() for get in [begin(draws, None) for _ in range(3)]]
    seeded = [get() for get in [begin(draws, seed) for seed in range(3)]]
step = multiprocessing.Barrier(1)
seeded.append(draws(None))
len({{each[0] for each in unseeded}}), seeded == [draws(seed) for seed in range(4)]"""
    result = await node.run(source, packages=packages)
    assert result.value == (3, True), result.stderr
