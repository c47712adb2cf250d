"""What the host chooses for a sandbox's pip, from a local index with each kind of file."""

import asyncio
import hashlib
import http.server
import io
import os
import socket
import tarfile
import threading
import zipfile
from types import SimpleNamespace

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import DEFAULT_MODE_ONLY, ISOLATED_TOO, OTHER_MODE_NIGHTLY
from memory_cluster import until
from test_real_pip import needs_shell, sh
from tiny_wheels import make_wheel

from wetware.errors import LocalError
from wetware.packages import download_cache
from wetware.packages.accelerated import works_without_native_code
from wetware.packages.declared import DeclaredDependencies
from wetware.packages.fetch import Receiver, fetch
from wetware.packages.findings import Finding, Kind
from wetware.packages.index_wheels import fetch_index_wheels
from wetware.packages.pip_choices import MAX_OLDER_RELEASES, Chooser
from wetware.sandbox import installer
from wetware.sandbox.installer import Installer
from wetware.wasm.linking.shared_library import EMSCRIPTEN_MARK
from wetware.wasm.python import data_package

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

LINUX = "cp314-cp314-manylinux2014_x86_64"
EMSCRIPTEN = "cp314-cp314-pyemscripten_2026_0_wasm32"
WASI = "cp314-cp314-wasi_0_0_0_wasm32"
ELF = b"\x7fELF"
LIBRARY = b"\0asm\1\0\0\0\0\x0f\x08dylink.0\1\4\0\0\0\0"
GUARDED = "try:\n    from . import _fast\nexcept ImportError:\n    "
BACK_END = '[build-system]\nrequires = ["flit_core"]\nbuild-backend = "flit_core.buildapi"\n'


@pytest.fixture
def index(tmp_path, monkeypatch):
    """Serve a folder like PyPI: with hashes, and with each wheel's metadata as a file of its own."""
    folder, requests, gates = tmp_path / "index", [], {}
    folder.mkdir()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append(self.path[1:])
            name = self.path.strip("/")
            if name in gates:
                gates[name].wait()
            if self.path.endswith("/"):
                content = "".join(map(link_to, folder.glob(f"{name.replace('-', '_')}-*"))).encode()
            elif name.endswith(".metadata"):
                with zipfile.ZipFile(folder / name.removesuffix(".metadata")) as archive:
                    content = archive.read("-".join(name.split("-")[:2]) + ".dist-info/METADATA")
            else:
                content = (folder / name).read_bytes()
            kind = "text/html" if self.path.endswith("/") else "application/octet-stream"
            self.wfile.write(f"HTTP/1.0 200 OK\r\nContent-Type: {kind}\r\n\r\n".encode() + content)

        def log_message(self, *_):
            pass

    def link_to(path):
        metadata = 'data-dist-info-metadata="true"' * (path.suffix == ".whl")
        return (
            f'<a href="/{path.name}#sha256={hashlib.sha256(path.read_bytes()).hexdigest()}" {metadata}></a>'
        )

    def wheel(name, version="1", files=None, requires=(), tag="py3-none-any"):
        make_wheel(folder, name, version, files=files or {f"{name}.py": ""}, requires=requires, tag=tag)

    def source(name, version, code="", requires=()):
        project = f'name = "{name}"\nversion = "{version}"\ndescription = ""\ndependencies = {list(requires)}'
        files = {"pyproject.toml": f"{BACK_END}[project]\n{project}", f"{name}.py": code}
        with tarfile.open(folder / f"{name}-{version}.tar.gz", "w:gz") as archive:
            for path, text in files.items():
                entry = tarfile.TarInfo(f"{name}-{version}/{path}")
                entry.size, entry.mtime = len(text), 1e9
                archive.addfile(entry, io.BytesIO(text.encode()))

    for name in [name for name in os.environ if name.startswith("PIP_") or name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))
        monkeypatch.setenv("PIP_INDEX_URL", f"http://ada:hidden@127.0.0.1:{server.server_port}")
        monkeypatch.setattr(download_cache, "cache_root", lambda: tmp_path / "cache")
        folders = data_package.installed_folders
        extras = {data_package.WHEELS_FOLDER: [tmp_path / "extras"]}
        make_wheel(tmp_path / "extras", "wetware_compression", files={"_xz.abi3.so": LIBRARY}, tag=WASI)
        monkeypatch.setattr(data_package, "installed_folders", lambda kind: extras.get(kind) or folders(kind))
        wheel("cipher", files={"cipher.abi3.so": ELF}, tag=LINUX)
        source("cipher", "1")
        yield SimpleNamespace(folder=folder, wheel=wheel, source=source, requests=requests, gates=gates)
        for gate in gates.values():
            gate.set()
        server.shutdown()


