"""Retries, the output of attempts, and jobs that wait for jobs, on a simulated store."""

import asyncio
import errno
from itertools import pairwise
from types import SimpleNamespace

import pytest
from test_job_rules import simulate, simulated, states

from wetware.capnp.rpc.exceptions import FailedError
from wetware.cli.work.job_logs import follow_output
from wetware.errors import LimitError, LocalError, RemoteError
from wetware.kv.client import Store
from wetware.process.reasons import Exited, Killed, Shutdown
from wetware.sandbox.result import Result
from wetware.work.core.job_logs import MAX_LOG_BYTES, JobOutput, encode_logs, read_logs
from wetware.work.core.records import QueueConfig
from wetware.work.core.retries import MAX_DELAY_SECONDS, retry_delay
from wetware.work.core.stalls import CAPACITY_DEADLOCK, LIMIT_DEADLOCK
from wetware.work.core.waiting import StartError, classify_start_error
from wetware.work.node import job_runner
from wetware.work.node.grants import _AwaitedQueue
from wetware.work.node.job_slots import MAX_PARENTS_PER_SLOT
from wetware.work.node.job_waits import MAX_POLLED_KEYS, JobWaits
from wetware.work.node.quota import WorkQuota


async def printing_queue(world, seconds, **settings):
    """Return a queue with the job `a`, which prints a line each second and then fails."""

    async def run(_node, _use, _options, _item, attempt):
        printed = bytearray()
        attempt.on_start(SimpleNamespace(printed=lambda: (bytes(printed), b"")))
        for second in range(seconds):
            printed += b"%d.%d\n" % (attempt.number, second)
            await asyncio.sleep(1)
        return Result(stdout_bytes=bytes(printed), stderr_bytes=b"", reason=Exited(1))

    job_runner._run, jobs = run, world.queue()  # `simulate` restores it
    await jobs.use("1", **settings)
    await jobs.add(["a"])
    return jobs


async def parents_of(world, children, **settings):
    """Return a queue whose jobs with the item None add a job to `children`, and poll for its result."""

    async def run(node, use, options, item, attempt):
        if item is not None:
            return await world.run(node, use, options, item)
        queue, key = _AwaitedQueue(children, attempt.waits), f"child of {attempt.place.key}"
        await children.add({key: 0}, group="g")
        while not await queue.result(key):  # noqa: ASYNC110 - as users do
            await asyncio.sleep(5)
        return Result(stdout_bytes=b"", stderr_bytes=b"", reason=Exited(0))

    job_runner._run, parents = run, world.queue()
    await children.use("1")
    await parents.use("1", **settings)
    world.node()
    return parents


async def kinds_of_records(world):
    return {item.key.split("/")[3] async for item in world.records.items("work/")}


@pytest.mark.parametrize(
    ("code", "stderr", "delay"),
    [
        (65, b"ww-job: do not retry: no such user\n", None),
        (75, b"50%ww-job: retry after 30s: ww-job: retry after 9s\n", 30),
        (75, b"ww-job: retry after " + b"9" * 400 + b"s", MAX_DELAY_SECONDS),
        (1, b"ValueError: ww-job: do not retry", 2),
        (1, b"ValueError: ww-job: retry after 30s", 2),
        (65, b"", 2),
        (75, b"ww-job: retry after -1s", 2),
    ],
    ids=range(7),
)
def test_program_decides_about_a_retry_only_with_both_exit_code_and_line(code, stderr, delay):
    assert retry_delay(QueueConfig(tries=3), 2, Exited(code), stderr) == delay
    assert retry_delay(QueueConfig(tries=3), 3, Exited(code), stderr) is None


@pytest.mark.parametrize("stored", ["x", float("nan"), -1, [1]])
def test_invalid_stored_backoff_is_ignored(stored):
    assert retry_delay(QueueConfig(tries=9, backoff=stored, max_backoff=stored), 3, Exited(1), b"") == 4


def test_start_waits_only_if_the_error_can_pass():
    assert classify_start_error(OSError(errno.ENOSPC, "")) is StartError.BUSY
    twice = FailedError("the directory is already in use by the same process")
    assert classify_start_error(twice) is StartError.INVALID


