"""The packages of an account's work. pip sees only an index on loopback."""

import http.server
import os
import random
import sys
import threading
from types import SimpleNamespace

import pytest
from guests_fixtures import PYTHON_GUESTS
from helper_modules import install_for_helpers
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from tenant_cluster import TENANT, tenant_cluster
from tiny_wheels import make_wheel

from wetware.base.values import plain_data
from wetware.cluster.core.policy import AccountLimits, Grant, Policy
from wetware.errors import LocalError
from wetware.packages import fetch as pip_runner
from wetware.packages import index_wheels
from wetware.packages.declared import DeclaredDependencies
from wetware.packages.index_wheels import fetch_index_wheels
from wetware.sandbox import packages
from wetware.services.blobs.store import BlobStore
from wetware.wasm.python.wheels import Wheel
from wetware.work.node import package_programs

pytestmark = PYTHON_GUESTS


@pytest.fixture(autouse=True)
def index(tmp_path, monkeypatch):
    folder, requests = tmp_path / "index", []

    class Handler(http.server.SimpleHTTPRequestHandler):
        def __init__(self, *arguments):
            super().__init__(*arguments, directory=folder)

        def do_GET(self):
            requests.append(self.path)
            if "endless-" not in self.path:
                super().do_GET()
                return
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + bytes(2 << 20))
            self.rfile.read()

        def log_message(self, *_):
            pass

    def add(name, *requires):
        files = {f"{name}.py": "N = 1", f"{name}.bin": random.Random(name).randbytes(100_000)}
        return make_wheel(folder / name, name, files=files, requires=requires)

    for name in [name for name in os.environ if name.startswith("PIP_") or name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}"
        monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
        monkeypatch.setenv("PIP_INDEX_URL", url)
        monkeypatch.setattr(packages, "cache_root", lambda: tmp_path / "cache")
        yield SimpleNamespace(add=add, url=url, requests=requests)
        server.shutdown()


@pytest.fixture
def programs(tmp_path, monkeypatch):
    """`PackagePrograms` without pip. Each package has 100 kB, and depends on `base`."""
    store, fetched = BlobStore(tmp_path / "blobs"), []

    def fetch(requirements, **_):
        [name] = requirements
        fetched.append(name)
        return [
            Wheel(name, "1", "", {name: random.Random(name).randbytes(100_000)}),
            Wheel("base", "1", "", {}),
        ]

    async def open_blobs():
        return SimpleNamespace(store=store)

    async def get(name, limit=None, allowed=None):
        grant = Grant(limits=AccountLimits(blobs=limit), packages=allowed)
        return (await cache.get("ada", grant, [name], b""))[0]

    monkeypatch.setattr(package_programs, "fetch_index_wheels", fetch)
    cache = package_programs.PackagePrograms(open_blobs)
    return SimpleNamespace(get=get, store=store, fetched=fetched)


@pytest.mark.guarantee("tenant-packages")
def test_only_names_and_versions_reach_pip(index):
    wheel = index.add("first")
    url = f"{index.url}/first/{wheel.name}"
    for each in (url, f"first @ {url}", str(wheel), wheel.name, ".", "--pre", "a;\0", "a" + ">1 " * 99 + "@"):
        with pytest.raises(LocalError, match="invalid requirement"):
            fetch_index_wheels([each])
    assert index.requests == []


async def test_huge_requirement_does_not_block_the_node():
    for each in (".zip[" * 1_000_000, f"a.zip{' ' * 1_000_000}@"):
        with pytest.raises(LocalError, match="invalid requirement"):
            await packages.program_with_packages([each])


@pytest.mark.guarantee("tenant-packages")
@pytest.mark.slow
def test_url_in_metadata_or_in_a_message_of_pip_is_not_fetched(index):
    url = f"{index.url}/other/{index.add('other').name}"
    index.add("first", f"other @ {url}")
    with pytest.raises(LocalError, match="given as a URL"):
        fetch_index_wheels(["first"])
    with pytest.raises(LocalError, match="pip cannot resolve"):
        fetch_index_wheels([f"first; No matching distribution found for {url} x"])
    assert not [path for path in index.requests if "other" in path]


