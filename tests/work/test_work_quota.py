"""The storage quota for an account's work."""

import asyncio
from dataclasses import replace

import pytest
from guests_fixtures import PYTHON_GUESTS

import wetware
from wetware.cluster.core.policy import Policy
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LimitError
from wetware.work.core.quota import WorkQuota
from wetware.work.core.records import DONE_PREFIX, JOB_PREFIX, QueueConfig, RecordKey
from wetware.work.core.timetable import Timetable

JOB_A, JOB_B, DONE_A = (
    RecordKey("work/ada/q/", *each) for each in ((JOB_PREFIX, "a"), (JOB_PREFIX, "b"), (DONE_PREFIX, "a"))
)


def test_write_over_the_quota_is_rejected_unless_it_frees_space():
    quota = WorkQuota({"ada": 100}.get)
    quota.record_change(JOB_A, b"x" * 60)
    with pytest.raises(LimitError, match="quota of 100 bytes: it would use 152"):
        quota.admit("ada", {str(JOB_B): b"x" * 60})
    quota.admit("ada", {str(JOB_B): b"x" * 60}, [str(JOB_A)])
    quota.admit("bob", {"work/bob/q/job/a": b"x" * 600})
    quota.record_change(JOB_A, b"x" * 200)
    quota.admit("ada", {str(JOB_A): b"x" * 150})  # over the quota, but smaller than before
    quota.record_change(JOB_A, None)
    quota.admit("ada", {str(JOB_B): b"x" * 84})


def test_account_is_over_quota_only_when_its_results_exceed_the_limit():
    quota = WorkQuota({"ada": 100}.get)
    quota.record_change(JOB_A, b"x" * 200)
    assert quota.exceeded_results_limit("ada") is None
    quota.record_change(DONE_A, b"x" * 200)
    assert str(quota.exceeded_results_limit("ada")).startswith("reached its results limit of 100 B")
    quota.record_change(DONE_A, None)
    assert quota.exceeded_results_limit("ada") is None


@pytest.mark.parametrize(
    ("before", "after", "record"),
    [("use", "program", QueueConfig("1")), ("every/a", "every/a", Timetable(every=5.0))],
)
def test_account_over_its_quota_can_pause_but_store_nothing_more(before, after, record):
    before, after = f"work/ada/q/{before}", f"work/ada/q/{after}"
    quota, paused = WorkQuota(lambda _: 1), replace(record, paused=True).content()
    quota.record_change(RecordKey.parse(before), record.content())
    quota.admit("ada", {after: paused}, {before} - {after})
    with pytest.raises(LimitError):
        quota.admit("ada", {after: paused + b',"paused":true'}, {before} - {after})


class TestOnANode:
    pytestmark = PYTHON_GUESTS

    @pytest.mark.slow
    async def test_policy_quota_rejects_jobs_until_results_are_removed(self, tmp_path):
        policy = Policy.parse('[login]\npolicy = "allow"\ngrant = "all"\nlimits = { jobs = "8KiB" }')
        where = {"ns": "quota", "runtime": RuntimeDirectory(tmp_path / "run")}
        async with (
            asyncio.timeout(120),
            wetware.Node(data=tmp_path / "data") as node,
            wetware.Cluster(node, policy=policy, **where),
            wetware.connect(**where) as client,
        ):
            jobs = await client.jobs("q")
            with pytest.raises(LimitError, match="the limit 'jobs'"):
                await jobs.add({"large": "x" * 9000})
            await jobs.add(["a", "b"])
            await jobs.use("item * 9000", concurrency=1)
            first, second = [done async for done in jobs.results()]
            assert (first.ok, second.reason.which) == (True, "results")
            await jobs.remove(first.key)
            assert await jobs.retry() == 1
            assert [done.ok async for done in jobs.results(second.version)] == [True]
