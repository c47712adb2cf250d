"""A Python program can find its bundled files through the usual APIs."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from tiny_wheels import make_wheel

from wetware import Dir
from wetware.packages.build import build
from wetware.process.reasons import Exited

pytestmark = PYTHON_GUESTS

DATA = {
    "data.txt": "one\ntwo\n",
    "parts/__init__.py": "",
    "parts/below/deep.bin": b"\0\xff",
    "plugins/extra.py": "value = 7",
}


async def lines(run_python, source, more=DATA, **options):
    """Run a program with data files, and return the printed lines."""
    reason, said, problems = await run_python({"__main__.py": source, **more}, **options)
    assert (reason, problems) == (Exited(0), "")
    return said.splitlines()


async def test_program_can_open_files_in_its_own_folder(run_python):
    source = """
        import io, os
        from pathlib import Path
        here = Path(__file__).parent
        with open(here / "data.txt") as file:
            print([line.strip() for line in file], file.name == str(here / "data.txt"), file.mode)
        print((here.resolve() / "parts/below/deep.bin").read_bytes(), (here / "data.txt").read_text()[:3])
        print(open(os.path.join(os.path.dirname(os.path.abspath(__file__)), "data.txt"), "rb").readline())
        print(sum(1 for _ in io.open(here / "data.txt", newline="")))
    """
    assert await lines(run_python, source) == ["['one', 'two'] True r", "b'\\x00\\xff' one", "b'one\\n'", "2"]


async def test_folders_of_the_program_are_listed(run_python):
    source = """
        import glob, os
        from pathlib import Path
        here = Path(__file__).parent
        print(sorted(path.name for path in here.iterdir()))
        print(sorted(os.listdir(here / "parts")), [str(path) for path in here.rglob("*.txt")])
        print([(top, sorted(below), files) for top, below, files in os.walk(here / "parts")])
        print(glob.glob(f"{here}/*.txt"))
        for path in (here / "data.txt", here / "parts", here / "none"):
            print(path.exists(), path.is_file(), path.is_dir(), *(os.access(path, way) for way in (4, 2)))
        print((here / "data.txt").stat().st_size)
    """
    assert await lines(run_python, source) == [
        "['__main__.py', 'data.txt', 'parts', 'plugins']",
        "['__init__.py', 'below'] ['app/data.txt']",
        "[('app/parts', ['below'], ['__init__.py']), ('app/parts/below', [], ['deep.bin'])]",
        "['app/data.txt']",
        "True True False True False",
        "True False True True False",
        "False False False False False",
        "8",
    ]


async def test_package_resources_are_accessible_as_paths(run_python):
    source = """
        import pkgutil
        from importlib.resources import as_file, files
        with as_file(files("parts") / "below" / "deep.bin") as path:
            print(open(path, "rb").read())
        print(pkgutil.get_data("parts", "below/deep.bin"))
    """
    assert await lines(run_python, source) == ["b'\\x00\\xff'"] * 2


async def test_plugins_are_found_and_imported(run_python):
    source = """
        import importlib.util, pkgutil, sys
        from pathlib import Path
        folder = Path(__file__).parent / "plugins"
        print([each.name for each in pkgutil.iter_modules([str(folder)])])
        spec = importlib.util.spec_from_file_location("by_path", folder / "extra.py")
        module = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
        sys.path.insert(0, str(folder))
        import extra
        print(module.value, extra.value)
    """
    assert await lines(run_python, source) == ["['extra']", "7 7"]


async def test_program_can_chdir_into_its_folder(run_python):
    source = """
        import os
        os.chdir(os.path.dirname(os.path.abspath(__file__)))
        print(os.getcwd(), open("data.txt").readline().strip(), sorted(os.listdir("parts")))
        os.chdir("/")
        print(os.getcwd(), os.path.exists("data.txt"))
    """
    assert await lines(run_python, source) == ["/app one ['__init__.py', 'below']", "/ False"]


async def test_bundled_files_are_read_only(run_python):
    source = """
        from pathlib import Path
        here = Path(__file__).parent
        for change in (
            lambda: open(here / "data.txt", "w"),
            lambda: open(here / "data.txt", "r+"),
            lambda: open(here / "data.txt", "rb").write(b"x"),
            lambda: open(here),
            lambda: open(here / "none"),
            lambda: (here / "data.txt").unlink(),
        ):
            try:
                change()
            except OSError as error:
                print(type(error).__name__, error.strerror)
    """
    assert await lines(run_python, source) == [
        "OSError Read-only file system",
        "OSError Read-only file system",
        "UnsupportedOperation None",
        "IsADirectoryError Is a directory",
        "FileNotFoundError No such file or directory",
        "OSError Read-only file system",
    ]


async def test_granted_directory_shadows_bundled_files(run_python, tmp_path):
    (tmp_path / "granted").mkdir()
    (tmp_path / "granted" / "data.txt").write_text("granted")
    source = """
        from pathlib import Path
        print((Path(__file__).parent / "data.txt").read_text(), (Path(__file__).parent / "parts").is_dir())
    """
    assert await lines(run_python, source, dirs=[Dir(tmp_path / "granted", "/app")]) == ["granted True"]


async def test_single_file_program_can_read_its_own_source(run_python):
    assert await run_python("print(open(__file__).read(5))") == (Exited(0), "print\n", "")


@pytest.mark.slow
async def test_a_built_archive_finds_its_files_and_those_of_its_packages(node, tmp_path):
    (tmp_path / "app").mkdir()
    (tmp_path / "app" / "__main__.py").write_text(
        "import tiny\nfrom pathlib import Path\n"
        "print(tiny.TEXT, (Path(__file__).parent / 'mine.txt').read_text(), tiny.__file__)"
    )
    (tmp_path / "app" / "mine.txt").write_text("mine")
    (tmp_path / "app" / "requirements.txt").write_text("tiny")
    read = "import os\nTEXT = open(os.path.join(os.path.dirname(__file__), 'its.txt')).read()\n"
    make_wheel(tmp_path / "app" / "wheels", "tiny", files={"tiny/__init__.py": read, "tiny/its.txt": "its"})
    (tmp_path / "app.pyz").write_bytes(build(tmp_path / "app").content)
    process = await node.spawn(tmp_path / "app.pyz", stdout="capture")
    assert await process.stdout.read() == b"its mine app.pyz/tiny/__init__.py\n"


@pytest.mark.slow
@pytest.mark.parametrize("way", ["open", "open_code"])
async def test_patched_open_function_still_works_when_it_is_stored_as_a_class_attribute(run_python, way):
    source = f"""
        import io
        class Reader:
            opener = io.{way}
        print(Reader().opener(__file__).read(0))
    """
    reason, _, problems = await run_python(source)
    assert (reason, problems) == (Exited(0), "")