@pytest.mark.guarantee("tenant-packages")
@pytest.mark.slow
def test_index_is_not_asked_for_a_dependency_that_is_not_allowed(index):
    index.add("first", "Other")
    with pytest.raises(LocalError, match="'other' is not allowed"):
        fetch_index_wheels(["first"], allowed={"first"})
    assert not [path for path in index.requests if "other" in path]


@pytest.mark.slow
def test_download_is_bounded_in_size_and_time(index, monkeypatch):
    index.add("endless")
    with pytest.raises(LocalError, match="more than the 1000000 bytes"):
        fetch_index_wheels(["endless"], max_bytes=1_000_000)
    monkeypatch.setattr(index_wheels, "MAX_FETCH_SECONDS", 0)
    with pytest.raises(LocalError, match="took too long"):
        fetch_index_wheels(["endless"])


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="the memory of pip is measured only on Linux")
def test_memory_of_pip_is_bounded(index, monkeypatch):
    index.add("first", f"endless\n\n{'a' * 40_000_000}")  # after an empty line comes the description
    index.add("endless")
    monkeypatch.setattr(index_wheels, "MAX_PIP_MEMORY_BYTES", 100_000_000)
    with pytest.raises(LocalError, match="more than 100000000 bytes of memory"):
        fetch_index_wheels(["first"])


@pytest.mark.slow
def test_only_the_end_of_long_warnings_from_pip_is_kept(tmp_path, monkeypatch):
    (tmp_path / "pip.py").write_text("raise SystemExit('a' * 10_000_000 + 'the reason')")
    install_for_helpers(monkeypatch, tmp_path, "pip")
    choices = (
        '--choices={"report": "", "sources": false, "webassembly": true, "precompiled": {}, "cache": ""}'
    )
    _, said = pip_runner._pip([choices], DeclaredDependencies(None, tmp_path, (), ()), print)
    assert len(said) < 5_000_000
    assert said.endswith("the reason\n")


@pytest.mark.guarantee("tenant-packages")
async def test_packages_stay_within_the_blob_limit(programs):
    for name in "abcc":
        await programs.get(name, 250_000)
        assert 100_000 < programs.store.usage()["ada"] <= 250_000
    for _ in range(2):
        with pytest.raises(LocalError, match="raise the limit 'blobs'"):
            await programs.get("d", 50_000)
    assert programs.fetched == list("abcd")


async def test_number_of_cached_programs_is_bounded(programs, monkeypatch):
    monkeypatch.setattr(package_programs, "MAX_PROGRAMS_PER_ACCOUNT", 2)
    monkeypatch.setattr(packages, "MAX_CACHED_PROGRAMS", 2)
    of_account = [await programs.get(name) for name in "abcd"]
    of_user = [
        await packages.program_with_packages([], [f"bounded_{name}"], isolation="shared") for name in "abcd"
    ]
    assert sum(map(os.path.exists, of_account)) == sum(map(os.path.exists, of_user)) == 2


async def test_policy_applies_to_the_dependencies_of_a_cached_program(programs):
    assert await programs.get("a") == await programs.get("a", allowed={"a", "base"})
    with pytest.raises(LocalError, match="'base' is not allowed"):
        await programs.get("a", allowed={"a"})


async def test_policy_applies_to_a_program_that_the_user_has_cached(programs):
    (shared := packages.cached_program_path(["a"], [], b"")).touch()
    assert await programs.get("a") == shared
    with pytest.raises(LocalError, match="'base' is not allowed"):
        await programs.get("a", allowed={"a"})


async def test_node_refuses_work_with_a_package_that_the_policy_does_not_list(tmp_path):
    async with tenant_cluster(tmp_path, ada=f'{TENANT}\npackages = ["My_Lib"]') as cluster:
        refusal = (await cluster.login("ada")).accounts.work_refusal
        assert not (await refusal(spec=plain_data.encode({"packages": ["my.lib>=2"]}))).reason
        assert "'x' is not allowed" in (await refusal(spec=plain_data.encode({"packages": ["x"]}))).reason


