"""What the `python` command imports, and its bytecode cache."""

import os

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import ON_BOTH_NODES
from tiny_wheels import make_wheel

from wetware import Dir
from wetware.sandbox import packages

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
BOTH_MODES = pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
SITE = "/usr/local/lib/python3.14/site-packages"
PRELUDE = """
import os, pathlib, subprocess, sys
def write(path, text=""):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    pathlib.Path(path).write_text(text)
def python(*words, program=sys.executable, cwd="/", **env):
    done = subprocess.run([program, *words], env=env, cwd=cwd, stdout=-1, stderr=-2, text=True)
    return done.stdout.strip()
def origin(name, *options, **more):
    return python(*options, "-c", f"import {name}; print({name}.__file__)", **more).splitlines()[-1]
"""
EDITABLE_FINDER = """
import importlib.util, sys
class Finder:
    def find_spec(name, path=None, target=None):
        return importlib.util.spec_from_file_location(name, "/flat/it.py") if name in NAMES else None
NAMES = "given", "flat_project"
sys.meta_path.append(Finder)
"""


@pytest.fixture
async def node(tmp_path, node_class):
    async with node_class(blob_dir=tmp_path / "blobs") as running:
        yield running


@pytest.fixture
def granted(tmp_path, monkeypatch):
    monkeypatch.setattr(packages, "cache_root", lambda: tmp_path / "cache")
    files = {"given/__init__.py": "", "given/part.py": "", "calendar.py": ""}
    make_wheel(tmp_path / "wheels", "given", files=files)
    return ["given", tmp_path / "wheels"]


async def value_of(session, source):
    result = await session.run(PRELUDE + source, timeout=300)
    assert result.ok, result.stderr
    return result.value


@pytest.mark.parametrize("imports", [["given.part"], pytest.param([], marks=pytest.mark.nightly)])
async def test_command_searches_in_the_order_of_linux(node, granted, imports):
    source = f"""
seen = [origin("given.part"), python("-c", "import calendar; print(calendar.MONDAY.name)")]
write("{SITE}/finder.py", {EDITABLE_FINDER!r}); write("{SITE}/finder.pth", "import finder")
for path, more in [
    ("/flat/it.py", {{}}),
    ("/src/given.py", {{}}),
    ("{SITE}/given.py", {{}}),
    ("/path/given.py", {{"PYTHONPATH": "/path"}}),
    ("/work/given.py", {{"PYTHONPATH": "/path", "cwd": "/work"}}),
]:
    write(path); write("{SITE}/src.pth", "/src")
    seen.append(origin("given", **more) == path or path)
seen.append(origin("given", "-I", PYTHONPATH="/path", cwd="/work"))
[*seen, python("-Sc", "import given"), python("-c", "import given.part")]
"""
    async with node.interpreter(packages=granted, imports=imports) as session:
        bundled, *seen, without_site, part = await value_of(session, source)
        assert bundled.endswith("/given/part.py")
        assert seen == ["MONDAY", *[True] * 5, f"{SITE}/given.py"]
        assert "No module named 'given'" in without_site
        assert "'given' is not a package" in part
        in_snippet = bundled.replace("part", "__init__") if imports else f"{SITE}/given.py"
        assert await value_of(session, "import given; given.__file__") == in_snippet


async def test_preloaded_package_yields_to_a_path_that_is_added_later(node, granted):
    files = {"user/__init__.py": "from given import part; print('executed')"}
    make_wheel(granted[1], "user", files=files)
    source = """
write("/src/given/__init__.py"); write("/src/given/part.py"); write("/flat/it.py")
show = "import user; print(user.part.__file__, user.part is sys.modules['given.part'])"
finder = EDITABLE_FINDER.replace("append(", "insert(0, ")
(
    python("-c", f"import sys; {show}"),
    python("-c", f"import sys; sys.path.insert(0, '/src'); {show}"),
    python("-c", f"{finder}import given; print(given.__file__)"),
    python("-c", "import given, sys; sys.path[:0] = ['/src']; import user; print(user.part is given.part)"),
)
"""
    spec = {"imports": ["user"], "values": {"EDITABLE_FINDER": EDITABLE_FINDER}}
    async with node.interpreter(packages=["user", *granted], **spec) as session:
        seen = await value_of(session, source)
    assert seen == ("/python/given/part.py True", "executed\n/src/given/part.py True", "/flat/it.py", "True")


