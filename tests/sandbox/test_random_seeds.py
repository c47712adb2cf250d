"""Every process has its own random numbers, unless it continues another one."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from tiny_wheels import make_wheel

from wetware.wasm.python.command_files import shell_commands

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY, pytest.mark.search]

DRAW = """
import random, sqlite3
def draw():
    row = sqlite3.connect(":memory:").execute("select hex(randomblob(16)), random()").fetchone()
    return [*map(str, (*row, random.gauss(), random.random()))]
"""
ISOLATIONS = pytest.mark.parametrize(
    "isolation", ["shared", *(pytest.param(each, marks=pytest.mark.slow) for each in ("process", "account"))]
)


def assert_all_differ(results):
    assert all(each.ok for each in results), results
    values = [value for each in results for value in each.value]
    assert len(set(values)) == len(values) > 0


@ISOLATIONS
async def test_runs_differ_and_opening_a_database_file_restarts_no_sequence(node, isolation):
    source = f"{DRAW}first = draw(); sqlite3.connect('a.db').execute('create table t(n)'); first + draw()"
    assert_all_differ([await node.run(source, isolation=isolation) for _ in range(3)])


@pytest.mark.slow
@ISOLATIONS
async def test_runs_and_subprocesses_differ_after_a_preloaded_module_has_drawn(node, tmp_path, isolation):
    make_wheel(tmp_path, "drawing", files={"drawing.py": f"{DRAW}early = draw()"})
    source = """
import drawing, subprocess, sys
command = [sys.executable, "-c", "import drawing; print(*drawing.draw())"]
drawing.draw() + "".join(subprocess.check_output(command, text=True) for _ in range(2)).split()"""
    options = {"packages": ["drawing", tmp_path], "imports": ["drawing"], "isolation": isolation}
    assert_all_differ([await node.run(source, **options) for _ in range(3)])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("isolation", "before"), [("shared", ""), ("shared", "draw()"), ("process", "draw()")]
)
async def test_forks_differ_but_resumptions_and_same_random_continue(node, isolation, before):
    async def draw_in(python):
        async with python:
            return await python.run("draw()")

    async with node.interpreter(isolation=isolation) as python:
        await python.run(DRAW + before)
        resumed = await draw_in(node.interpreter(start=await python.save(), isolation=isolation))
        same = await draw_in(*await python.fork(same_random=True))
        forked = [await draw_in(each) for each in await python.fork(2)]
        original = await python.run("draw()")
    assert_all_differ([original, *forked])
    assert original.value == resumed.value == same.value


@pytest.mark.slow
@pytest.mark.skipif(not shell_commands(), reason="the shell package is not installed")
async def test_commands_and_subshells_differ(node):
    script = """for _ in 1 2; do
        echo $RANDOM-$RANDOM-$RANDOM $SRANDOM $(echo $RANDOM-$RANDOM-$RANDOM $SRANDOM)
        seq 30 | shuf | md5sum; seq 30 | sort -R | md5sum; head -c 16 /dev/urandom | md5sum
        mktemp -u; sqlite3 :memory: 'select random()'
    done | sed 's/ -$//'"""
    source = f"import subprocess; subprocess.check_output(['bash', '-c', {script!r}], text=True).split()"
    results = [await node.run(source, limits={"deadline": 300}) for _ in range(2)]
    assert_all_differ(results)
    assert len(results[0].value) == 18
