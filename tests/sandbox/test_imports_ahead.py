"""Modules that are pre-imported once for all runs."""

import asyncio
import re
import socket

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import DEFAULT_MODE_ONLY, OTHER_MODE_NIGHTLY
from tiny_wheels import make_wheel
from web_server import WebServer

from wetware import Limits, Node
from wetware.errors import LocalError
from wetware.wasm.python import preloading
from wetware.wasm.python.bundle import MAIN_FILE_NAME, BundleError, create_archive
from wetware.wasm.python.preloading import IMPORTS_FILE, encode_imports_file, read_imports_file

pytestmark = OTHER_MODE_NIGHTLY

PLAIN = """
import os, random, socket, tempfile
print("importing")
first, count = random.random(), 0
environment = dict(os.environ)
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: globals().update(count=count + 1))

def reached(address):
    try:
        socket.create_connection(address, timeout=5).close()
    except OSError:
        return False
    return True
"""
CONFIGURED = """
import contextlib, os, sys, time
from os import _exit
with contextlib.suppress(ImportError):
    import local_settings
seen = os.getenv("MODE"), time.localtime(0).tm_hour, sys.argv[1:], os.path.exists("/config") and "configured"
seen += (os.path.exists("/tmp/flag") and "flagged",)
"""


@pytest.mark.parametrize("names", ["json", ["a b"], ["../x"], ["a..b"], ["1"], [""], [1], ["a\nb"]])
def test_invalid_module_names_are_rejected(names):
    with pytest.raises(LocalError, match=r"imports must be a list|is not a module"):
        encode_imports_file(names)


def test_archive_with_an_invalid_list_of_modules_to_preload_is_rejected():
    assert read_imports_file(b"b\na") == b"a\nb"
    for content in (b"../x", b"\xff", "\n".join(f"m{number}" for number in range(300)).encode()):
        with pytest.raises(BundleError, match="imports file is invalid"):
            read_imports_file(content)