async def test_child_of_a_snippet_runs_sitecustomize(node):
    source = f"""
import multiprocessing
write("{SITE}/sitecustomize.py", "open('/tmp/customized', 'w').close()")
child = multiprocessing.get_context("spawn").Process(target=int)
child.start(); child.join()
os.path.exists("/tmp/customized")
"""
    async with node.interpreter() as session:
        assert await value_of(session, source) is True


async def test_local_module_wins_over_the_standard_library_but_not_for_the_runtime(node):
    source = """
for name in "statistics", "token", "ast", "tokenize", "code", "os", "html/__init__":
    write(f"/work/{name}.py", "MINE = True")
write("/work/main.py", '''import statistics, token, html, os
print(statistics.MINE, token.MINE, html.MINE, os.sep)''')
write("/child/json.py", "MINE = True")
write("/child/main.py", '''
import multiprocessing
def show():
    import json; print(json.MINE)
if __name__ == "__main__":
    multiprocessing.Process(target=show).start()
''')
late = "import sys; sys.path.insert(0, '/work'); import statistics; print(statistics.MINE)"
listed = "import email, json, pkgutil; paths = email.__path__ + json.__path__; "
listed += "print(*[each.name for each in pkgutil.iter_modules(paths)])"
(
    python("/work/main.py"), python("-c", late), python("/child/main.py"),
    python("-c", "import html.parser", cwd="/work"), python("-c", "[1, 1 / 0]", cwd="/work"),
    python("-c", listed),
    python("-Xdev", "-c", "import asyncio; it = asyncio.new_event_loop(); it.close(); print(it._debug)"),
)
"""
    async with node.interpreter() as session:
        script, late, child, submodule, error, listed, debug = await value_of(session, source)
    assert (script, late, child, debug) == ("True True True /", "True", "True", "True")
    assert "No module named 'html.parser'" in submodule
    assert error.splitlines()[-2:] == ["        ~~^~~", "ZeroDivisionError: division by zero"]
    assert {"mime", "utils", "decoder"} <= set(listed.split())


async def test_virtual_environment_has_its_own_site_packages(node, granted):
    source = f"""
import venv
venv.create("/v", symlinks=True); venv.create("/open", system_site_packages=True)
write("{SITE}/outer.py"); write("/src/inner.py"); write("/v/lib/python3.14/site-packages/a.pth", "/src")
write("/tool", '''#!/v/bin/python
import inner, given, sys, sysconfig
print(sys.executable, sysconfig.get_path("scripts"))''')
os.chmod("/tool", 0o755)
probe = "import importlib.util as u, sys; print(sys.prefix, *(bool(u.find_spec(n)) for n in sys.argv[1:]))"
paths = "/v/bin", "/open/bin", "/usr/bin"
found = [python("-c", probe, "inner", "outer", program="python3", PATH=path) for path in paths]
[python(program="/tool"), *found]
"""
    async with node.interpreter(packages=granted) as session:
        seen = await value_of(session, source)
    assert seen == ["/v/bin/python /v/bin", "/v True False", "/open False True", "/usr/local False True"]


@BOTH_MODES
async def test_snippet_imports_what_was_installed_later_and_a_save_keeps_it(node, isolation):
    install = f"""
write("/flat/it.py"); write("/project/src/project/__init__.py"); write("/usr/local/bin/tool")
write("{SITE}/finder.py", {EDITABLE_FINDER!r}); write("{SITE}/finder.pth", "import finder")
import flat_project
write("{SITE}/project.pth", "/project/src")
import project
write("{SITE}/late-1.dist-info/METADATA", "Name: late\\nVersion: 1\\n")
from importlib.metadata import version
flat_project.__file__, project.__file__, version("late")
"""
    async with node.interpreter(isolation=isolation) as session:
        assert await value_of(session, "os.listdir('/tmp'), os.listdir('/usr/local')") == ([], ["bin"])
        result = await session.run(PRELUDE + install)
        assert result.value == ("/flat/it.py", "/project/src/project/__init__.py", "1"), result.stderr
        assert sorted(result.files) == ["flat/it.py", "project/src/project/__init__.py"]
        saved = await session.save()
    async with node.interpreter(start=saved, isolation=isolation) as session:
        seen = await value_of(session, "origin('project'), os.listdir('/usr/local/bin')")
    assert seen == ("/project/src/project/__init__.py", ["tool"])


