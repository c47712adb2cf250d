"""Code that was written for a notebook or a hosted interpreter works in single runs and in sessions."""

import re
from functools import partial

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware import Dir
from wetware.wasm.python.command_files import shell_commands

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, OTHER_MODE_NIGHTLY]


@pytest.fixture
async def python(node):
    async with node.interpreter() as python:
        yield python


@pytest.fixture(params=["single", "session"])
def run(node, python, request):
    return node.run if request.param == "single" else python.run


@pytest.mark.parametrize(
    ("source", "value", "printed"),
    [
        ("%matplotlib inline\n%load_ext autoreload\n%autoreload 2\n'''\n%pwd'''", "\n%pwd", ""),
        ("def f():\n    %time x = 2\n    y = %time x + 1 # sum\n    return y\nf()", 3, "Wall time"),
        ("%%time\nimport asyncio\nawait asyncio.sleep(0, 4)", 4, "Wall time"),
        ("x = 1\nr = %timeit -n 2 -r2 -o x + 1\nr.loops", 2, "per loop"),
        ("%%timeit -n1 x = 1\nx + 1", None, "per loop"),
        ("%cd /mnt/data\n%pwd", "/mnt/data", "/mnt/data"),
        ("x = 5\n%env A={x}\n%env A", "5", "A=5"),
        (
            "open('a.py', 'w').write('import sys; x = __name__, sys.argv[1]')\n%run a.py 1\nx",
            ("__main__", "1"),
            "",
        ),
    ],
)
async def test_magics_work(run, source, value, printed):
    result = await run(source)
    assert (result.stderr, result.value) == ("", value)
    assert printed in result.stdout


async def test_cell_magics_write_files_and_capture_output(python):
    assert (await python.run("%%writefile a.txt\nit's\n!ls")).files == {"a.txt": b"it's\n!ls\n"}
    result = await python.run("%%capture seen\nprint(1)\n1 / 0")
    assert not result.stdout
    assert "line 3" in result.stderr
    assert (await python.run("seen.show()")).stdout == "1\n"


async def test_code_inside_a_magic_can_be_interrupted(python):
    await python.run("%pwd", files={"a.py": "while True: pass"})
    assert (await python.run("%run a.py", timeout=1)).reason.which == "deadline"
    assert python.alive


@pytest.mark.parametrize("subprocesses", [64, 0])
async def test_each_spelling_reaches_the_real_pip_if_that_can_run(node, subprocesses):
    lines = [
        "import os, subprocess, sys; flag = '--version'",
        "!pip $flag",
        "%pip --version",
        "!sudo uv pip {flag} && {sys.executable} -m pip {flag}",
        "os.system('python -m pip --version')",
        "subprocess.check_call([sys.executable, '-m', 'pip', flag])",
        "print(os.popen('pip --version').read(), end='')",
    ]
    result = await node.run("\n".join(lines), limits={"subprocesses": subprocesses, "deadline": 300})
    expected = r"pip \d.*\n" if subprocesses and shell_commands() else r"pip of the wetware sandbox.*\n"
    assert re.fullmatch(expected * 7, result.stdout), result.stdout + result.stderr


@ISOLATED_TOO
async def test_missing_command_gets_an_alternative(run):
    result = await run("import subprocess; subprocess.run(['wget'])")
    assert "instead of wget, use " in result.stderr.partition("\nhint: ")[2]
    assert "wetware/" not in result.stderr


async def test_asyncio_runs_pip_as_a_real_subprocess(node):
    result = await node.run(
        "import asyncio\nawait (await asyncio.create_subprocess_exec('pip', 'list')).wait()", timeout=280
    )
    assert (result.value, result.stdout.split()[0]) == (0, "Package")


async def test_ipython_display_works(run):
    source = """
from IPython.display import Image, Markdown, display
from IPython.core.display import HTML
display(Image("a.jpg"), Markdown("# a"))
HTML("<p>" * 2000)
"""
    result = await run(source, files={"a.jpg": b"\xff\xd8\xff"})
    assert list(result.display) == [
        {"image/jpeg": b"\xff\xd8\xff"},
        {"text/markdown": "# a"},
        {"text/html": "<p>" * 2000},
    ], result.stderr


async def test_data_folder_takes_uploads_and_returns_new_files(run):
    assert (await run("open('/mnt/data/a', 'w').write('1')")).files == {"mnt/data/a": b"1"}
    result = await run("open('/mnt/data/b', 'rb').read()", files={"/mnt/data/b": b"\xff"})
    assert (result.value, result.files) == (b"\xff", {})
    assert (await run("open('/mnt/data/c')", files={"c": ""})).stderr.endswith("at /c\n")