@pytest.mark.usefixtures("fresh_node")
class TestInside:
    pytestmark = PYTHON_GUESTS

    @pytest.fixture(autouse=True)
    def kept(self, tmp_path, monkeypatch):
        monkeypatch.setattr(preloading, "cache_root", lambda: tmp_path / "cache")
        return tmp_path / "cache" / "preloaded"

    @pytest.fixture
    def wheels(self, tmp_path):
        folder = tmp_path / "wheels"
        make_wheel(folder, "plain", files={"plain.py": PLAIN, "plain.txt": "text"})
        make_wheel(folder, "broken", files={"broken.py": "raise RuntimeError('not here')"})
        return folder

    @pytest.mark.slow
    @DEFAULT_MODE_ONLY  # each node has its own image for isolated runs
    async def test_modules_are_already_imported_when_a_run_starts(self, node, wheels, kept):
        needs = {"packages": ["plain", wheels], "imports": ["plain", "decimal", "sqlite3"]}
        source = """
import sys
there = {"plain", "decimal", "sqlite3"} <= sys.modules.keys()
import os, plain, random, tempfile, uuid
beside = open(os.path.dirname(plain.__file__) + "/plain.txt").read()
name = next(tempfile._get_candidate_names())
(there, plain.first, plain.count, beside, random.random(), name, str(uuid.uuid4()))
"""
        await node.prepare(**needs)
        assert len(list(kept.glob("*.image"))) == 1
        results = [await node.run(source, **needs) for _ in range(4)]
        async with Node() as other:  # it uses the image that the first node cached
            results.append(await other.run(source, **needs))
        assert {result.stdout + result.stderr for result in results} == {""}
        there, drawn, counts, texts, *fresh = map(set, zip(*(each.value for each in results), strict=True))
        assert (there, len(drawn), counts, texts) == ({True}, 1, {1}, {"text"})
        assert [len(each) for each in fresh] == [5, 5, 5], "processes draw the same"
        async with node.interpreter(**needs) as python:
            assert (await python.run(source)).value[:2] == (True, *drawn)

    @pytest.mark.slow
    @pytest.mark.parametrize("isolation", ["account", "shared"])
    async def test_preloading_does_not_hide_what_a_run_gives_to_the_modules(self, node, tmp_path, isolation):
        make_wheel(tmp_path / "w", "own", files={"own.py": CONFIGURED})
        (tmp_path / "config").mkdir()
        needs = {"packages": ["own", tmp_path / "w"], "imports": ["own"], "isolation": isolation}

        async def seen(runner=node, **spec):
            source = "import sys\nthere = 'own' in sys.modules\nimport own\n[there, *own.seen]"
            result = await runner.run(source, **needs, **spec)
            assert result.ok, result.stderr
            return [each for each in result.value if each], result.stderr

        assert await seen(env={"OTHER": "1"}, files={"data.csv": ""}) == ([True], "")
        assert await seen(env={"MODE": "fast"}) == (["fast"], "")
        assert await seen(env={"TZ": "JST-9"}) == ([9], "")
        assert await seen(args=["word"]) == ([["word"]], "")
        assert await seen(dirs={"/config": tmp_path / "config"}) == (["configured"], "")
        assert await seen(files={"config/a": ""}) == (["configured"], "")
        assert await seen(files={"local_settings.py": ""}) == ([], "")
        assert await seen(files={"/tmp/flag": ""}) == (["flagged"], "")
        assert await seen(files={"/tmp/other": ""}) == ([True], "")
        async with node.interpreter(**needs, files={"data.csv": ""}) as python:

            async def sees(attribute, **spec):
                source = f"import os, own; print(hasattr(own, {attribute!r}), *filter(None, own.seen))"
                source += "; assert not [name for name in os.environ if name.startswith('WW_')]"
                result = await python.commands.run(["python", "-c", source], env={"HOME": "/"}, **spec)
                assert result.ok, result.stderr
                return result.stdout.split()

            await python.files.write("/project/local_settings.py", "")
            assert await sees("local_settings") == ["False"]
            assert await sees("local_settings", cwd="/project") == ["True"]
            source = "import os; [name for name in os.environ if name.startswith('WW_')]"
            late = await python.run(source, files={"config/a": "", "config/b": "", "local_settings.py": ""})
            assert re.findall(r"looked for (\S+)", late.stderr) == ["/config", "/local_settings.py"]
            assert (late.value, await sees("local_settings")) == ([], ["True", "configured"])
        command = ["python", "-c", "import own; print(own.seen[0])"]
        child = f"import subprocess; subprocess.run({command}, env={{'MODE': 'x'}})"
        assert (await node.run(child, **needs)).stdout == "x\n"
        left = await node.run("import own; open('made', 'w').close(); own._exit(3)", **needs)
        assert (left.exit_code, left.files) == (3, {"made": b""})
        if isolation == "shared":
            async with Node() as other:  # it uses the image that the first node cached
                assert [(await seen(other, env={name: "a"}))[0] for name in ("OTHER", "MODE")] == [
                    [True],
                    ["a"],
                ]

    @pytest.mark.slow
    async def test_preimports_work_with_granted_directories(self, node, wheels, tmp_path):
        needs = {"packages": ["plain", wheels], "imports": ["plain"]}
        (tmp_path / "data").mkdir()
        (tmp_path / "data" / "x").write_text("granted")
        source = """
import os, plain
open("/data/x").read() + open(os.path.dirname(plain.__file__) + "/plain.txt").read()
"""
        result = await node.run(source, dirs={"/data": tmp_path / "data"}, **needs)
        assert (result.value, result.stdout) == ("grantedtext", ""), result.stderr
        isolated = await node.run("import plain\nplain.count", isolation="process", **needs)
        assert isolated.value == 1, isolated.stderr

    @pytest.mark.slow
    async def test_modules_that_open_files_during_import_still_work(self, node, tmp_path):
        """Open files cannot be part of an image, and directories are looked up again."""
        reads = "import os\ntext = open(os.path.dirname(__file__) + '/its.txt').read()\n"
        make_wheel(tmp_path / "w", "reads", files={"reads/__init__.py": reads, "reads/its.txt": "its"})
        make_wheel(tmp_path / "w", "keeps", files={"keeps.py": "text = open('/dev/null').name\n"})
        make_wheel(tmp_path / "w", "holds", files={"holds.py": "text = 'open'\nnull = open('/dev/null')\n"})
        make_wheel(
            tmp_path / "w", "makes", files={"makes.py": "text = 'made'\nopen('/tmp/x', 'w').close()\n"}
        )
        for name, seen in (("reads", "its"), ("keeps", "/dev/null"), ("holds", "open"), ("makes", "made")):
            source = (
                f"import os, sys\nthere = {name!r} in sys.modules\nimport {name}\nopen('a', 'w').close()\n"
            )
            result = await node.run(
                f"{source}(there, {name}.text, os.listdir())", packages=[name, tmp_path / "w"], imports=[name]
            )
            assert result.value == (name in ("reads", "keeps"), seen, ["a"]), result.stderr

    @pytest.mark.slow
    @DEFAULT_MODE_ONLY  # workers have their own images
    async def test_number_of_cached_memory_images_with_preloaded_modules_is_limited(
        self, node, kept, monkeypatch
    ):
        monkeypatch.setattr(preloading, "MAX_IMAGES", 2)
        for name in ("decimal", "sqlite3", "xml"):
            await node.prepare(imports=[name])
        assert sorted(each.suffix for each in kept.iterdir()) == [".image", ".image", ".inputs", ".inputs"]
        there = [
            await node.run(f"import sys\n{n!r} in sys.modules", imports=[n])
            for n in ("sqlite3", "xml", "decimal")
        ]
        assert [result.value for result in there] == [True, True, False]

    @pytest.mark.slow
    async def test_run_with_preimported_modules_still_gets_its_own_capabilities_and_inputs(
        self, node, wheels
    ):
        """Resources that were unavailable to the first process are available to later ones."""
        asks = """
import asyncio, os, socket, subprocess, sys, urllib.request
for path in ("/data", "plain.txt"):
    os.path.exists(path)
try:
    open("/data/x")
except OSError:
    pass
asyncio.run(asyncio.sleep(0))
"""
        make_wheel(wheels, "asks", files={"asks.py": asks})
        source = """
import asks, asyncio, os, sys, urllib.request
await asyncio.sleep(0.001)
page = urllib.request.urlopen("http://site.test/").read().decode()
(await double(21), page, input(), os.environ["NAME"], sys.argv[1:], open("own").read())
"""
        async with WebServer({"/": "hello"}) as site:
            result = await node.run(
                source,
                capabilities={"double": lambda number: 2 * number},
                http=f"site.test={site.at}",
                stdin="typed\n",
                env={"NAME": "value"},
                args=["word"],
                files={"own": "mine"},
                packages=["asks", wheels],
                imports=["asks"],
            )
        assert result.value == (42, "hello", "typed", "value", ["word"], "mine"), result.stderr

    @pytest.mark.slow
    async def test_first_import_of_a_preloaded_matplotlib_is_noticed(self, node):
        """This relies on a private attribute of CPython. The test in `test_plots.py` needs an extra."""
        source = """
import importlib.machinery, importlib.util, sys
from wetware.guest.runner import plot_settings
seen, counts = [], []
plot_settings._read_settings = seen.append
plot_settings.USED_PACKAGES.update(matplotlib=set(), user={"matplotlib"}, other=set())
for name in "matplotlib", "matplotlib.pyplot", "user", "other":
    sys.modules[name] = importlib.util.module_from_spec(importlib.machinery.ModuleSpec(name, None))
for first in "import matplotlib", "from matplotlib.pyplot import *", "importlib.import_module('user')":
    plot_settings.read_at_first_import()
    for statement in "import other", first, "import matplotlib.pyplot":
        exec(statement)
        counts.append(len(seen))
    seen.clear()
counts
"""
        result = await node.run(source)
        assert result.value == [0, 1, 1] * 3, result.stderr

    @pytest.mark.slow
    async def test_preimport_is_skipped_if_the_module_keeps_a_stream_open(self, node, wheels, caplog):
        make_wheel(wheels, "reads", files={"reads.py": "import sys\nfirst = sys.stdin.readline()"})
        result = await node.run(
            "import reads\n(reads.first, input())",
            stdin="1\n2\n",
            packages=["reads", wheels],
            imports=["reads"],
        )
        assert result.value == ("1\n", "2"), result.stderr
        assert "its modules keep a stream or the network open" in caplog.text

    @pytest.mark.guarantee("shared-imports")
    @pytest.mark.slow
    @DEFAULT_MODE_ONLY  # it names its mode
    async def test_isolated_preimports_have_no_access_to_the_host(self, node, wheels, monkeypatch, caplog):
        monkeypatch.setenv("SECRET", "it is out")
        (wheels / "secret").write_text("it is out")
        paths = [str(wheels / "secret"), "/etc/passwd"]
        needs = {"packages": ["probe", wheels], "isolation": "process"}
        with socket.create_server(("127.0.0.1", 0)) as server:
            modules = {
                "probe.py": f"import os; seen = [*map(os.path.exists, {paths!r}), 'SECRET' in os.environ]",
                "dialer.py": f"import plain; plain.reached({server.getsockname()!r})",
            }
            make_wheel(wheels, "probe", files=modules, requires=["plain"])
            result = await node.run("import sys; sys.modules['probe'].seen", imports=["probe"], **needs)
            assert result.value == [False, False, False], result
            await node.run("pass", imports=["dialer"], **needs)
            assert "keep a stream or the network open" in caplog.text  # it has tried, so its image is dropped
            server.setblocking(False)
            with pytest.raises(BlockingIOError):
                server.accept()

    @pytest.mark.guarantee("shared-imports")
    @DEFAULT_MODE_ONLY  # an isolated import does not report its error
    async def test_preimports_have_no_access_to_the_host(self, node, wheels, monkeypatch):
        monkeypatch.setenv("SECRET", "it is out")
        (wheels / "secret").write_text("it is out")
        async with await asyncio.start_server(lambda _, writer: writer.close(), "127.0.0.1", 0) as server:
            address = server.sockets[0].getsockname()
            files = [str(wheels / "secret"), "/etc/passwd"]
            probe = f"""
import os, plain
files = [os.path.exists(file) for file in {files!r}]
raise RuntimeError((plain.reached({address!r}), files, "SECRET" in plain.environment))
"""
            make_wheel(wheels, "probe", files={"probe.py": probe}, requires=["plain"])
            with pytest.raises(LocalError, match=r"RuntimeError: \(False, \[False, False\], False\)"):
                await node.prepare(packages=["probe", wheels], imports=["probe"])

    @pytest.mark.slow
    @DEFAULT_MODE_ONLY  # an isolated run imports a failing module itself
    async def test_import_failure_is_reported(self, node, wheels):
        with pytest.raises(LocalError, match=r"^broken cannot be imported ahead: RuntimeError: not here$"):
            await node.run("1", packages=["broken", wheels], imports=["broken"])
        with pytest.raises(LocalError, match="nothing cannot be imported ahead: ModuleNotFoundError"):
            await node.prepare(imports=["nothing"])

    @pytest.mark.slow
    async def test_endless_import_is_abandoned(self, node, wheels, monkeypatch):
        """The run starts without the imports, under its own limits."""
        monkeypatch.setattr("wetware.host.module_compiler.IMPORT_CPU_SECONDS", 0.2)
        make_wheel(wheels, "endless", files={"endless.py": "while True: pass"})
        needs = {"packages": ["endless", wheels], "imports": ["endless"]}
        assert (await node.run("1 + 1", **needs)).value == 2
        result = await node.run("import endless", limits=Limits(cpu="100ms"), **needs)
        assert result.reason.which == "cpu"

    @pytest.mark.slow
    async def test_bundled_program_can_declare_preimports(self, node):
        program = create_archive(
            {MAIN_FILE_NAME: b"import sys\nprint('decimal' in sys.modules)", IMPORTS_FILE: b"decimal"}
        )
        assert (await node.run(program, name="python")).stdout == "True\n"
        assert (await node.run(program, name="other")).stdout == "False\n"