@pytest.mark.parametrize("value", ['"jinja2"', '["jinja2>=3"]', '["*"]', "[1]", "false"])
def test_invalid_list_of_packages_is_rejected(value):
    with pytest.raises(LocalError, match="invalid package"):
        Policy.parse(f"[login]\npackages = {value}")


@pytest.mark.guarantee("tenant-packages")
@pytest.mark.slow
async def test_packages_of_jobs_and_functions_are_counted_and_purged(tmp_path, index):
    index.add("first")
    index.add("second")
    async with tenant_cluster(tmp_path, ada=TENANT, root='grant = "all"') as cluster:
        ada, store = await cluster.login("ada"), await cluster.blob_store()
        jobs = await ada.client.jobs("q")
        await jobs.use("import first\nfirst.N", packages=["first"])
        await jobs.add(["a", "b"])
        assert [done.value or done async for done in jobs.results()] == [1, 1]
        source = "async def f():\n    import second\n    return second.N"
        done = await ada.client.functions.wait(await ada.client.functions.start(source, packages=["second"]))
        assert done.value == 1, done
        assert index.requests.count("/first/") == 1
        assert store.usage()[ada.id] > 200_000
        await (await cluster.login("root")).accounts.purge(id=ada.id)
        assert [*store.cids(), *store.root.glob("packages/*"), *tmp_path.glob("cache/packages/*")] == []


@pytest.mark.slow
async def test_only_work_of_an_earlier_release_keeps_the_numpy_of_the_index(tmp_path, index, monkeypatch):
    files = {"numpy/_core/_multiarray_umath.abi3.so": b"\0asm\1\0\0\0\0\x0f\x08dylink.0\1\4\0\0\0\0"}
    make_wheel(tmp_path / "index/numpy", "numpy", files=files, tag="cp314-cp314-pyemscripten_2026_0_wasm32")
    monkeypatch.setattr("wetware.wasm.python.data_package.wheels", dict)
    source = "async def f():\n    return 1"

    async def outcome(jobs):
        await jobs.use("1", packages=["numpy"])
        await jobs.add(["a"])
        return [done async for done in jobs.results()][-1]

    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        client = (await cluster.login("ada")).client
        with monkeypatch.context() as earlier:
            for module in "jobs", "function_definitions":
                earlier.setattr(f"wetware.work.{module}.with_typed_calls", dict)
            assert (await outcome(await client.jobs("old"))).value == 1
            await client.functions.start(source, name="old", packages=["numpy"])
        await client.functions.start(source, name="old", packages=["numpy"])  # it is the same start
        assert (await client.functions.wait("old")).value == 1
        assert "32 bits" in str(await outcome(await client.jobs("new")))
        new = await client.functions.start(source, packages=["numpy"])
        assert "32 bits" in str(await client.functions.wait(new))


@pytest.mark.slow
async def test_kept_sandbox_has_its_templates_packages_after_waking_on_another_node(tmp_path, index):
    index.add("first")
    async with kept_cluster(tmp_path, 2) as cluster:
        cluster.templates[""] = {"packages": ["first"]}
        box = await new_sandbox(await sandboxes_of(cluster), "x = 1")
        await box.pause()
        far = (await sandboxes_of(cluster, number=1))[box.id]
        assert (await far.run("import first; first.N + x")).value == 2
        assert index.requests.count("/first/") == 1


@pytest.mark.slow
async def test_operator_learns_of_an_installed_dependency_that_the_policy_lacks(tmp_path, index, caplog):
    index.add("first", "second", "third")
    index.add("second")
    index.add("third")
    async with kept_cluster(tmp_path, ada=f'{TENANT}\npackages = ["first", "third"]') as cluster:
        cluster.templates[""] = {"installable": ["first"]}
        source = "from wetware.guest.pip_command import run\nrun(['install', 'first'])\nimport second"
        await new_sandbox(await sandboxes_of(cluster), source)
    assert "has installed second as dependencies" in caplog.text
