"""Each process hashes strings under a secret of its own, which saves and forks keep."""

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node

pytestmark = PYTHON_GUESTS

HASHES = "hash(str(7**40)), hash(str(7**40).encode()), hash('\\u20ac' + str(7**40))"
CHOSEN_KEYS = """
import itertools
choices = itertools.product((0, 1), repeat=10)  # under FNV, these keys have one hash, whatever the seed
keys = ["".join("aaa" + "i\\xe9"[bit] for bit in (*bits, sum(bits) % 2)) + "_end" for bits in choices]
len({hash(key) for key in keys})
"""


@pytest.mark.guarantee("string-hash")
async def test_chosen_keys_do_not_collide(node):
    assert (await node.run(CHOSEN_KEYS)).value > 1000


@pytest.mark.guarantee("string-hash")
@pytest.mark.parametrize(
    "options",
    [
        {"isolation": "shared"},
        pytest.param({"isolation": "account"}, marks=pytest.mark.slow),
        pytest.param({"isolation": "shared", "imports": ["decimal"]}, marks=pytest.mark.slow),
    ],
)
async def test_processes_from_one_image_have_different_secrets(node, options):
    runs = [(await node.run(HASHES, **options)).value for _ in range(6)]
    assert [len(set(each)) for each in zip(*runs, strict=True)] == [6, 6, 6]


async def test_variable_fixes_the_secret(node):
    seeds = "0", "0", "7", "7", "random", "random"
    runs = [
        (await node.run(HASHES, env={"PYTHONHASHSEED": seed}, isolation="shared")).value for seed in seeds
    ]
    assert [runs.index(each) for each in runs] == [0, 0, 2, 2, 4, 5]


async def test_dictionaries_of_the_image_still_find_equal_strings(node):
    source = """
import sys
names = [(vars(module), name) for module in list(sys.modules.values()) for name in vars(module)]
len(names), sum(name.encode().decode() in found for found, name in names), sys.hash_info.algorithm
"""
    count, found, algorithm = (await node.run(source, isolation="shared")).value
    assert (found, algorithm) == (count, "siphash13")


@pytest.mark.slow
async def test_saves_and_forks_keep_their_secret(tmp_path):
    async with Node(blob_dir=tmp_path) as node, node.interpreter() as python:
        expected = (await python.run(HASHES)).value
        async with node.interpreter(start=(await python.save()).cid, env={"PYTHONHASHSEED": "7"}) as resumed:
            assert (await resumed.run(HASHES)).value == expected
        (copy,) = await python.fork(1)
        async with copy:
            assert (await copy.run(HASHES)).value == expected


@pytest.mark.slow
async def test_workers_of_a_pool_agree_on_hashes_that_other_sandboxes_do_not_share(node):
    source = """
import multiprocessing
hashes = set()
for _ in range(2):
    with multiprocessing.Pool(1) as pool:
        hashes.add(pool.apply(hash, [str(7**40)]))
list(hashes)
"""
    (first,), (second,) = [(await node.run(source)).value for _ in range(2)]
    assert first != second