def test_stored_output_is_bounded_and_malformed_entries_are_ignored():
    found = read_logs(encode_logs([JobOutput(n, 1.0, bytes(65536)) for n in range(30)]))
    assert sum(each.size for each in found) == MAX_LOG_BYTES
    assert (found[0].stdout_omitted, found[-1].size) == (65536, 65536)
    assert read_logs(b'{"form":1,"entries":[1,[1,2,3,4,5,6]]}') == read_logs(b"x") == []


@simulated
async def test_retries_follow_the_backoff_and_their_output_expires_with_the_result(world):
    jobs = await printing_queue(world, 1, max_attempts=4, backoff="20s", max_backoff=50, keep=10)
    assert await jobs.output("a") is None
    world.node()
    [done] = [done async for done in jobs.results()]
    assert [int(b.started - a.ended + 0.01) for a, b in pairwise(done.attempts)] == [20, 40, 50]
    assert [(await jobs.output("a", attempt=n)).stdout for n in (1, 3, None)] == ["1.0\n", "3.0\n", "4.0\n"]
    with pytest.raises(LocalError, match="from 1 to 4"):
        await jobs.output("a", attempt=5)
    await asyncio.sleep(15)
    assert await kinds_of_records(world) == {"program"}


@simulated
async def test_job_that_is_not_watched_stores_only_its_claim_and_result(world):
    jobs = await printing_queue(world, 10)
    world.node()
    assert len([done async for done in jobs.results()]) == 1
    written = [key.split("/q/")[1] for key in world.store.written if "/q/" in key]
    assert sorted(written) == ["done/a", "job/a", "job/a", "program", "runs/a", "runs/a"]


@simulated
async def test_cancelled_job_keeps_its_output_and_has_one_result(world):
    jobs = await printing_queue(world, 100)
    world.node()
    await asyncio.sleep(3)
    assert await jobs.cancel("a") == 1
    done = await jobs.result("a")
    assert (done.reason, done.stdout[:8]) == (Killed(), "1.0\n1.1\n")
    await asyncio.sleep(3)
    assert await jobs.result("a") == done
    await jobs.remove("a")
    assert await kinds_of_records(world) == {"program"}


@simulated
async def test_node_that_sends_no_output_is_reported_and_does_not_prevent_cancelling(world):
    jobs = await printing_queue(world, 100)
    world.node()._runners[0]._send_output = lambda _: None
    await asyncio.sleep(3)
    with pytest.raises(RemoteError, match="has sent no output"):
        await jobs.output("a")
    assert await jobs.cancel("a") == 1
    await asyncio.sleep(3)
    assert (await jobs.output("a")).stdout.startswith("1.0\n")
    assert "tail" not in await kinds_of_records(world)


@simulated
async def test_output_beyond_the_quota_is_counted_but_not_stored(world):
    jobs = await printing_queue(world, 1, max_attempts=2)
    world.node().quota = WorkQuota(world.records, lambda _: 1)
    await asyncio.sleep(10)
    assert (await jobs.output("a", attempt=1))[2:] == (b"", b"", 4, 0)


@simulated
async def test_stopping_node_stores_the_output_and_the_reason(world):
    jobs = await printing_queue(world, 100, max_attempts=2, backoff="1h")
    for _ in range(2):
        node = world.node()
        await asyncio.sleep(3)
        await node.drain(1)
    done = await jobs.result("a")
    assert (done.reason, done.stdout[:4], done.attempts[0].error) == (Shutdown(), "2.0\n", str(Shutdown()))
    assert (await jobs.output("a", attempt=1)).stdout[:4] == "1.0\n"


def test_following_prints_each_line_of_each_attempt_once(capfd):
    async def scenario(world):
        jobs = await printing_queue(world, 3, max_attempts=2)
        world.node()
        await follow_output(jobs, await jobs.state("a"), None)

    simulate(scenario)
    shown = capfd.readouterr()
    assert shown.out.split() == ["1.0", "1.1", "1.2", "2.0", "2.1", "2.2"]
    assert "attempt 1 failed" in shown.err


@simulated
async def test_backlog_shows_that_no_slot_is_free_with_one_record_and_no_warning(world):
    jobs = world.queue()
    world.node()
    await jobs.use("1")
    await jobs.add({str(n): 5 for n in range(10)})
    await asyncio.sleep(8)
    assert "no free slot" in (await jobs.state("9")).waiting[0].reason
    await jobs.add(["later"], delay=3e9)
    assert (await jobs.state("later")).waiting == ()
    await jobs.remove("later")
    assert len([done async for done in jobs.results()]) == 10
    await asyncio.sleep(5)
    assert (await jobs.waiting(), jobs._warned) == ([], set())
    assert sum("/waiting/" in key for key in world.store.written) == 1


