"""Repeated runs of a Python program start from a memory image taken after loading."""

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Dir, Node
from wetware.base.system.private_directory import cache_root
from wetware.process.reasons import Exited
from wetware.wasm.binary.index_spaces import IndexSpaces
from wetware.wasm.python import runner
from wetware.wasm.python.program import LOADS_BEFORE_SNAPSHOT

pytestmark = PYTHON_GUESTS
TIMES = LOADS_BEFORE_SNAPSHOT + 3


async def test_each_process_has_its_own_arguments_and_environment(run_python):
    source = "import os, sys, random; print(sys.argv, dict(os.environ), random.random())"
    drawn = set()
    for number in range(TIMES):
        given = {f"N{number}": "secret"} if number % 2 else {}
        reason, said, _ = await run_python(source, f"a{number}", env=given)
        assert reason == Exited(0)
        shown, _, chance = said.rpartition(" ")
        assert shown == f"['app.py', 'a{number}'] { ({'HOME': '/'} | given) }"
        drawn.add(chance)
    assert len(drawn) == TIMES


@pytest.mark.slow
async def test_changes_that_a_process_makes_to_a_module_are_invisible_to_later_processes(run_python):
    source = """
    import json, sys
    assert not hasattr(json, "changed"), json.changed
    json.changed = sys.argv
    held = [bytes([number % 256]) * 5000 for number in range(4000)]
    print(len(held))
    """
    for number in range(TIMES):
        assert await run_python(source, str(number)) == (Exited(0), "4000\n", "")


@pytest.mark.guarantee("reused-memory")
async def test_input_that_a_program_reads_while_it_is_loaded_never_reaches_a_later_process(node, tmp_path):
    (tmp_path / "encodings").mkdir()
    (tmp_path / "__main__.py").write_text("# coding: own\nimport sys\nprint(sys.seen)")
    codec = "import sys\nfrom wetware.guest import host\nsys.seen = host.read_input(100)\n"
    (tmp_path / "encodings" / "own.py").write_text(codec + "from encodings.utf_8 import getregentry")
    for number in range(TIMES):
        process = await node.spawn(tmp_path, stdin=b"%d" % number, stdout="capture")
        assert await process.stdout.read() == b"b'%d'\n" % number


async def test_ordinary_program_starts_from_an_image_after_a_few_runs(tmp_path):
    (tmp_path / "__main__.py").write_text("import json")
    async with Node() as node:  # not the fixture: an isolated process's image would be in its worker
        program = await node.load(tmp_path)
        for _ in range(LOADS_BEFORE_SNAPSHOT):
            assert await (await node.spawn(program)).wait() == 0
        assert program._loaded is not None


async def test_syntax_warnings_and_errors_are_reported_every_time_the_same_program_runs(run_python):
    for _ in range(TIMES):
        reason, said, warned = await run_python("print(1 is 1)")
        assert (reason, said) == (Exited(0), "True\n")
        assert "SyntaxWarning" in warned
    for _ in range(TIMES):
        reason, _, told = await run_python("x = = 1")
        assert reason == Exited(1)
        assert "SyntaxError" in told


async def test_granted_directories_are_not_part_of_the_image(run_python, tmp_path):
    """A directory is visible only to the process that it was granted to."""
    source = "import os; print(os.path.exists('/data/x') and open('/data/x').read())"
    for number in range(TIMES):
        assert await run_python(source) == (Exited(0), "False\n", "")
        granted = tmp_path / str(number)
        granted.mkdir()
        (granted / "x").write_text(str(number))
        assert await run_python(source, dirs=[Dir(granted, "/data")]) == (Exited(0), f"{number}\n", "")


async def test_traceback_uses_the_current_program_name(run_python, node):
    for name in ["one"] * TIMES + ["two"] * TIMES + ["one"]:
        process = await run_python.start("1 / 0", name=name)
        assert await process.monitor() == Exited(1)
        assert f'File "{name}", line 1' in (await process.stderr.read()).decode()


async def test_objects_in_the_interpreter_image_have_immortal_refcounts(run_python):
    """Otherwise each process would dirty every page that it uses, and refcounts could drift to zero."""
    source = """
    import json, sys
    lasting = [json, json.loads, json.JSONDecoder, json.JSONDecoder.decode, json.__dict__, sys.modules]
    before = list(map(sys.getrefcount, lasting))
    assert min(before) > 2**30, before
    for _ in range(2000):
        json.loads("[1, {}]"), json.dumps([1.5, None])
    assert list(map(sys.getrefcount, lasting)) == before
    mine = object()
    assert sys.getrefcount(mine) < 5
    """
    assert await run_python(source) == (Exited(0), "", "")


async def test_interpreter_libraries_are_fused_into_one_module(run_python):
    """The remaining modules hold the table for host calls and the code that fills that table."""
    assert (await run_python("pass"))[0] == Exited(0)
    name = f"{runner.cid_of(runner.sources())}.wasm"
    places = [place / name for place in (runner.PACKAGED_INTERPRETER_DIRECTORY, cache_root() / "runners")]
    source = next(place for place in places if place.exists()).read_bytes()
    assert len(IndexSpaces(source).modules) == 5
