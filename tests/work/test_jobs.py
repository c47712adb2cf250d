"""Jobs on a single-node cluster, from submission to result."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Cluster, Node
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LimitError, LocalError
from wetware.process.reasons import Exited
from wetware.services.blobs.core.blob_cid import BlobCid

pytestmark = PYTHON_GUESTS
CAP = 60


@pytest.fixture
async def jobs(tmp_path):
    """A queue on a single-node cluster."""
    where = {"ns": "jobs", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with asyncio.timeout(CAP), Node(data=tmp_path / "data") as node, Cluster(node, **where):
        yield await node.jobs("sums")


async def all_of(results):
    return {done.key: done async for done in results}


def double(item):
    print("doubling", item)
    return 2 * item


@pytest.mark.slow
async def test_function_runs_once_for_each_distinct_key(jobs):
    await jobs.use(double)
    assert await jobs.add({str(number): number for number in range(30)}) == 30
    assert await jobs.add({"7": 0, "new": 50}) == 1
    found = await all_of(jobs.results())
    assert {key: done.value for key, done in found.items()} == {
        **{str(number): 2 * number for number in range(30)},
        "new": 100,
    }
    assert found["7"].stdout == "doubling 7\n"
    assert {state async for state in jobs.states()} == {(key, "done", 1, Exited(0)) for key in found}
    await jobs.remove("7")
    assert await jobs.add({"7": 1}) == 1


@pytest.mark.slow
async def test_results_can_be_read_starting_after_a_given_version(jobs):
    await jobs.use("item")
    await jobs.add({"a": 1, "b": 2, "c": 3})
    first = [done async for done in jobs.results()]
    assert [done.version for done in first] == sorted(done.version for done in first)
    assert await all_of(jobs.results(first[0].version)) == {done.key: done for done in first[1:]}
    await jobs.add({"d": 4})
    assert (await all_of(jobs.results(first[-1].version))).keys() == {"d"}


@pytest.mark.slow
async def test_failed_job_is_retried_and_its_last_result_is_stored(jobs, monkeypatch):
    monkeypatch.setattr("wetware.work.core.retries.FIRST_RETRY_SECONDS", 0.01)
    await jobs.use("print('tried')\n1 / item", max_attempts=3)
    await jobs.add({"bad": 0, "good": 1})
    found = await all_of(jobs.results())
    assert (found["good"].begun, found["good"].ok) == (1, True)
    assert (found["bad"].begun, found["bad"].ok) == (3, False)
    assert "ZeroDivisionError" in found["bad"].stderr
    assert [state.key async for state in jobs.states() if state.state == "failed"] == ["bad"]
    await jobs.use("'mended'")
    assert await jobs.retry() == 1
    assert [done.value async for done in jobs.results(max(done.version for done in found.values()))] == [
        "mended"
    ]


@pytest.mark.slow
async def test_job_item_is_passed_to_a_program_file_as_command_line_arguments(jobs, tmp_path):
    program = tmp_path / "say.py"
    program.write_text("import sys\nprint(sys.argv[1:])\n")
    await jobs.use(str(program))
    await jobs.add({"a": ["x", "y"], "b": "z", "c": 3})
    found = await all_of(jobs.results())
    assert (found["a"].stdout, found["b"].stdout) == ("['x', 'y']\n", "['z']\n")
    assert "arguments" in str(found["c"].reason)


@pytest.mark.slow
async def test_large_items_and_values_are_stored_as_blobs(jobs):
    await jobs.use("item * 2", max_attempts=2)
    await jobs.add({"large": "ab" * 200_000, "small": "ab"})
    found = await all_of(jobs.results())
    assert (found["small"].value, found["large"].value) == ("abab", "ab" * 400_000)
    assert isinstance(found["large"].item, BlobCid)
    await jobs.use("1 / (len(item) - 400_000)")
    await jobs.remove("large")
    await jobs.add({"large": "ab" * 200_000})
    assert not (await all_of(jobs.results(found["large"].version)))["large"].ok
    await jobs.use("len(item)")
    assert await jobs.retry() == 1
    assert (await all_of(jobs.results()))["large"].value == 400_000


@pytest.mark.slow
async def test_results_of_scheduled_jobs_expire_after_the_retention_time(jobs):
    await jobs.schedule("beat", "x", every=1)
    await jobs.schedule("never", cron="0 0 29 2 *", zone="Asia/Tokyo")
    assert {key: each.item for key, each in (await jobs.schedules()).items()} == {"beat": "x", "never": None}
    await jobs.use("item", keep=0.5)
    async for done in jobs.results(follow=True):
        assert (done.key.startswith("beat 20"), done.value) == (True, "x")
        break
    await jobs.unschedule("beat", "never")
    while [state async for state in jobs.states()]:  # noqa: ASYNC110 - there is no event for it
        await asyncio.sleep(0.05)


@pytest.mark.slow
async def test_job_with_the_highest_priority_starts_first(jobs):
    await jobs.add({"low": 1, "late": 2}, priority=-1)
    await jobs.add({"high": 3}, priority=1)
    await jobs.use("item", concurrency=1, rate="100/s")
    assert next(iter(await all_of(jobs.results()))) == "high"
    with pytest.raises(LocalError, match="rate"):
        await jobs.use("item", rate="fast")
    with pytest.raises(LocalError, match="duration"):
        await jobs.add(["x"], delay="soon")


@pytest.mark.slow
async def test_arguments_that_cannot_be_stored_are_rejected(jobs, tmp_path):
    for spec, problem in (
        ({"capabilities": {"f": print}}, "cannot store the capability 'f'"),
        ({"http": "a.test"}, "cannot take `http`"),
        ({"dirs": {"/d": tmp_path}}, "a local directory"),
    ):
        with pytest.raises(LocalError, match=problem):
            await jobs.use("1", **spec)
    with pytest.raises(LocalError, match="not plain data"):
        await jobs.add({"a": object()})
    with pytest.raises(LimitError, match="blob"):
        await jobs.add({"a": "x" * 20_000_000})


@pytest.mark.slow
async def test_job_receives_its_own_files_and_can_return_large_files(jobs):
    await jobs.use(
        "open('out', 'w').write(open('shared').read() + open('own').read() * item)", files={"shared": "s"}
    )
    await jobs.add({"a": 400_000}, files={"a": {"own": "x"}})
    assert (await all_of(jobs.results()))["a"].files["out"] == b"s" + b"x" * 400_000


async def test_store_full_error_reports_how_many_jobs_were_added(jobs, monkeypatch):
    add_batch, batches = type(jobs)._add, []

    async def only_one_batch(self, contents):
        if batches:
            raise LimitError("the store is full", limit="store")
        batches.append(len(contents))
        return await add_batch(self, contents)

    monkeypatch.setattr(type(jobs), "_add", only_one_batch)
    keys = [str(number) for number in range(100)]
    with pytest.raises(LimitError, match="the store is full") as caught:
        await jobs.add(keys)
    assert f"the first {batches[0]} new jobs were added" in str(caught.value)
    monkeypatch.setattr(type(jobs), "_add", add_batch)
    assert await jobs.add(keys) == 100 - batches[0]


async def decide(item):
    from wetware.guest import job

    if item is None:
        job.fail("no such\nuser")
    if job.current().attempt == 1 or item == 0:
        job.retry(item, "busy")
    return list(job.current())


@pytest.mark.slow
async def test_job_reads_its_key_and_attempt_and_decides_about_retries(jobs):
    await jobs.use(decide, max_attempts=2, backoff="1h")
    await jobs.add({"bad": None, "Zoë": "10ms", "date": "Wed, 21 Oct 2015 07:28:00 GMT", "never": 0})
    found = await all_of(jobs.results())
    assert (found["Zoë"].value, found["date"].ok) == (["sums", "Zoë", 2, 2], True)
    assert (found["bad"].begun, found["bad"].stderr) == (1, "ww-job: do not retry: no such user\n")
    assert "max_attempts is 2" in found["never"].attempts[-1].error


@pytest.mark.slow
async def test_output_of_a_running_job_can_be_read_and_survives_cancelling(jobs):
    await jobs.use("import time\nprint('charged')\ntime.sleep(3600)")
    await jobs.add(["a"])
    while not ((output := await jobs.output("a")) and output.stdout):  # noqa: ASYNC110 - there is no event
        await asyncio.sleep(0.05)
    await jobs.cancel("a")
    assert (await jobs.result("a")).stdout == output.stdout == "charged\n"


async def test_schedule_on_a_queue_without_a_program_warns(jobs, caplog):
    await jobs.schedule("nightly", cron="@daily")
    assert "has no program" in caplog.text


async def test_job_waits_while_another_one_uses_its_volume(tmp_path):
    (tmp_path / "out").mkdir()
    where = {"runtime": RuntimeDirectory(tmp_path / "run"), "volumes": {"out": tmp_path / "out"}}
    async with asyncio.timeout(CAP), Node(data=tmp_path / "data") as node, Cluster(node, ns="jobs", **where):
        jobs = await node.jobs("q")
        await jobs.use(
            "import os, time\nwhile not os.listdir('/out'): time.sleep(0.05)", dirs={"/out": "out"}
        )
        await jobs.add(["a", "b"])
        while not (waiting := await jobs.waiting()):  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.05)
        assert "in use by process" in waiting[0].reason
        (tmp_path / "out" / "go").touch()
        assert [(done.ok, done.begun) async for done in jobs.results()] == [(True, 1)] * 2