async def deliver(*requested, account="", native=True, options=("wheels", "sources")):
    """Return the files that a sandbox gets, and the findings."""
    host = Installer(["*"], account, native=native)
    answer = await host.deliver([*requested], [], [], [*options])
    assert "hidden" not in str(answer)
    if not answer["size"]:
        return {}, answer["findings"]
    content = b"".join(map(host.read, range(0, answer["size"], installer.CHUNK_BYTES)))
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        return {name: archive.read(name) for name in archive.namelist()}, answer["findings"]


@pytest.mark.parametrize(
    ("files", "works"),
    [
        ({"p/__init__.py": ""}, True),
        ({"p/a.py": "", "p/a.cpython-314-x86_64-linux-gnu.so": ELF, "1f__mypyc.abi3.so": ELF}, True),
        ({"p/__init__.py": GUARDED + "pass", "p/_fast.so": ELF}, True),
        ({"p/__init__.py": GUARDED + "raise SystemError", "p/_fast.so": ELF}, False),
        ({"p/__init__.py": GUARDED + "pass", "p/a.py": "import p._fast", "p/_fast.so": ELF}, False),
        ({"p/__init__.py": GUARDED + "pass", "p/_fast.so": ELF, "p.libs/libz.so.1": ELF}, False),
        ({"p/__init__.py": "# _fast is loaded by ctypes", "p/_fast.so": ELF}, False),
        ({"p/__init__.py": "", "p-1.0.data/scripts/p": ELF}, False),
    ],
)
def test_linux_wheel_is_usable_only_if_its_native_code_is_optional(tmp_path, files, works):
    assert works_without_native_code(make_wheel(tmp_path, "p", files=files, tag=LINUX)) == works


@pytest.mark.slow
async def test_webassembly_wheel_loses_optional_modules_that_cannot_be_linked(index):
    files = {"lean/__init__.py": GUARDED + "pass", "lean/_fast.cpython-313-wasm32-emscripten.so": LIBRARY}
    index.wheel("lean", files=files, tag=EMSCRIPTEN)
    delivered, _ = await deliver("lean")
    assert delivered.keys() == {"lean-1-py3-none-any.whl"}


