"""An input and its copy in the working directory count once, and still act as two files."""

import contextlib
import sqlite3

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS

pytestmark = PYTHON_GUESTS

MIB = 1 << 20
LIMITS = {"files": 4 * MIB}
LARGE = b"1" * 3 * MIB
PRELUDE = """
import os, pathlib, shutil
def start(path):
    return pathlib.Path(path).read_text()[:2] if os.path.exists(path) else None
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


@pytest.mark.parametrize("isolation", BOTH_WAYS)
@pytest.mark.parametrize("directory", ["/app", "/tmp"])
async def test_large_input_counts_once_across_saves(node, isolation, directory):
    async with node.interpreter(limits=LIMITS, isolation=isolation) as python:
        await value_of(python, f"{PRELUDE}os.chdir({directory!r})")
        await value_of(python, "held = open('d/a')", files={"d/a": LARGE})
        saved = await python.save()
    for _ in range(2):
        async with node.interpreter(start=saved, limits=LIMITS, isolation=isolation) as python:
            source = "[start('d/a'), start('/d/a'), held.read(2), os.path.samefile('d/a', '/d/a')]"
            assert await value_of(python, source) == ["11", "11", "11", False]
            assert await value_of(python, "os.stat('d/a').st_mode & 0o7777") == 0o644
            saved = await python.save()


@pytest.mark.parametrize("resumes_first", [False, True])
@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ("edit('a')", ["21", "11", None]),
        ("edit('/a')", ["11", "21", None]),
        ("open('a', 'w').close()", ["", "11", None]),
        ("shutil.copy('/a', 'a'); edit('a')", ["21", "11", None]),
        ("shutil.move('/a', 'a')", ["11", None, None]),
        ("os.remove('/a')", ["11", None, None]),
        ("os.remove('a')", [None, "11", None]),
        ("held = open('/a'); os.remove('/a')", ["11", None, None]),
        ("os.rename('a', 'b'); edit('b')", [None, "11", "21"]),
        ("os.link('a', 'b'); edit('b')", ["21", "11", "21"]),
        ("os.chmod('a', 0o700); assert os.stat('/a').st_mode & 0o777 == 0o644", ["11", "11", None]),
    ],
)
async def test_change_of_one_name_leaves_the_other(node, change, expected, resumes_first):
    look = "[start('a'), start('/a'), start('b')]"
    async with node.interpreter() as python:
        await value_of(python, PRELUDE)
        await python.save()  # later saves have only the changes
        await value_of(python, "", files={"a": "11"})
        async with (await python.fork(1))[0] as fork:
            changed = fork if resumes_first else python
            assert await value_of(changed, f"{change}; {look}") == expected
            async with (await changed.fork(1))[0] as later:
                assert await value_of(later, look) == expected


@pytest.mark.parametrize("start", ["", "/"])
@pytest.mark.parametrize("limits", [LIMITS, {"memory": 96 * MIB}])
async def test_session_that_removes_each_input_by_one_name_does_not_fill_up(node, start, limits):
    async with node.interpreter(limits=limits) as python:
        await value_of(python, PRELUDE)
        for step in range(40):
            await value_of(python, f"os.remove('{start}{step}')", files={str(step): LARGE})
        await value_of(python, "len(bytearray(20 << 20))")
        async with (await python.fork(1))[0] as fork:
            await value_of(fork, "pathlib.Path('out').write_bytes(bytes(3 << 20))")


@pytest.mark.parametrize(
    ("change", "kept"),
    [
        ("os.remove('a'); start('/a')", "/a"),
        ("held = open('a'); os.remove('/a')", "a"),
        ("os.rename('a', 'b'); os.remove('/a')", "b"),
        ("os.rename('/app', '/b'); os.remove('/a')", "/b/a"),
        ("os.rename('/a', 'a')", "a"),
    ],
)
async def test_input_that_was_used_or_moved_is_not_removed_for_space(node, change, kept):
    async with node.interpreter(limits=LIMITS) as python:
        await value_of(python, PRELUDE)
        await value_of(python, change, files={"a": LARGE})
        async with (await python.fork(1))[0] as fork:
            for each in python, fork:
                with pytest.raises(OSError, match="No space left"):
                    await each.files.write("/out", LARGE)
                assert await value_of(each, f"start({kept!r})") == "11"


async def test_input_that_does_not_fit_twice_can_be_changed_at_the_root(node):
    async with node.interpreter(limits=LIMITS) as python:
        await value_of(python, PRELUDE)
        assert "No space left" in (await python.run("edit('a')", files={"a": LARGE})).stderr
        assert await value_of(python, "edit('/a'); [start('/a'), start('a')]") == ["21", None]


async def test_input_given_again_leaves_no_earlier_copy(node):
    async with node.interpreter(limits=LIMITS) as python:
        await value_of(python, PRELUDE)
        await value_of(python, "edit('a')", files={"a": "00"})
        assert await value_of(python, "start('a')", files={"a": LARGE}) == "11"
        await value_of(python, "os.chdir('/')")
        assert await value_of(python, "[start('a'), start('/app/a')]", files={"a": "33"}) == ["33", None]


async def test_file_whose_mode_looks_like_a_mark_stays_a_hard_link(node):
    async with node.interpreter() as python:
        await value_of(python, f"{PRELUDE}open('a', 'w').close(); os.link('a', 'b'); os.chmod('a', 0o7644)")
        async with (await python.fork(1))[0] as fork:
            assert await value_of(fork, "os.path.samefile('a', 'b')")


async def test_open_database_that_is_an_input_can_be_written_after_a_resume(node):
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        database.execute("create table t(x)")
        files = {"a.db": database.serialize(), "other": ""}
    count = "db.execute('select count(*) from t').fetchone()[0]"
    async with node.interpreter() as python:
        await value_of(python, PRELUDE)
        source = f"import sqlite3; db = sqlite3.connect('a.db'); {count}; os.stat('a.db').st_ino"
        inode = await value_of(python, source, files=files)
        async with (await python.fork(1))[0] as fork:
            source = f"db.execute('insert into t values (1)'); db.commit(); [{count}, os.stat('a.db').st_ino]"
            assert await value_of(fork, source) == [1, inode]
