"""`pip install` in a session. The index is a local folder."""

import asyncio
import io
import os
import re
import socket
import subprocess
import sys
import threading
import zipfile

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from memory_cluster import Cluster, until
from tiny_wheels import make_wheel

from wetware import Node
from wetware.errors import BrokenError, LocalError
from wetware.guest import pip_command
from wetware.packages.index_wheels import fetch_index_wheels
from wetware.sandbox import installer
from wetware.sandbox.installer import Installer
from wetware.wasm.python.wheels import Wheel, read_wheel

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

PIP = "from wetware.guest.pip_command import run as pip\n"


@pytest.fixture(autouse=True)
def index(tmp_path, monkeypatch):
    folder = tmp_path / "index"
    make_wheel(folder, "leaf", files={"leaf/__init__.py": "N = 7", "leaf/data": bytes(600_000)})
    for version in ("1.0", "2.0"):
        make_wheel(folder, "tree", version, files={"tree.py": "from leaf import N"}, requires=["leaf"])
    for name in [name for name in os.environ if name.startswith("PIP_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(folder))
    return folder


@pytest.fixture
def fetched(index, monkeypatch):
    """Replace pip, and record what it is asked for."""
    calls = []

    def fetch(requirements, **_):
        calls.append(requirements)
        return [read_wheel(path) for path in index.glob("*-1.0-*")]

    monkeypatch.setattr(installer, "fetch_index_wheels", fetch)
    return calls


@ISOLATED_TOO
@pytest.mark.slow
async def test_package_is_usable_at_once_and_after_resuming(tmp_path):
    async with Node(blob_dir=tmp_path / "blobs") as node:
        async with node.interpreter(
            keep="ada", installable=["Tree<2"], step_limits={"deadline": 300}
        ) as python:
            code, text = (await python.run(PIP + "pip(['install', 'tree==2.0'])")).value
            assert (code, "conflicts with" in text) == (1, True)
            result = await python.run("said = pip(['install', 'tree'])\nimport leaf\n[*said, leaf.N]")
            assert result.value == [0, "Successfully installed leaf-1.0 tree-1.0\n", 7], result.stderr
            assert not result.files
        async with node.interpreter(keep="ada") as python:
            result = await python.run("import tree\n[tree.N, *pip(['freeze'])]")
            assert result.value == [7, 0, "leaf==1.0\ntree==1.0\n"]


@pytest.mark.slow
@pytest.mark.parametrize("where", ["shared", "process", "remote"])
@pytest.mark.parametrize("before", ["", "import asyncio\nawait asyncio.sleep(0)\n"])
async def test_installing_works_in_every_kind_of_session(node, fetched, where, before):
    async with Cluster() as cluster:
        host, spec = (
            ((await cluster.client()).node, {}) if where == "remote" else (node, {"isolation": where})
        )
        async with host.interpreter(installable=["tree"], **spec) as python:
            result = await python.run(PIP + before + "print(pip(['install', 'tree']))\nimport tree\ntree.N")
            assert result.value == 7, result.stdout + result.stderr


@pytest.mark.slow
async def test_granted_package_is_present_and_not_installed_again(node, index, fetched):
    async with node.interpreter(packages=["leaf", index], installable=["tree"]) as python:
        result = await python.run(PIP + "pip(['install', 'leaf', 'tree'])")
        assert result.value == (
            0,
            "Requirement already satisfied: leaf (1.0)\nSuccessfully installed tree-1.0\n",
        )


@pytest.mark.slow
@pytest.mark.parametrize("before", ["", "import asyncio\nawait asyncio.sleep(0)\n"])
async def test_session_survives_a_download_that_outlasts_the_step(node, fetched, monkeypatch, before):
    started, done, fetch = threading.Event(), threading.Event(), installer.fetch_index_wheels

    def fetch_slowly(requirements, **_):
        started.set()
        done.wait(120)
        return fetch(requirements)

    monkeypatch.setattr(installer, "fetch_index_wheels", fetch_slowly)
    async with node.interpreter(installable=["tree"]) as python:
        step = asyncio.create_task(python.run(source := PIP + before + "said = pip(['install', 'tree'])"))
        await until(started.is_set)
        step.cancel()
        await asyncio.wait([step])
        done.set()
        assert (await python.run(source + "\nsaid[1]")).value == "Successfully installed leaf-1.0 tree-1.0\n"


@pytest.mark.guarantee("installing-packages")
@ISOLATED_TOO
async def test_nothing_is_installable_by_default(node, fetched):
    async with node.interpreter() as python:
        code, text = (await python.run(PIP + "pip(['install', 'tree'])")).value
    assert (code, fetched) == (1, [])
    assert "`installable`" in text
    assert "without internet" in text  # then the setting would not help


@pytest.mark.guarantee("installing-packages")
@ISOLATED_TOO
@pytest.mark.parametrize(
    "text",
    [
        "leaf",
        "tree[all]",
        "tree@file:///tree.whl",
        "./tree",
        "tree.whl",
        "--pre",
        "tree\n",
        "tree;os_name==''",
    ],
)
async def test_host_fetches_only_listed_packages(fetched, text):
    with pytest.raises((PermissionError, ValueError), match=r"not installable|invalid requirement"):
        await Installer(["tree"]).fetch(["tree", text], [])
    with pytest.raises((PermissionError, ValueError), match=r"not installable|invalid requirement"):
        await Installer(["tree"]).fetch_wheels([text], [], [])
    assert not fetched


@pytest.mark.slow
async def test_operators_version_also_binds_a_dependency(index):
    make_wheel(index, "leaf", "2.0", files={"leaf/__init__.py": ""})
    each = Installer(["tree", "leaf[all] <2"])
    await each.fetch_wheels(["tree"], [], [])
    assert re.findall(rb"leaf-(\d)\.0-py3", each.read(0))[0] == b"1"


async def test_refusal_of_an_extra_names_the_reason():
    with pytest.raises(PermissionError, match="because its entry lacks the extra; these are: tree"):
        await Installer(["tree"]).fetch_wheels(["tree[all]"], [], [])


@pytest.mark.guarantee("installing-packages")
@ISOLATED_TOO
async def test_claimed_dependency_only_constrains_versions(monkeypatch):
    calls = []
    monkeypatch.setattr(
        installer, "fetch_index_wheels", lambda *each, **named: calls.append((*each, named)) or []
    )
    await Installer(["tree<2"]).fetch_wheels(["tree", "other[all]>1"], ["leaf<2"], [])
    assert (calls[0][0], calls[0][1]["constraints"]) == (["tree", "tree<2"], ["leaf<2", "other>1", "tree<2"])
    with pytest.raises(ValueError, match="invalid requirement"):
        await Installer(["tree"]).fetch_wheels(["tree"], ["--pre"], [])


@pytest.mark.guarantee("installing-packages")
@ISOLATED_TOO
async def test_wildcard_allows_any_name_but_no_file_or_option(fetched):
    host = Installer(["*", "tree<2"])
    await host.fetch(["tree", "other[all]>1", "a.whl"], [])
    assert fetched == [["a-whl", "other[all]>1", "tree", "tree<2"]]
    for text in ("./tree", "--pre", "tree@file:///tree.whl", "*"):
        with pytest.raises(ValueError, match="invalid requirement"):
            await host.fetch_wheels([text], [], [])


@pytest.mark.parametrize("installable", ["tree", ["./tree"], ["--pre"], [1]])
async def test_invalid_list_is_refused_at_once(node, installable):
    with pytest.raises(LocalError, match=r"such as|a list of strings"):
        node.interpreter(installable=installable)


@pytest.mark.guarantee("installing-packages")
@ISOLATED_TOO
async def test_downloads_are_bounded_in_size_and_number(fetched, monkeypatch):
    monkeypatch.setattr(installer, "MAX_DOWNLOADS", 1)
    monkeypatch.setattr(installer, "MAX_INSTALL_BYTES", 1000)
    host = Installer(["tree"])
    with pytest.raises(LookupError, match="unpack to more"):
        await host.fetch(["tree"], [])
    with pytest.raises(LookupError, match="used its 1 downloads"):
        await host.fetch(["tree"], [])


async def test_interrupted_download_serves_the_next_attempt(monkeypatch):
    calls, done = [], threading.Event()

    def fetch(requirements, **_):
        calls.append(requirements)
        done.wait(60)
        return []

    monkeypatch.setattr(installer, "fetch_index_wheels", fetch)
    host = Installer(["tree"])
    first = asyncio.create_task(host.fetch(["tree"], []))
    await until(lambda: calls)
    first.cancel()
    done.set()
    assert await host.fetch(["tree"], [])
    assert calls == [["tree"]]


@pytest.mark.guarantee("installing-packages")
@ISOLATED_TOO
async def test_unread_archives_of_all_sessions_share_one_bound(fetched, monkeypatch):
    reading, idle, last = (Installer(["tree"]) for _ in range(3))
    size = await reading.fetch(["tree"], [])
    monkeypatch.setattr(installer, "MAX_UNREAD_BYTES", 2 * size)
    monkeypatch.setattr(installer, "CHUNK_BYTES", 2)
    await idle.fetch(["tree"], [])
    reading.read(0)
    await last.fetch(["tree"], [])
    assert reading.read(0) == last.read(0) == b"PK"
    with pytest.raises(ValueError, match="dropped this download"):
        idle.read(0)


async def test_dropped_download_of_an_interrupted_step_is_repeated(fetched, monkeypatch):
    monkeypatch.setattr(installer, "MAX_UNREAD_BYTES", 0)
    host = Installer(["tree"])
    interrupted = asyncio.create_task(host.fetch(["tree"], []))
    await asyncio.sleep(0)
    interrupted.cancel()
    await until(host._download.done)
    await Installer(["tree"]).fetch(["tree"], [])
    await host.fetch(["tree"], [])
    assert (host.read(0)[:2], len(fetched)) == (b"PK", 3)


async def test_waiting_downloads_hold_no_thread(monkeypatch):
    threads, done = set(), threading.Event()

    def fetch(*_, **__):
        threads.add(threading.current_thread())
        done.wait(60)
        return []

    monkeypatch.setattr(installer, "fetch_index_wheels", fetch)
    downloads = asyncio.gather(*(Installer(["tree"]).fetch(["tree"], []) for _ in range(10)))
    await until(lambda: len(threads) == 2 and len(installer._downloads._waiting) == 8)
    done.set()
    assert all(await downloads)
    assert len(threads) == 2


async def test_native_modules_must_already_be_present(monkeypatch):
    wheels = [Wheel("fast", "1", "", {"fast.abi3.so": b"\0asm"})]
    monkeypatch.setattr(installer, "fetch_index_wheels", lambda *_, **__: wheels)
    with pytest.raises(LookupError, match="of fast can only be granted when a session starts"):
        await Installer(["tree"]).fetch(["tree"], [])
    assert await Installer(["tree"]).fetch(["tree"], ["fast"])


@pytest.mark.guarantee("installing-packages")
@ISOLATED_TOO
async def test_errors_of_the_index_stay_on_the_host(monkeypatch, caplog):
    def fetch(*_, **__):
        raise BrokenError("confidential")

    monkeypatch.setattr(installer, "fetch_index_wheels", fetch)
    with pytest.raises(LookupError) as caught:
        await Installer(["tree"]).fetch(["tree"], [])
    assert "confidential" not in str(caught.value)
    assert "confidential" in caplog.text


@pytest.mark.parametrize(
    ("line", "code", "text"),
    [
        ("-q install -q --no-cache-dir --progress-bar off Leaf", 0, "already satisfied: leaf (1.0)"),
        ("install leaf==2", 1, "cannot replace leaf 1.0 with leaf==2"),
        ("install leaf>=0.9,!=1.1.*,~=1.0,<1.0.1a1", 0, "already satisfied"),
        ("install leaf>1", 1, "cannot replace"),
        ("install leaf==1.0rc1", 1, "cannot replace"),
        ("install leaf==2;python_version<'3.9'or(os_name=='nt')", 0, "Ignoring leaf"),
        ("install -r marked.txt", 1, "cannot replace"),
        ("install leaf;unknown=='1'", 1, "invalid requirement"),
        ("install leaf;os_name~='x'", 1, "cannot evaluate"),
        ("install leaf>=one", 1, "invalid requirement 'leaf>=one'"),
        ("install leaf===1.0", 0, "already satisfied"),
        ("install leaf<1!0.1", 0, "already satisfied"),
        ("install -r wide.txt", 0, "already satisfied: leaf"),
        ("install -r latin.txt", 1, "latin.txt is not valid UTF-8: line 2"),
        ("install git+https://example.test/leaf", 1, "not a URL"),
        ("install .", 1, "not a URL"),
        ("install --upgrade pip sqlite3", 0, "standard library"),
        ("install -r good.txt", 0, "Ignoring other"),
        ("install -r loop.txt", 1, "nested too deeply"),
        ("install -r absent.txt", 1, "absent.txt"),
        ("install -r", 1, "needs a value"),
        ("install", 1, "at least one"),
        ("install --index-url=x leaf", 1, "no option --index-url"),
        ("install leaf.tar.gz", 1, "not a URL"),
        ("list", 0, "leaf    1.0"),
        ("list --format=json", 0, '[{"name": "leaf", "version": "1.0"}]'),
        ("freeze", 0, "leaf==1.0"),
        ("show leaf other", 0, "Version: 1.0"),
        ("show other", 1, "not found: other"),
        ("download leaf", 1, "only the commands"),
    ],
)
def test_command_lines(index, monkeypatch, line, code, text):
    (index / "good.txt").write_text("# needed\nleaf >= 1  # why\n\nother; os_name == 'nt'\n")
    (index / "loop.txt").write_text("-r loop.txt")
    (index / "marked.txt").write_text("leaf==2; python_version >= '3.9' and 'o' in os_name")
    (index / "wide.txt").write_bytes("# Größe\r\nleaf\r\n".encode("utf-16"))
    (index / "latin.txt").write_bytes("leaf\n# Größe\n".encode("latin-1"))
    monkeypatch.chdir(index)
    with monkeypatch.context() as patch:
        patch.setattr(sys, "path", [*map(str, index.glob("leaf-*"))])
        outcome = pip_command.run(line.split())
    assert outcome[0] == code
    assert text in outcome[1]


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        "!pip install -q tree",
        "%pip install tree",
        "import subprocess, sys\nsubprocess.check_call([sys.executable, '-m', 'pip', 'install', 'tree'])",
    ],
)
async def test_usual_spellings_install_the_package(node, fetched, line):
    async with node.interpreter(installable=["tree"], step_limits={"deadline": 600}) as python:
        result = await python.run(f"{line}\nimport tree\ntree.N")
        assert result.value == 7, result.stdout + result.stderr