@pytest.mark.guarantee("installing-packages")
@ISOLATED_TOO
@pytest.mark.slow
async def test_each_package_comes_in_its_newest_usable_form(index):
    module = {"fast.cpython-314-wasm32-emscripten.so": LIBRARY}
    optional = {"lean/__init__.py": GUARDED + "pass", "lean/_fast.so": ELF}
    for name in ("both", "fast"):
        index.wheel(name, files=module, tag=EMSCRIPTEN)
        index.wheel(name, tag=LINUX)
    index.wheel("both")
    index.wheel("lean", "1.9")
    index.wheel("lean", "1.10", optional, tag="cp314-cp314-manylinux2014_x86_64")
    index.wheel("client", "1")
    index.wheel("client", "2", requires=["middle"])
    index.wheel("middle", requires=["cipher"])
    index.wheel("stale", "1")
    index.wheel("stale", "2", {"stale.so": ELF}, tag=LINUX)
    (index.folder / "oldie-1.tar.gz").write_bytes(b"the host cannot have opened this")
    files, findings = await deliver("both", "fast", "lean", "client", "stale", "oldie")
    pure = [f"{each}-py3-none-any.whl" for each in ("both-1", "client-1", "lean-1.10", "stale-1")]
    native = [f"fast-1-{EMSCRIPTEN}.whl", f"wetware_compression-1.0-{WASI}.whl"]
    assert files.keys() == {*pure, *native, "oldie-1.tar.gz"}
    assert "lean/_fast.so" not in zipfile.ZipFile(io.BytesIO(files[pure[2]])).namelist()
    with zipfile.ZipFile(io.BytesIO(files[f"fast-1-{EMSCRIPTEN}.whl"])) as fast:
        name = "fast.cpython-314-wasm32-wasi.so"
        assert fast.read(name) == LIBRARY + EMSCRIPTEN_MARK
        assert name.encode() in fast.read("fast-1.dist-info/RECORD")
    assert {each["message"] for each in findings} == {
        "client 1 is used instead of 2, which needs cipher (through middle 1), and that has native code",
        "lean is used without its native code, which it treats as optional",
        "oldie is built from its source archive",
        "stale 1 is used instead of 2, which has native code",
    }
    assert index.requests.count("client/") == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("requested", "kind", "package", "required_by", "text"),
    [
        ("app", "native", "cipher", ["app 2", "middle 1"], "app 2 needs middle 1, which needs cipher, which"),
        ("gensim", "native", "gensim", [], "instead of gensim, use nltk"),
        ("absent", "unknown", "absent", [], "absent is not in the package index"),
        ("app>2", "version", "app", [], "with a wheel for this sandbox is 2"),
        ("linked", "url", "other", ["linked 1"], "is given as a URL"),
    ],
)
async def test_refusal_names_the_blocker(index, requested, kind, package, required_by, text):
    index.wheel("app", "2", requires=["middle"])
    index.wheel("app", "1", requires=["relic"])  # neither archive may serve as a way out
    index.source("app", "0.1")
    index.source("relic", "1")
    index.wheel("middle", requires=["cipher"])
    index.wheel("gensim", "0.1")
    index.wheel("gensim", "4", tag=LINUX)
    index.wheel("linked", requires=[f"other @ {os.environ['PIP_INDEX_URL']}/other-1.tar.gz"])
    files, [found] = await deliver(requested)
    assert (files, found["kind"], found["package"], found["required_by"]) == ({}, kind, package, required_by)
    assert text in found["message"]


@pytest.mark.nightly
async def test_refusal_names_an_extra_only_if_leaving_it_out_helps(index):
    optional = '{0}; extra == "{1}"\nProvides-Extra: {1}'.format
    index.wheel("server", requires=[optional("cipher", "fast")])
    index.wheel("app", requires=[optional("server[fast]", "standard")])
    index.wheel("site", requires=["server[fast]"])
    for requested, advice in [
        ("server[fast]", "that is optional: install server without [fast]"),
        ("app[standard]", "that is optional: install app without [standard]"),
        ("site", ""),
    ]:
        _, [found] = await deliver(requested)
        assert (found["package"], found["message"].partition("; ")[2]) == ("cipher", advice)


@pytest.mark.slow
async def test_package_comes_alone_unless_it_must_bring_a_requested_one(index):
    index.wheel("tea", requires=["leaf"])
    index.wheel("leaf")
    assert len((await deliver("tea", options=["wheels", "alone"]))[0]) == 1
    assert len((await deliver("tea", options=["wheels"]))[0]) == 2
    host = Installer(["tea"])
    await host.deliver(["tea", "leaf"], [], [], ["wheels", "alone"])
    assert b"leaf-1-py3-none-any.whl" in host.read(0)


@pytest.mark.slow
async def test_wheel_of_an_extra_is_preferred_unless_its_version_is_excluded(index, tmp_path):
    make_wheel(tmp_path / "extras", "fast", "1", files={"fast.abi3.so": LIBRARY}, tag=WASI)
    index.wheel("fast", "2", files={"fast.abi3.so": LIBRARY}, tag=WASI)
    files, [found] = await deliver("fast")
    assert (min(files), found["kind"], found["usable"]) == (f"fast-1-{WASI}.whl", "precompiled", "1")
    assert min((await deliver("fast>1"))[0]) == f"fast-2-{WASI}.whl"