@pytest.mark.guarantee("host-memory")
@BOTH_MODES
async def test_bytecode_is_cached_by_hash_outside_results_grants_and_saves(node, tmp_path, isolation):
    (work := tmp_path / "work").mkdir()
    source = """
def run(value):  # only compiling warns
    write("/work/m.py", f"print({value}, 0 is 0)"); os.utime("/work/m.py", (1, 1))
    text = python("-c", "import m", cwd="/work")
    return "SyntaxWarning" in text, text.split()[-2]
run(1), run(1), run(2), run(2)
"""
    options = {"isolation": isolation, "dirs": [Dir(work, "/work", writable=True)]}
    async with node.interpreter(**options) as session:
        result = await session.run(PRELUDE + source, timeout=300)
        assert result.value == ((True, "1"), (False, "1"), (True, "2"), (False, "2")), result.stderr
        assert (dict(result.files), [each.name for each in work.iterdir()]) == ({}, ["m.py"])
        assert len(await value_of(session, "os.listdir('/usr/cache')")) == 1
        saved = await session.save()
    async with node.interpreter(start=saved, **options) as session:
        assert await value_of(session, "os.listdir('/usr/cache')") == []


@pytest.mark.guarantee("host-memory")
@ON_BOTH_NODES
async def test_full_bytecode_cache_drops_old_entries(node):
    source = """
with open("/usr/cache/old.pyc", "wb", buffering=0) as file:
    for size in 1 << 20, 1 << 10, 1:
        try:
            while file.write(bytes(size)): pass
        except OSError: pass
size = os.path.getsize("/usr/cache/old.pyc")
write("/work/m.py")
size, origin("m", cwd="/work"), [name == "old.pyc" for name in os.listdir("/usr/cache")]
"""
    async with node.interpreter(limits={"memory": "128MiB", "files": "1MiB"}) as session:
        assert await value_of(session, source) == (16 << 20, "/work/m.py", [False])


@pytest.mark.nightly  # it downloads pytest
async def test_pytest_captures_descriptors_and_caches_rewritten_modules(node):
    source = """
def run(value):
    write("/w/test_a.py", f'''
import os, subprocess, sys
def test_quiet(): 0 is 0
def test_loud():
    os.write(1, b"raw"); subprocess.run([sys.executable, "-c", "print('child')"])
    assert {value} + 1 == 0
''')
    os.utime("/w/test_a.py", (1, 1))
    text = python("-m", "pytest", "-q", cwd="/w")
    return "SyntaxWarning" in text, f"({value} + 1) == 0" in text, "-\\nrawchild\\n" in text
run(1), run(1), run(2), os.path.exists("/w/__pycache__")
"""
    async with node.interpreter(packages=[f"pytest=={pytest.__version__}"]) as session:
        seen = await value_of(session, source)
    assert seen == ([True, True, True], [False, True, True], [True, True, True], False)


async def test_folder_is_listed_although_an_entry_has_a_foreign_name_or_is_removed_meanwhile(node, tmp_path):
    (repo := tmp_path / "repo").mkdir()
    for name in ("a.py", "b", "c", os.fsdecode(b"\x93\xfa")):
        (repo / name).write_text("N = 7")
    source = """
import os, sys
sys.path.append("/repo")
import a
names, scan = sorted(os.listdir("/repo")), os.scandir("/repo")
next(scan)
os.remove("/repo/b"), os.remove("/repo/c")
a.N, names, len(list(scan)) > 0, os.path.lexists("/repo/b")
"""
    result = await node.run(source, dirs=[Dir(repo, "/repo", writable=True)])
    assert result.value == (7, ["a.py", "b", "c", "\U0010fe93\U0010fefa"], True, False), result.stderr
