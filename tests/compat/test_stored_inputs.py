"""A session of an earlier version resumes with its inputs, and with both copies if it has made two."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from versions import PREVIOUS_RELEASE, checkout_or_skip, environment, formats, run_source

import wetware

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

MIB = 1 << 20
FIRST_WITH_COPIES = 14
SAVE = """
import asyncio, sys, wetware
async def main(limits, size, folder):
    dirs = [wetware.Dir(folder, "/g", writable=True)]
    async with wetware.Node() as node, node.interpreter(keep="old", limits=limits, dirs=dirs) as python:
        assert (await python.run(sys.argv[2])).ok
        result = await python.run("", files={"a": b"1" * size, "small": "11", "/g/in/a": "11"})
        assert result.ok, result
asyncio.run(main(*eval(sys.argv[1])))
"""
PRELUDE = """
import os
def start(path):
    return open(path).read(2) if os.path.exists(path) else None
def edit(path):
    with open(path, "r+") as file:
        file.write("2")
os.makedirs("/app", exist_ok=True)
os.chdir("/app")
"""


async def value_of(python, source, **options):
    result = await python.run(source, **options)
    assert (result.ok, result.stderr) == (True, "")
    return result.value


@pytest.fixture
def saved_by(tmp_path, monkeypatch):
    """A function that lets a version save a session, and returns the options that resume it."""

    def save(version, limits, size):
        (folder := tmp_path / "granted").mkdir()
        env = environment(checkout_or_skip(version), tmp_path)
        run_source(env, SAVE, repr((limits, size, str(folder))), PRELUDE)
        monkeypatch.setenv("WW_DATA", env["WW_DATA"])
        return {"keep": "old", "limits": limits, "dirs": [wetware.Dir(folder, "/g", writable=True)]}

    return save


@pytest.mark.parametrize("version", formats(first=11, last=14, always=[13, 14]))
async def test_inputs_resume_although_two_copies_exceed_the_limit_on_files(version, saved_by):
    options = saved_by(version, {"files": 4 * MIB}, 3 * MIB)
    expected = ["11", "11" if version >= FIRST_WITH_COPIES else None, "11", 3 * MIB]
    look = "[start('/a'), start('/app/a'), start('/g/in/a'), os.path.getsize('/a')]"
    async with wetware.Node() as node:
        for isolation in "process", "shared", "process":  # each saves it again
            async with node.interpreter(isolation=isolation, **options) as python:
                assert await value_of(python, f"open('/tmp/note', 'a').write('x'); {look}") == expected


async def test_both_copies_resume_although_they_exceed_the_limit_on_memory(saved_by):
    options = saved_by(FIRST_WITH_COPIES, {"files": 128 * MIB, "memory": 128 * MIB}, 70 * MIB)
    async with wetware.Node() as node:
        for isolation in "process", "shared":
            async with node.interpreter(isolation=isolation, **options) as python:
                assert await value_of(python, "[*map(os.path.getsize, ['/a', 'a'])]") == [70 * MIB] * 2
                assert await value_of(python, "edit('small'); [start('/small'), start('small')]") == [
                    "11",
                    "21",
                ]


async def test_copy_that_does_not_fit_twice_can_be_changed_once_the_other_is_removed(saved_by):
    options = saved_by(FIRST_WITH_COPIES, {"files": 4 * MIB}, 3 * MIB)
    async with wetware.Node() as node:
        async with node.interpreter(**options) as python:
            assert "No space left" in (await python.run("edit('a')")).stderr
            await value_of(python, "os.remove('/a'); edit('a')")
        async with node.interpreter(**options) as python:
            assert await value_of(python, "[start('/a'), start('a')]") == [None, "21"]


@pytest.mark.parametrize("version", formats(first=11, last=14, always=[13, 14]))
async def test_old_interpreter_gets_a_new_input_in_one_place(version, saved_by, tmp_path):
    options = saved_by(version, {"files": 4 * MIB}, 2)
    in_directory = version >= FIRST_WITH_COPIES
    async with wetware.Node() as node, node.interpreter(**options) as python:
        found = await value_of(python, "[start('/b'), start('b')]", files={"b": b"3" * 3 * MIB})
        assert found == ([None, "33"] if in_directory else ["33", None])
        await value_of(python, "os.chdir('/g'); open('in/out', 'w').close()")
        for content in "44", "55":
            name = "in/a" if in_directory else "/g/in/a"
            assert await value_of(python, "start('in/a')", files={name: content}) == content
    written = {each.name: each.read_text() for each in (tmp_path / "granted/in").iterdir()}
    assert written == {"a": "55", "out": ""}


async def test_interpreter_that_made_copies_is_refused_and_writes_only_in_its_directory(saved_by, tmp_path):
    options = saved_by(FIRST_WITH_COPIES, {}, 2)
    (tmp_path / "granted/data").write_text("old")
    async with wetware.Node() as node:
        for isolation in "process", "shared":
            async with node.interpreter(isolation=isolation, **options) as python:
                assert await value_of(python, "start('/app/g/x')", files={"g/x": "22"}) == "22"
                await value_of(python, "os.chdir('/g')")
                with pytest.raises(wetware.LocalError, match=r"other content .* '/tmp/data'"):
                    await python.run("start('data')", files={"new": "", "data": "new"})
                await value_of(python, "os.chdir('/app')")
    assert [each.name for each in (tmp_path / "granted").iterdir()] == ["data"]
    check_step_in_previous_release(tmp_path)


def check_step_in_previous_release(tmp_path):
    step = """
import asyncio, wetware
async def main():
    async with wetware.Node() as node, node.interpreter(keep="old") as python:
        print((await python.run("start('a') + start('b')", files={"b": "22"})).value)
asyncio.run(main())
"""
    assert run_source(environment(checkout_or_skip(PREVIOUS_RELEASE), tmp_path), step) == "1122\n"