@pytest.mark.slow
async def test_numpy_of_the_index_is_refused_unless_it_is_given_by_path(index, tmp_path):
    module = {"numpy.abi3.so": LIBRARY}
    index.wheel("numpy", "2", files=module, tag=EMSCRIPTEN)
    index.wheel("table", requires=["numpy"])
    for name in "numpy", "table":
        with pytest.raises(LocalError, match=r"numpy.* overflows silently at 32 bits: .*data"):
            await asyncio.to_thread(fetch_index_wheels, [name])
    files, [found] = await deliver("numpy")
    assert (files, "32 bits; " in found["message"], "`data`" in found["message"]) == ({}, True, True)
    assert found["message"].startswith("numpy has native code that cannot run in this sandbox, and its")
    needed = DeclaredDependencies(None, tmp_path, ("numpy",), (), (), ())
    for number, place in enumerate([index.folder, index.folder / f"numpy-2-{EMSCRIPTEN}.whl"]):
        given = await asyncio.to_thread(fetch, needed, tmp_path / str(number), links=[place], say=print)
        assert [each.name for each in given] == [f"numpy-2-{EMSCRIPTEN}.whl"]
    make_wheel(tmp_path / "extras", "numpy", "1", files=module, tag=WASI)
    assert f"numpy-1-{WASI}.whl" in (await deliver("table"))[0]
    assert not (await deliver("numpy>1"))[0]


@pytest.mark.nightly
async def test_search_for_an_older_release_is_bounded(index):
    for version in range(MAX_OLDER_RELEASES + 10):
        index.wheel("app", str(version), requires=["cipher"] * bool(version))
    files, findings = await deliver("app")
    assert (files, [(each["kind"], each["package"]) for each in findings]) == (
        {},
        [("native", "cipher"), ("limit", "")],
    )


def with_field(field):
    """Return `requires` for a wheel that needs nothing, and has another field in its metadata."""
    return [f'unused; python_version < "3"\n{field}']


@pytest.mark.slow
async def test_retreat_keeps_the_requested_extras_and_a_declared_python_but_only_for_pip(index):
    modern, fast = with_field("Requires-Python: >=3.8"), with_field("Provides-Extra: fast")
    needs_cipher = ['cipher; extra == "fast"', *fast]
    for name, releases in {
        "login": [[], [], ["cipher", *modern]],
        "client": [[], modern, ["cipher", *modern]],
        "hasher": [[], [], needs_cipher],
        "signer": [[], fast, needs_cipher],
    }.items():
        for version, requires in enumerate(releases, 1):
            index.wheel(name, str(version), requires=requires)
    index.wheel("app", requires=["login"])
    index.wheel("stale", "1")
    index.wheel("stale", "2", {"stale.so": ELF}, modern, tag=LINUX)

    # The same account and cache: a program's resolution must not serve pip.
    receiver = Receiver(prefers_pure=True, sources=True)
    (granted,) = await asyncio.to_thread(fetch_index_wheels, ["login"], receiver=receiver, cache_for="")
    assert granted.version == "2"
    for requested, start in [
        ("login", "login 3 needs cipher, which has native code"),
        ("app", "app 1 needs login 3, which needs cipher"),
        ("hasher[fast]", "hasher 3 needs cipher"),
        ("stale", "stale has native code"),
    ]:
        files, [found] = await deliver(requested)
        assert (files, found["message"][: len(start)], found["usable"]) == ({}, start, "")
    assert not [each for each in index.requests if each.startswith(("login-1", "hasher-1"))]
    files, _ = await deliver("client[unknown]", "signer[fast]", "login<3", "stale==1", "hasher")
    expected = "client-2", "hasher-3", "login-2", "signer-2", "stale-1"
    assert files.keys() == {f"{each}-py3-none-any.whl" for each in expected}


@pytest.mark.slow
@pytest.mark.parametrize("placeholder", ["0.0.0a1", "0.0.1"])
async def test_retreat_ends_before_a_placeholder_unless_it_is_requested(index, placeholder):
    modern = with_field("Requires-Python: >=3.8")
    for name, newest in ("watcher", "1.3"), ("young", "0.0.9"):
        index.wheel(name, placeholder, requires=modern)
        index.wheel(name, newest, {f"{name}.so": ELF}, modern, tag=LINUX)
    index.wheel("app", requires=["watcher"])
    for requested in "watcher", "app":
        files, [found] = await deliver(requested)
        assert (files, found["usable"]) == ({}, "")
        assert "has native code" in found["message"]
    files, _ = await deliver(f"watcher=={placeholder}", "young")
    assert files.keys() == {f"{name}-{placeholder}-py3-none-any.whl" for name in ("watcher", "young")}