@pytest.mark.slow
async def test_built_in_pip_leaves_the_name_packaging_to_the_program(node, fetched):
    async with node.interpreter(installable=["tree"], step_limits={"deadline": 600}) as python:
        result = await python.run(
            f"{PIP}import importlib.util, sys\n"
            "assert not [name for name in sys.modules if 'packaging' in name]\n"
            "assert importlib.util.find_spec('packaging') is None\n"
            "own = sys.modules['packaging'] = type(sys)('packaging')\n"
            'wanted = \'tree>=0.1; python_version > "3.9"\\r\\nother; os_name == "nt"\'\n'
            "open('wide.txt', 'w', encoding='utf-16').write(wanted)\n"
            "print(pip(['install', '-r', 'wide.txt']))\n"
            "assert sys.modules['packaging'] is own\n"
            "import tree\ntree.N"
        )
        assert (result.value, "Ignoring other" in result.stdout) == (7, True), result.stdout + result.stderr


@pytest.mark.slow
async def test_subprocess_has_the_installed_package(node, fetched):
    async with node.interpreter(installable=["tree"], step_limits={"deadline": 600}) as python:
        await python.run("%pip install tree")
        result = await python.run("!python -c 'import tree; print(tree.N)'")
        assert result.stdout == "7\n", result.stderr