def test_one_look_at_unfinished_work_is_not_waiting():
    waits = JobWaits((changes := []).append)
    waits.on_poll("q", "a", finished=False)
    assert changes == []
    waits.on_poll("q", "a", finished=False)
    waits.on_poll("q", "a", finished=True)
    assert changes == [{"q"}, set()]


def test_polling_is_noticed_after_many_single_looks():
    waits = JobWaits((changes := []).append)
    for key in [*range(MAX_POLLED_KEYS), "child", "child"]:
        waits.on_poll("q", key, finished=False)
    assert changes == [{"q"}]


@simulated
async def test_job_that_has_stopped_polling_takes_its_slot_again(world):
    async def run(node, use, options, item, attempt):
        for _ in range(2):
            await _AwaitedQueue(jobs, attempt.waits).states()
        return await world.run(node, use, options, item)

    job_runner._run, jobs = run, world.queue()
    world.node()
    await jobs.use("1")
    for key in "abc":
        await jobs.add({key: 100})
        await asyncio.sleep(10)
    assert await states(jobs) == {"a": "running", "b": "running", "c": "waiting"}


@pytest.mark.slow
@simulated
async def test_waiting_parents_free_their_slots_but_do_not_all_start(world):
    children = world.queue("children")
    parents = await parents_of(world, children)
    await children.pause()
    await parents.add(dict.fromkeys(map(str, range(24))))
    await asyncio.sleep(90)
    assert [*(await states(parents)).values()].count("running") - 2 * MAX_PARENTS_PER_SLOT in (0, 1)
    await children.resume()
    assert [done.ok async for done in parents.results()] == [True] * 24


@pytest.mark.parametrize("limit", ["concurrency", "group_concurrency"])
def test_deadlock_by_a_limit_of_the_queue_is_reported_until_the_limit_is_raised(limit):
    async def scenario(world):
        jobs = await parents_of(world, world.queue(), **{limit: 1})
        await jobs.add({"a": None}, group="g")
        await asyncio.sleep(15)
        assert [each.reason for each in (await jobs.state("child of a")).waiting] == [LIMIT_DEADLOCK]
        await jobs.use("1", **{limit: 2})
        await asyncio.sleep(15)
        assert (set((await states(jobs)).values()), await jobs.waiting()) == ({"done"}, [])

    simulate(scenario)


@simulated
async def test_deadlock_by_the_capacity_of_the_node_is_reported(world):
    children, world.full = world.queue("children"), True
    await (await parents_of(world, children)).add({"a": None})
    await asyncio.sleep(15)
    assert CAPACITY_DEADLOCK in [each.reason for each in await children.waiting()]


@simulated
async def test_job_is_cancelled_even_if_its_output_does_not_fit(world):
    async def admit(puts, _deletes=()):
        if sum(map(len, puts.values())) > 600:
            raise LimitError("over the quota")

    jobs = await printing_queue(world, 500)
    world.node()
    await asyncio.sleep(150)
    jobs._access._work = Store(world.service.internal_handle("work/ada/", None, admit))
    assert (await jobs.cancel("a"), (await jobs.result("a")).stdout) == (1, "")


@simulated
async def test_reason_given_to_fail_is_not_displaced_by_later_output(world):
    async def run(*_):
        return Result(stdout_bytes=b"", stderr_bytes=b"ww-job: do not retry: gone\nbye\n", reason=Exited(65))

    jobs, job_runner._run = await printing_queue(world, 0), run
    world.node()
    assert [done.attempts[0].error[-6:] async for done in jobs.results()] == [": gone"]


@simulated
async def test_job_that_waits_for_its_group_names_the_limit(world):
    jobs = world.queue()
    world.node()
    await jobs.use("1", group_rate="1/h")
    await jobs.add({"x": 60, "y": 0}, group="g")
    await asyncio.sleep(3)
    reasons = {each.key: [*map(str, each.waiting)] async for each in jobs.states()}
    assert reasons == {"x": [], "y": ["its group 'g' is limited to one start every 3600 s"]}