@pytest.mark.slow
async def test_optional_dependency_is_left_out_unless_another_package_needs_it(index):
    index.wheel("langsmith", requires=["meteorjson", "zstandard"])
    index.wheel("streamlit", requires=["pyarrow"])
    index.wheel("sdk", requires=["langsmith", "meteorjson"])
    index.wheel("meteorjson")
    for requested, delivered, left_out in [
        (["langsmith", "streamlit"], {"langsmith", "streamlit"}, {"meteorjson", "zstandard", "pyarrow"}),
        (["sdk"], {"sdk", "langsmith", "meteorjson"}, {"zstandard"}),
    ]:
        files, findings = await deliver(*requested)
        assert {each.partition("-")[0] for each in files} == delivered
        assert {each["package"] for each in findings} == left_out
    later = await Installer(["*"]).deliver(["langsmith"], [], ["meteorjson==1"], ["wheels"])
    assert [each["package"] for each in later["findings"]] == ["zstandard"]


@pytest.mark.parametrize("is_blocked", [False, True])
def test_refusal_advises_fewer_packages_only_if_no_obstacle_has_caused_the_search(tmp_path, is_blocked):
    chooser = Chooser(str(tmp_path / "report"), sources=False, webassembly=True, precompiled={}, cache="")
    if is_blocked:
        chooser._dead_ends[Finding(Kind.NATIVE, "cipher", required_by=("client 2",))] = None
    chooser.note_limit("the packages are too large", "use fewer")
    report = (tmp_path / "report").read_text()
    assert ("too large" in report, "cipher" in report, "fewer" in report) == (
        True,
        is_blocked,
        not is_blocked,
    )


@pytest.mark.slow
async def test_streamlit_without_pyarrow_gives_a_hint_also_for_errors_that_it_catches(node, tmp_path):
    files = {
        "streamlit/__init__.py": "",
        "streamlit/arrow.py": "def table(): import pyarrow",
        "streamlit/error_util.py": "def show_uncaught_app_exception(ex): print(ex)",
    }
    make_wheel(tmp_path, "streamlit", files=files)
    source = (
        "from streamlit import arrow, error_util\ntry: arrow.table()\n"
        "except ImportError as error: error_util.show_uncaught_app_exception(error)\narrow.table()"
    )
    result = await node.run(source, packages=["streamlit", tmp_path])
    assert "st.plotly_chart" in result.stdout
    assert "st.plotly_chart" in result.stderr


@pytest.mark.slow
async def test_module_with_a_plain_name_is_delivered_with_the_suffix_of_the_sandbox(index):
    files = {"fast/core.so": LIBRARY, "fast/core.py": ""}
    index.wheel("fast", files=files, tag=EMSCRIPTEN)
    (wheel,) = await asyncio.to_thread(fetch_index_wheels, ["fast"])
    assert [name for name in wheel.files if name.endswith(".so")] == ["fast/core.cpython-314-wasm32-wasi.so"]


@pytest.mark.slow
async def test_optional_modules_are_removed_if_only_some_of_them_can_be_linked(index):
    files = {"fast/core.so": LIBRARY, "fast/core.py": "", "fast/more.so": ELF, "fast/more.py": ""}
    index.wheel("fast", files=files, tag=WASI)
    (wheel,) = await asyncio.to_thread(fetch_index_wheels, ["fast"])
    assert [name for name in wheel.files if name.startswith("fast/")] == ["fast/core.py", "fast/more.py"]


@pytest.mark.slow
async def test_first_obstacle_is_reported_while_the_search_continues(index):
    index.wheel("client", "2", requires=["cipher"])
    index.wheel("client", "1", requires=["leaf"])
    index.wheel("leaf")
    index.gates["leaf"] = threading.Event()
    host, request = Installer(["*"]), (["client"], [], [], ["wheels", "progress"])
    early = await host.deliver(*request)
    assert early["is_pending"]
    assert early["findings"][0]["message"].startswith("client 2 needs cipher, which has native code")
    index.gates["leaf"].set()
    assert (await host.deliver(*request))["size"]
    assert index.requests.count("client/") == 1


@pytest.mark.slow
async def test_advice_on_versions_concerns_what_the_user_has_pinned(index):
    index.wheel("core", "1", {"core.so": ELF}, tag=LINUX)
    index.wheel("core", "2")
    index.wheel("model", "1", requires=["core==1"])
    index.wheel("model", "2", requires=["core==2"])
    index.wheel("app", requires=["model"])
    index.wheel("relic", requires=["core==1"])
    remove = "remove the pin on model, so that pip can choose a release that runs here"
    for requested, constraints, advice in [
        ("model==1", [], remove),
        ("app", ["model<2"], remove),
        ("relic", [], ""),
        ("core==1", [], "the newest version of core with a wheel for this sandbox is 2"),
    ]:
        answer = await Installer(["*"]).deliver([requested], constraints, [], ["wheels"])
        assert answer["findings"][0]["message"].partition("; ")[2] == advice