@pytest.mark.guarantee("subprocesses")
@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_subprocess_can_call_the_installer_but_no_other_capability(node, fetched, isolation):
    child = """import asyncio
from wetware.guest import host, pip_command
print(pip_command.run(["install", "tree"]), host.call_object("record", "", "[[],{}]"))"""
    calls = []
    spec = {"installable": ["tree"], "capabilities": {"record": lambda: calls.append(1)}}
    async with node.interpreter(isolation=isolation, **spec) as python:
        result = await python.commands.run(["python", "-c", child], timeout=300)
        installed = "(0, 'Successfully installed leaf-1.0 tree-1.0\\n')"
        assert result.stdout == f"{installed} f0no capability 'record' was granted\n", result.stderr
        assert ((await python.run("import tree; tree.N")).value, calls) == (7, [])


@pytest.mark.slow
async def test_snippet_installs_without_subprocesses(node, index, monkeypatch):
    make_wheel(index, "wheel", files={"wheel.py": ""})
    make_wheel(index, "picky", files={"picky.py": ""}, requires=["leaf>1"])
    wheels = {"tree": ["tree-1", "leaf-1"], "wheel": ["wheel-1"], "picky": ["picky-1"]}

    def fetch(requirements, **_):
        return [read_wheel(next(index.glob(f"{each}*"))) for name in requirements for each in wheels[name]]

    async def pip(line):
        result = await python.run(f"{PIP}pip({line.split()})")
        return "{} {}".format(*result.value)

    monkeypatch.setattr(installer, "fetch_index_wheels", fetch)
    async with node.interpreter(installable=[*wheels], limits={"subprocesses": 0}) as python:
        assert await pip("install --no-deps tree") == "0 Successfully installed tree-1.0\n"
        assert await pip("freeze") == "0 tree==1.0\n"
        assert await pip("install -U tree") == "0 Successfully installed leaf-1.0 tree-1.0\n"
        said = await pip("install -U pip leaf setuptools wheel")
        assert re.fullmatch(r"(?s)0 .*leaf stays.*skipped setuptools.*installed wheel-1.0\n", said)
        assert (await pip("install picky")).startswith("1 ERROR: picky 1.0 needs leaf>1, but 1.0")
        wheels["tree"] = ["tree-2"]
        assert (await pip("install -U tree")).startswith("1 ERROR: cannot replace tree 1.0 with 2.0")
        assert await pip("freeze") == "0 leaf==1.0\ntree==1.0\nwheel==1.0\n"
        assert "The full pip needs" in await pip("install -e .")