@pytest.mark.parametrize("before", ["", "os.mkdir('/mnt')", "os.makedirs('/mnt/other')"])
async def test_program_can_create_the_data_folder_once(node, before):
    create = "os.makedirs('/mnt/data')"
    result = await node.run(f"import os\n{before}\n{create}\nprint(os.listdir('/'))\n{create}")
    assert result.stdout == "['mnt']\n"
    assert "FileExistsError" in result.stderr


@pytest.mark.parametrize("files", [{}, {"mnt/data/a": b"1"}])
async def test_data_folder_is_saved(node, python, files):
    await python.run("import os; os.chdir('/mnt/data')", files=files)
    async with node.interpreter(start=await python.save()) as resumed:
        result = await resumed.run("os.listdir('/'), os.listdir('/mnt/data')")
    assert result.value == ((["mnt"], ["a"]) if files else ([], []))


@pytest.mark.parametrize("place", ["/mnt", "/mnt/data"])
async def test_granted_directory_replaces_the_data_folder(node, tmp_path, place):
    (folder := tmp_path / "granted").mkdir()
    source = (
        f"import os; open('{place}/a', 'w').close(); os.listdir('{place}'), os.path.exists('{place}/data')"
    )
    result = await node.run(source, dirs=[Dir(folder, place, writable=True)])
    assert (result.value, result.files, (folder / "a").exists()) == ((["a"], False), {}, True)


@ISOLATED_TOO
@pytest.mark.parametrize("file", ["0", "'/dev/stdin'", "sys.stdin.fileno()"])
async def test_descriptor_0_is_the_input_of_each_snippet(run, file):
    read = partial(run, f"import sys; open({file}).read()")
    for text in ("", "one", "é" * 100_000, ""):
        result = await read(stdin=text)
        assert (result.stderr, result.value) == ("", text)


@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_unread_input_is_dropped_and_a_resumed_session_has_its_own(node, isolation):
    async with node.interpreter(isolation=isolation) as python:
        assert (await python.run("import os; os.read(0, 1)", stdin="ab")).value == b"a"
        assert (await python.run("open(0).read()")).value == ""
        saved = await python.save()
    async with node.interpreter(start=saved, isolation=isolation) as resumed:
        for text in ("", "c", "d"):
            assert (await resumed.run("open(0).read()", stdin=text)).value == text


async def test_duplicated_file_with_descriptor_0_can_be_closed(node):
    source = """import os
open(0).read()
with open("a", "w") as file:
    print(file.fileno())
    os.dup(0)
os.fstat(0)"""
    result = await node.run(source)
    assert (result.stdout, "Bad file descriptor" in result.stderr) == ("0\n", True)


async def test_new_session_has_not_touched_its_files(python):
    """Otherwise each snippet would lose the fast reply."""
    assert (await python.run("from wetware.guest import host; host.file_usage_flags()")).value == 0


async def test_changed_module_and_its_importers_are_imported_again(python):
    files = {"a.py": "x = old = 1", "b.py": "from a import x", "c.py": "print('once')"}
    await python.run("import b, a, c, importlib", files=files)
    result = await python.run("a.x, b.x, hasattr(a, 'old')", files={**files, "a.py": "x = 2"})
    assert (result.value, result.stdout) == ((2, 2, False), "")
    assert "imported a, b again" in result.stderr
    result = await python.run("importlib.reload(a).x")
    assert (result.value, result.stderr) == (2, "")


async def test_changed_module_is_imported_from_its_own_file_after_a_change_of_directory(python):
    await python.run("import a, os; os.chdir('/other')", files={"a.py": "x = 1", "other/a.py": "x = 3"})
    assert (await python.run("a.x", files={"/a.py": "x = 2"})).value == 2


async def test_interrupted_import_names_the_modules_that_stay_old(python):
    await python.run("import b", files={"a.py": "", "b.py": "import a"})
    result = await python.run("1", files={"a.py": "raise KeyboardInterrupt"})
    assert "not updated: a, b" in result.stderr


async def test_broken_new_version_is_reported_and_can_be_repaired(python):
    await python.run("import a; open('a.py', 'w').write('x = (')", files={"a.py": "x = 1"})
    result = await python.run("open('a.py', 'w').write('x = 3'); a.x")
    assert result.value == 1
    assert "SyntaxError" in result.stderr
    assert (await python.run("import a; a.x")).value == 3


@ISOLATED_TOO
@pytest.mark.parametrize("passes", [True, False])
async def test_unittest_main_ends_only_the_snippet(python, passes):
    source = (
        f"import unittest\nclass T(unittest.TestCase):\n    def test(self): assert {passes}\nunittest.main()"
    )
    result = await python.run(source)
    assert (result.ok, "Ran 1 test" in result.stderr) == (passes, True)
    assert (await python.run("T.__name__")).value == "T"