@pytest.mark.guarantee("installing-packages")
@pytest.mark.slow
@DEFAULT_MODE_ONLY
async def test_cached_request_does_not_wait_for_other_downloads(index):
    for name in ("quick", "slow"):
        index.wheel(name)
    assert (await deliver("quick", account="ada"))[0]
    index.gates["slow"] = threading.Event()
    slow = asyncio.gather(*(deliver("slow", account=name) for name in ("ada", "bob")))
    await until(lambda: index.requests.count("slow/") == 2)  # they have all threads, and the account's turn
    assert (await deliver("quick", account="ada"))[0]
    assert not slow.done()
    index.gates["slow"].set()
    assert all(files for files, _ in await slow)


@pytest.mark.slow
async def test_abandoned_download_delays_no_other_request_and_a_queued_one_says_so(index):
    for name in ("quick", "slow", "other"):
        index.wheel(name)
    host, neighbour, options = Installer(["*"], "ada"), Installer(["*"], "ada"), ["wheels", "progress"]
    assert (await host.deliver(["quick"], [], [], options))["size"]
    index.gates["slow"] = threading.Event()
    abandoned = asyncio.create_task(host.deliver(["slow"], [], [], options))
    await until(lambda: "slow/" in index.requests)
    queued = await neighbour.deliver(["other"], [], [], options)
    assert (queued["is_pending"], queued["findings"][0]["message"][:28]) == (
        True,
        "waiting for another download",
    )
    abandoned.cancel()
    await asyncio.wait([abandoned])
    assert (await host.deliver(["quick"], [], [], options))["size"]
    assert (await neighbour.deliver(["other"], [], [], options))["size"]
    index.gates["slow"].set()


@pytest.mark.slow
async def test_receiver_gets_nothing_that_it_cannot_use(index):
    index.wheel("fast", files={"fast.abi3.so": LIBRARY}, tag=EMSCRIPTEN)
    index.source("oldie", "1")
    assert "`module_size` is 0" in (await deliver("fast", native=False))[1][0]["message"]
    with pytest.raises(LookupError, match="oldie has only a source archive"):
        await Installer(["*"], native=True).fetch_wheels(["oldie"], [], [])
    with pytest.raises(LocalError, match="oldie has only a source archive, and building"):
        await asyncio.to_thread(fetch_index_wheels, ["oldie"])
    assert "oldie-1.tar.gz" not in index.requests


@pytest.mark.guarantee("installing-packages")
@ISOLATED_TOO
@pytest.mark.slow
async def test_cache_serves_one_account_and_configuration_and_lets_releases_appear(
    index, tmp_path, monkeypatch
):
    async def asked(**options):
        index.requests.clear()
        return *(await deliver("tea", **options))[0], [
            each for each in index.requests if "metadata" not in each
        ]

    old, new = "tea-1-py3-none-any.whl", "tea-2-py3-none-any.whl"
    index.wheel("tea", "1")
    assert await asked() == (old, ["tea/", old])
    assert await asked() == (old, [])
    assert await asked(account="bob") == (old, ["tea/", old])
    (tmp_path / "pip.conf").write_text("[global]\ntimeout = 99")
    assert await asked() == (old, ["tea/"])
    index.wheel("tea", "2")
    assert await asked(options=["wheels", "sources", "refresh"]) == (new, ["tea/", new])
    monkeypatch.setattr(download_cache, "RESOLUTION_SECONDS", 0)
    monkeypatch.setattr(download_cache, "MAX_CACHE_BYTES", 0)
    assert await asked(account="bob") == (new, ["tea/", new])
    assert not list(tmp_path.glob("cache/downloads/*/*"))