@pytest.mark.slow
async def test_installed_package_is_patched_like_a_granted_one(node, index, fetched):
    modules = {"plotly/__init__.py": "", "plotly/io/__init__.py": "", "plotly/io/_renderers.py": "show = id"}
    make_wheel(index, "plotly", files=modules)
    async with node.interpreter(installable=["plotly"], step_limits={"deadline": 600}) as python:
        await python.run("%pip install plotly\nclass Chart: _repr_html_ = lambda _: 'chart'")
        result = await python.run("from plotly.io._renderers import show\nshow(Chart())")
        assert list(result.display) == [{"text/html": "chart"}], result.stderr


@pytest.mark.slow
async def test_refusal_names_an_alternative_and_is_not_recommended_again(node, fetched):
    async with node.interpreter(installable=["tqdm"], limits={"subprocesses": 0}) as python:
        await python.run("from wetware.guest.runner import hints\nhints.set_hint_audience('agent')")
        assert "use sqlite3" in (await python.run("%pip install DuckDB==1")).stderr
        await python.run("%pip install fpdf2 tqdm")
        assert "pip could not install it" in (await python.run("import fpdf")).stderr
        assert "%pip install tqdm" in (await python.run("import tqdm")).stderr


@pytest.mark.slow
def test_exit_ends_a_download_from_an_index_that_hangs(index, monkeypatch):
    source = """import asyncio, sys
from wetware.sandbox.installer import Installer
async def main():
    download = asyncio.create_task(Installer(["leaf"]).fetch(["leaf"], []))
    await asyncio.to_thread(sys.stdin.read)
asyncio.run(main())"""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        monkeypatch.setenv("PIP_FIND_LINKS", f"http://127.0.0.1:{silent.getsockname()[1]}/")
        monkeypatch.setenv("PIP_TIMEOUT", "600")
        monkeypatch.setenv("no_proxy", "*")
        silent.settimeout(60)
        with subprocess.Popen([sys.executable, "-c", source], stdin=subprocess.PIPE) as program:
            try:
                with silent.accept()[0] as pip, pip.makefile("rb") as request:
                    assert request.read(3) == b"GET"
                    program.stdin.close()
                    assert program.wait(60) == 0
                    pip.settimeout(60)
                    request.read()  # this returns when pip has ended
            finally:
                program.kill()


@pytest.mark.slow
async def test_session_gets_the_pure_form_of_a_package_that_has_a_webassembly_wheel(index):
    tag, library = "cp314-cp314-pyemscripten_2026_0_wasm32", "_fast.cpython-314-wasm32-emscripten.so"
    for name in ("leaf", "msgpack"):  # only the first also has a pure wheel
        make_wheel(index, name, files={f"{name}/{library}": b"\0asm\1\0\0\0"}, tag=tag)
    session = Installer(["*"])
    size = await session.fetch_wheels(["tree", "msgpack"], [], [])
    content = b"".join(map(session.read, range(0, size, installer.CHUNK_BYTES)))
    names = [f"{each}-py3-none-any.whl" for each in ("leaf-1.0", "msgpack-1.0", "tree-2.0")]
    assert sorted(zipfile.ZipFile(io.BytesIO(content)).namelist()) == names
    (granted,) = await asyncio.to_thread(fetch_index_wheels, ["leaf"])
    assert granted.file_name == f"leaf-1.0-{tag}.whl"
