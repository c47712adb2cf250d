"""Each worker of a process pool has its own working directory and random numbers, although it is a thread."""

import random

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware.wasm.python import data_package

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

PRELUDE = """
import multiprocessing, os, random, threading, time
from concurrent.futures import ProcessPoolExecutor
from random import random as uniform
step = threading.Barrier(3).wait  # makes the three workers take turns
"""
POOLS = pytest.mark.parametrize("pool", ["multiprocessing.Pool(3)", "ProcessPoolExecutor(3)"])


def draws(seed):
    generator = random.Random(seed)
    return [[generator.random(), generator.randrange(99), round(generator.gauss(), 9)] for _ in range(3)]


@pytest.mark.search
@pytest.mark.slow
@POOLS
async def test_seeding_the_random_module_in_a_pool_worker_affects_only_that_worker(node, pool):
    source = f"""{PRELUDE}
def draws(seed):
    if seed is not None:
        random.seed(seed)
    return [[uniform(), random.randrange(99), round(random.gauss(), 9), step()][:3] for _ in range(3)]
random.seed(7)
with {pool} as pool:
    unseeded, seeded = list(pool.map(draws, [None] * 3)), list(pool.map(draws, range(3)))
step = int
len({{each[0][0] for each in unseeded}}), seeded, draws(None)"""
    result = await node.run(source)
    assert result.value == (3, [draws(seed) for seed in range(3)], draws(7)), result.stderr


@pytest.mark.slow
@POOLS
async def test_changing_directory_in_a_worker_affects_only_that_worker_and_its_threads(node, pool):
    source = f"""{PRELUDE}
def write(name):
    os.mkdir(name)
    os.chdir(name)
    step()
    thread = threading.Thread(target=lambda: open("file", "w").close())
    thread.start()
    thread.join()
    return os.getcwd()
os.chdir("/tmp")
with {pool} as pool:
    places = list(pool.map(write, "abc"))
places, os.getcwd(), [os.listdir(name) for name in "abc"]"""
    result = await node.run(source)
    assert result.value == (["/tmp/a", "/tmp/b", "/tmp/c"], "/tmp", [["file"]] * 3), result.stderr


@ISOLATED_TOO
async def test_chdir_in_a_pool_initializer_affects_the_worker_but_not_the_result_callbacks(node):
    source = f"""{PRELUDE}
seen = []
with multiprocessing.Pool(1, os.chdir, ["/tmp"]) as pool:
    seen.append(pool.apply_async(os.getcwd, callback=lambda _: seen.append(os.getcwd())).get())
os.chdir("/tmp"), os.chdir("/")
seen"""
    assert (await node.run(source)).value == ["/", "/tmp"]


@pytest.mark.search
@pytest.mark.slow
async def test_resumed_session_has_the_directory_and_random_state_of_the_main_program_not_of_a_pool_worker(
    node,
):
    source = f"""{PRELUDE}
def disturb():
    random.seed(1)
    os.chdir("/tmp")
random.seed(7)
pool = ProcessPoolExecutor(1)
pool.submit(disturb).result()"""
    async with node.interpreter() as python:
        assert (await python.run(source)).ok
        saved = await python.save()
    async with node.interpreter(start=saved) as python:
        result = await python.run("pool.submit(disturb).result()\nos.getcwd(), random.random()")
        assert result.value == ("/", random.Random(7).random()), result.stderr


@pytest.mark.search
@pytest.mark.nightly
@pytest.mark.timeout(3600)
@pytest.mark.skipif(
    data_package.package_directory() is None, reason="wetware-data is not installed: python3 make.py data"
)
@pytest.mark.parametrize("imported", ["import numpy.random", ""], ids=["before the pool", "by a worker"])
async def test_each_pool_worker_has_its_own_numpy_random_state(node, imported):
    source = f"""{PRELUDE}{imported}
def draws(generator):
    return [[generator.normal(), int(generator.binomial(99, 0.4)), step()][:2] for _ in range(3)]
def work(seed):
    step()
    import numpy as np
    if seed is not None:
        np.random.seed(seed)
    return draws(np.random)
with ProcessPoolExecutor(3) as pool:
    unseeded = list(pool.map(work, [None] * 3))
    import numpy as np
    np.random.seed(3)
    seeded = list(pool.map(work, range(3)))
step = int
seeded.append(draws(np.random))
len({{each[0][0] for each in unseeded}}), seeded == [draws(np.random.RandomState(n)) for n in range(4)]"""
    result = await node.run(source, packages=["numpy"])
    assert result.value == (3, True), result.stderr


async def test_worker_is_set_up_again_after_its_maximum_of_tasks(node):
    source = f"""{PRELUDE}
def draw(_):
    return random.randrange(99)
with multiprocessing.Pool(1, random.seed, [1], maxtasksperchild=2) as pool:
    found = [pool.map(draw, range(5), 1)]
with ProcessPoolExecutor(1, None, random.seed, (1,), max_tasks_per_child=2) as pool:
    found.append(list(pool.map(draw, range(5))))
found"""
    generator = random.Random(1)
    first, second = generator.randrange(99), generator.randrange(99)
    result = await node.run(source)
    assert result.value == [[first, second, first, second, first]] * 2, result.stderr