@pytest.mark.guarantee("installing-packages")
@ISOLATED_TOO
@pytest.mark.slow
async def test_download_ends_with_its_sandbox(node, index, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        monkeypatch.setenv("PIP_INDEX_URL", f"http://127.0.0.1:{silent.getsockname()[1]}/")
        monkeypatch.setenv("PIP_TIMEOUT", "600")
        silent.settimeout(120)
        async with node.interpreter(installable=["tea"], limits={"subprocesses": 0}) as python:
            step = asyncio.create_task(python.run("%pip install tea", timeout=300))
            pip, _ = await asyncio.to_thread(silent.accept)
            assert await asyncio.to_thread(pip.recv, 3) == b"GET"
        await asyncio.gather(step, return_exceptions=True)
        with pip, pip.makefile("rb") as request:
            pip.settimeout(60)
            await asyncio.to_thread(request.read)  # this returns when pip has ended


@needs_shell
@pytest.mark.slow
async def test_pip_installs_each_kind_and_names_the_differences(node, index):
    index.wheel("fast", files={"fast.cpython-314-wasm32-emscripten.so": LIBRARY}, tag=EMSCRIPTEN)
    index.wheel("pyyaml", files={"yaml.py": "", "_yaml.so": ELF}, tag=LINUX)
    index.wheel("uvicorn", requires=['uvloop; extra == "standard"\nProvides-Extra: standard'])
    index.wheel("client", "1", requires=["uvicorn[standard]"])
    index.wheel("client", "2", requires=["cipher"])
    index.source("oldie", "1", "print('built')", ["pyyaml"])
    async with node.interpreter(installable=["*"]) as python:
        said = await sh(python, "pip install -q client oldie && python -c 'import oldie, yaml'")
        assert sorted(said.splitlines()) == [
            "WARNING: client 1 is used instead of 2, which needs cipher, and that has native code",
            "WARNING: client 2 needs cipher, which has native code; trying other versions",
            "WARNING: pyyaml is used without its native code, which only makes it faster",
            "WARNING: uvicorn 1 needs uvloop, which is left out: it is optional, and needs native code",
            "built",
        ]
        assert "Would install client-2" in await sh(python, "pip install --dry-run -U --no-deps client")
        assert "fast-1 wetware-compression-1.0" in await sh(python, "pip install --dry-run fast | tr _ -")
        digest = hashlib.sha256(next(index.folder.glob("fast-*")).read_bytes()).hexdigest()
        pin = "echo fast==1 --hash=sha256:{} > pins && pip install -q --no-deps -r pins".format
        assert "DO NOT MATCH" in await sh(python, pin("0" * 64), ok=False)
        said = await sh(python, f"{pin(digest)} && pip check && ls /usr/local/lib/*/site-packages")
        assert "fast.cpython-314-wasm32-wasi.so" in said
        assert "fast is being compiled" in await sh(python, "pip install --force-reinstall --no-deps fast")
        assert "%restart" not in said


@needs_shell
@pytest.mark.nightly
async def test_source_archive_needs_installable_dependencies_or_yields_to_an_older_wheel(node, index):
    index.wheel("other")
    index.wheel("tea", "1")
    for name in ("tea", "oldie"):
        index.source(name, "2", requires=["other"])
    async with node.interpreter(installable=["oldie", "tea"]) as python:
        assert "oldie needs other, but other is not installable" in await sh(
            python, "pip install oldie", ok=False
        )
        assert "Successfully installed tea-1\n" in await sh(python, "pip install tea")
    assert "other/" not in index.requests


@needs_shell
@pytest.mark.slow
async def test_snippets_pip_installs_into_the_active_venv(node, index):
    index.wheel("tea")
    source = """import glob, os, subprocess, venv
venv.create("/tmp/v")
env = {**os.environ, "PATH": "/tmp/v/bin:/usr/bin"}
subprocess.run("pip install tea", shell=True, env=env, check=True)
len(glob.glob("/tmp/v/lib/*/*/tea.py"))"""
    async with node.interpreter(installable=["tea"]) as python:
        assert (await python.run(source, timeout=300)).value == 1


@needs_shell
@pytest.mark.upstream
async def test_common_libraries_install_from_the_real_index(node):
    limits = {"memory": "2GiB", "files": "1GiB"}
    async with node.interpreter(installable=["*"], limits=limits) as python:
        await sh(python, "pip install requests flask pymongo watchdog docopt google-auth && pip check")
        await sh(python, "python -c 'import requests, flask, bson, watchdog.events, docopt, google.auth'")
        assert "has native code" in await sh(python, "pip install psutil", ok=False)
