"""Secrets, jobs, schedules, services, durable functions and sessions of earlier formats keep working.

The recorded folder `work` is a node's directory as `programs/write_work.py` left it. Suspended functions and
saved sessions contain an interpreter of 50 MB, so the old commit's code writes those during the test.
"""

import asyncio
import contextlib
import json
import time

import pytest
from guests_fixtures import PYTHON_GUESTS
from versions import (
    LATEST_WORK_FIRST,
    LOOPBACK,
    ROOT,
    WORK_FORMATS,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    formats,
    opened,
    recorded,
    restore,
    run_program,
    with_clock_set_back,
)

from wetware import Node, RemoteNode

pytestmark = PYTHON_GUESTS


@pytest.fixture(params=WORK_FORMATS)
def written(request):
    return recorded(request.param)


@pytest.fixture
def expected(written):
    return json.loads((written / "expected.json").read_text(encoding="utf-8"))["work"]


async def test_jobs_and_schedules_stored_by_an_earlier_version_still_run(written, expected, tmp_path):
    restore(written, tmp_path)
    async with opened(tmp_path, "work") as client:
        assert await client.secrets.names() == ["mail"]
        jobs = await client.jobs("mails")
        results = {done.key: done async for done in jobs.results()}
        assert results.keys() == {"done", "failed", "waiting"}
        assert results["done"].value == ["ADA", "sesame"]
        assert (results["failed"].ok, results["failed"].begun) == (False, 2)
        assert results["waiting"].value == ["BOB", "sesame"]
        assert {key: results[key].version for key in expected["results"]} == expected["results"]
        saved_cursor = max(expected["results"].values())
        assert [done.key async for done in jobs.results(after=saved_cursor)] == ["waiting"]

        reports, fired = await client.jobs("reports"), {}
        async with contextlib.aclosing(reports.results(follow=True)) as following:
            while len(fired) < 2:
                done = await anext(following)
                fired[done.key.split()[0]] = done.value
        assert fired == {"hourly": "report shops", "weekly": "report stock"}
        weekly = (await reports.schedules())["weekly"]
        assert (weekly.cron, weekly.zone) == ("0 3 * * mon", "Europe/Berlin")
        assert weekly.due > time.time() - 600


@pytest.mark.parametrize("written", WORK_FORMATS[1:], indirect=True)
async def test_stored_job_and_registered_function_keep_their_durable_capabilities(written, tmp_path):
    restore(written, tmp_path)
    for _ in range(2):  # the second start reads what the current version wrote
        async with opened(tmp_path, "work") as client:
            assert await client.functions.registered() == ["confirm"]
            [done] = [done async for done in (await client.jobs("orders")).results()]
            assert done.value == "tea", done
            assert (await client.functions.wait("tea")).value == "teatea"
            assert (await (await client.reached()).store.get("shop/order")).value == b"tea"


@pytest.mark.slow
async def test_a_stored_service_restarts_with_its_secret(written, expected, tmp_path):
    restore(written, tmp_path)
    for _ in range(2):  # the second start reads what the current version wrote
        async with opened(tmp_path, "work") as client:
            service = await client.service("mailer")
            # The stored record may still say "ready" for the run that ended with the old node.
            async with contextlib.aclosing(service.states()) as states:
                async for state in states:
                    [replica] = state.replicas
                    assert replica.state != "failing", replica
                    if replica.state == "ready" and replica.fence > expected["fence"]:
                        break
            expected["fence"] = replica.fence


@pytest.mark.slow
@pytest.mark.timeout(900)  # the old commit builds its own interpreter
@pytest.mark.parametrize("version", LATEST_WORK_FIRST)
async def test_suspended_functions_and_saved_sessions_resume(version, tmp_path):
    old, words = environment(checkout_or_skip(version), tmp_path), ["--data", tmp_path / "node", *LOOPBACK]
    with NodeProcess(old, *words) as node:
        saved = await asyncio.to_thread(run_program, old, "write_suspended.py", tmp_path / "blobs")
        assert node.stop() == 0

    with NodeProcess(environment(ROOT, tmp_path), *words) as node:
        async with client_of(node, tmp_path) as client:
            assert (await client.functions.result("finished")).value == [9, 1, 16]
            await client.functions.answer("suspended/1", 2)
            resumed = await client.functions.wait("suspended")
            assert (resumed.value, resumed.stdout) == ([9, 2, 16], "before\n"), resumed
            async with RemoteNode(client.session).interpreter(start=saved.strip()) as python:
                assert (await python.run("kept")).value == {"answer": 42}

    for visit in (2, 3):  # the second one resumes what the current version saved
        async with Node(blob_dir=tmp_path / "blobs") as node, node.interpreter(keep="ada") as python:
            assert (await python.run("next(visits)")).value == visit


@pytest.mark.slow
@pytest.mark.timeout(900)  # the old commit builds its own interpreter
@pytest.mark.parametrize("version", formats(first=5))  # format 4 has no durable capabilities
async def test_functions_suspended_on_an_answer_a_timer_or_with_capabilities_finish(version, tmp_path):
    old = with_clock_set_back(environment(checkout_or_skip(version), tmp_path), tmp_path)
    words = ["--data", tmp_path / "node", *LOOPBACK]
    with NodeProcess(old, *words) as node:
        addresses = json.loads(await asyncio.to_thread(run_program, old, "write_waiting.py"))
        assert node.stop() == 0

    with NodeProcess(environment(ROOT, tmp_path), *words) as node:
        async with client_of(node, tmp_path) as client:
            functions = client.functions
            timer = await functions.wait("timer")
            assert timer.value == ["a day", True], timer

            await functions.answer(addresses["answer"], 12)
            answered = await functions.wait("answer")
            assert (answered.value, answered.stdout) == (["tea", 12], "ordered\n"), answered

            store = (await client.reached()).store
            await store.put("shop/step", "meanwhile")  # a function that started again would overwrite this
            await functions.answer(addresses["capabilities"], "paid")
            granted = await functions.wait("capabilities")
            assert granted.value == "meanwhile", granted
            assert (await store.get("shop/step")).value == b"paid"
            assert [done.value async for done in (await client.jobs("mails")).results()] == ["PAID"]
            assert (await functions.wait("doubled")).value == 42
