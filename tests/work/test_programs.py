"""Queues and services run the same programs: scripts with a header, project folders and built programs."""

import asyncio
import os
from unittest.mock import Mock

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import TENANT, tenant_cluster
from tiny_wheels import make_wheel

from wetware.errors import BrokenError, LocalError
from wetware.packages.build import build
from wetware.sandbox import packages
from wetware.spawn.options import Options
from wetware.work.job_checks import source_of
from wetware.work.programs import packages_with_header

pytestmark = PYTHON_GUESTS

HEADER = '# /// script\n# dependencies = ["tiny"]\n# ///\n'
MAIN = "import sys, tiny\nprint(tiny.WORD, sys.argv[1])\n"


UNUSABLE_HEADERS = [HEADER.replace("tiny", "./tiny"), HEADER.removesuffix("# ///\n")]


@pytest.fixture
def index(tmp_path, monkeypatch):
    """Make `tiny` the only available package."""
    wheel = make_wheel(tmp_path / "index", "tiny", files={"tiny.py": "WORD = 'hello'"})
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(wheel.parent))
    monkeypatch.setattr(packages, "cache_root", lambda: tmp_path / "cache")
    monkeypatch.setattr(packages, "_program_paths", {})


@pytest.mark.parametrize("name", ["Tiny>=2", "wetware"])
async def test_header_adds_no_package_that_the_program_has(name):
    assert await packages_with_header(HEADER.replace("tiny", name), ["tiny==1"], None) is None


@pytest.mark.parametrize("header", UNUSABLE_HEADERS)
async def test_script_with_an_invalid_header_is_refused(header, tmp_path):
    (script := tmp_path / "script.py").write_text(header)
    for call in source_of(script, Options(), fetch=True), packages_with_header(header, [], None):
        with pytest.raises(LocalError, match=r"(?s)script metadata.*fetch_packages=False"):
            await call
    assert header.encode() in (await source_of(script, Options(), fetch=False))[0]


async def test_header_in_a_folder_is_reported(tmp_path, caplog):
    (tmp_path / "__main__.py").write_text(HEADER)
    await source_of(tmp_path, Options(), fetch=True)
    assert "header of __main__.py is not read" in caplog.text


@pytest.mark.slow
@pytest.mark.usefixtures("index")
async def test_header_adds_to_the_packages_of_queues_and_functions(tmp_path):
    source = "\ufeff" + (HEADER + "def word():\n    import tiny\n    return tiny.WORD\n").replace(
        "\n", "\r\n"
    )
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        client = (await cluster.login("ada")).client
        functions, jobs = client.functions, await client.jobs("queue")
        for fetch in (True, False):
            await jobs.use(source + "word()", fetch_packages=fetch)
            await jobs.add([str(fetch)])
            values = [done.value async for done in jobs.results()][-1:]
            for name in (
                await functions.start(source, name=str(fetch), fetch_packages=fetch),
                await functions.start(source, name=str(fetch)),  # only repeats the start
                await functions.start(await functions.register(source, fetch_packages=fetch)),
            ):
                values.append((await functions.wait(name)).value)
            assert values == ["hello" if fetch else None] * 4


@pytest.mark.slow
@pytest.mark.usefixtures("index")
@pytest.mark.parametrize("package", ["absent", "tiny"])
async def test_source_with_an_unavailable_or_forbidden_package_is_refused(package, tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT + '\npackages = ["absent"]\n') as cluster:
        functions = (await cluster.login("ada")).client.functions
        source = HEADER.replace("tiny", package) + "def one(): return 1"
        with pytest.raises(LocalError, match=rf"(?s){package}.*fetch_packages=False"):
            await functions.start(source, name="f")
        await functions.start(source, name="f", fetch_packages=False)
        assert (await functions.wait("f")).value == 1


@pytest.mark.slow
async def test_wrong_name_in_imports_warns_the_caller_and_isolated_work_still_runs(tmp_path, caplog):
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        client = (await cluster.login("ada")).client
        jobs, source = await client.jobs("queue"), "def one(): return 1\none()"
        for give in (jobs.use, client.functions.register, client.functions.start):
            for name in ("json", "jsno"):
                caplog.clear()
                given = await give(source, imports=[name], isolation="process")
                assert (f"has a wrong name: {name}" in caplog.text) == (name == "jsno"), caplog.text
        assert (await client.functions.wait(given)).value == 1


async def first_output(service, program, **options):
    await service.run(program, args=["ada"], **options)
    while not any(said := [each.said for each in (await service.state()).copies]):  # noqa: ASYNC110 - no event
        await asyncio.sleep(0.02)
    return said[0]


@pytest.mark.slow
@pytest.mark.parametrize("form", ["script", "folder", "built"])
async def test_queue_and_service_run_a_large_program_with_its_packages(form, tmp_path, monkeypatch):
    files = {"tiny.py": "WORD = 'hello'", "tiny.bin": os.urandom(600_000)}  # too large for a record
    wheel = make_wheel((program := tmp_path / "project") / "wheels", "tiny", files=files)
    (program / "__main__.py").write_text(MAIN)
    if form == "script":
        monkeypatch.setenv("PIP_NO_INDEX", "1")
        monkeypatch.setenv("PIP_FIND_LINKS", str(wheel.parent))
        monkeypatch.setattr(packages, "cache_root", lambda: tmp_path / "cache")
        (program := tmp_path / "script.py").write_text(HEADER + MAIN)
    elif form == "built":
        program = build(program).content
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        client = (await cluster.login("ada")).client
        await (jobs := await client.jobs("queue")).use(program)
        await jobs.pause()
        await jobs.add(["ada", "bob"])
        await jobs.resume()
        assert {done.stdout async for done in jobs.results()} == {"hello ada\n", "hello bob\n"}
        assert "hello ada" in await first_output(await client.service("service"), program)


@pytest.mark.slow
async def test_folder_with_unusable_requirements_is_deployed_only_without_them(tmp_path):
    (program := tmp_path / "project").mkdir()
    (program / "__main__.py").write_text("print('hello')")
    (program / "requirements.txt").write_text("-e .")
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        client = (await cluster.login("ada")).client
        with pytest.raises(LocalError, match="not a wheel"):
            await (await client.jobs("queue")).use(program)
        with pytest.raises(LocalError, match=r"not a wheel.*fetch_packages=False"):
            await (service := await client.service("service")).run(program)
        assert "hello" in await first_output(service, program, fetch_packages=False)


async def test_script_is_refused_if_the_index_is_unreachable(tmp_path, monkeypatch):
    monkeypatch.setattr(packages, "script_with_packages", Mock(side_effect=BrokenError("out of reach")))
    (script := tmp_path / "script.py").write_text(HEADER)
    with pytest.raises(BrokenError, match="out of reach"):
        await source_of(script, Options(), fetch=True)
