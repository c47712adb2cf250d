"""Queues and services run the same programs: scripts with a header, project folders and built programs."""

import asyncio
import os

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import TENANT, tenant_cluster
from tiny_wheels import make_wheel

from wetware.errors import LocalError
from wetware.sandbox import packages
from wetware.wasm.python.build import build
from wetware.work.job_checks import source_of

pytestmark = PYTHON_GUESTS

HEADER = '# /// script\n# dependencies = ["tiny"]\n# ///\n'
MAIN = "import sys, tiny\nprint(tiny.WORD, sys.argv[1])\n"


@pytest.mark.parametrize("start", [HEADER, "\ufeff" + HEADER.replace("\n", "\r\n")])
@pytest.mark.parametrize(("fetch", "expected"), [(True, ["other", "tiny"]), (False, ["other"])])
async def test_header_of_source_adds_to_its_packages(start, fetch, expected):
    stored = {"packages": ["other"]}
    source, _ = await source_of(start + "item", stored, fetch=fetch)
    assert (source[-4:], stored["packages"]) == ("item", expected)


@pytest.mark.parametrize("header", [HEADER.replace("tiny", "./tiny"), HEADER.removesuffix("# ///\n")])
async def test_invalid_header_is_refused(header):
    with pytest.raises(LocalError, match="script metadata"):
        await source_of(header + "item", {}, fetch=True)


async def first_output(service, program):
    await service.run(program, args=["ada"])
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
async def test_folder_with_unusable_requirements_is_still_a_service(tmp_path, caplog):
    (program := tmp_path / "project").mkdir()
    (program / "__main__.py").write_text("print('hello')")
    (program / "requirements.txt").write_text("-e .")
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        client = (await cluster.login("ada")).client
        with pytest.raises(LocalError, match="not a wheel"):
            await (await client.jobs("queue")).use(program)
        assert "hello" in await first_output(await client.service("service"), program)
    assert "gets none of the packages" in caplog.text
