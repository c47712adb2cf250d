"""The bytes that the work of an account may hold."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS

import wetware
from wetware.cluster.core.policy import Policy
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LimitError
from wetware.work.core.quota import WorkQuota
from wetware.work.core.records import DONE, JOB, Place

JOB_A, JOB_B, DONE_A = (Place("work/ada/q/", *each) for each in ((JOB, "a"), (JOB, "b"), (DONE, "a")))


def test_nothing_is_added_beyond_the_limit():
    quota = WorkQuota({"ada": 100}.get)
    quota.take(JOB_A, b"x" * 60)
    with pytest.raises(LimitError, match="may hold 100 bytes of the store, and would hold 152"):
        quota.admit("ada", {str(JOB_B): b"x" * 60})
    quota.admit("ada", {str(JOB_B): b"x" * 60}, [str(JOB_A)])
    quota.admit("bob", {"work/bob/q/job/a": b"x" * 600})
    quota.take(JOB_A, b"x" * 200)
    quota.admit("ada", {str(JOB_A): b"x" * 150})  # beyond the limit, and less than before
    quota.take(JOB_A, None)
    quota.admit("ada", {str(JOB_B): b"x" * 84})


def test_results_stop_further_jobs():
    quota = WorkQuota({"ada": 100}.get)
    quota.take(JOB_A, b"x" * 200)
    assert quota.exceeded("ada") is None
    quota.take(DONE_A, b"x" * 200)
    assert str(quota.exceeded("ada")).startswith("reached its results limit of 100 B")
    quota.take(DONE_A, None)
    assert quota.exceeded("ada") is None


class TestAnAccount:
    pytestmark = PYTHON_GUESTS

    async def test_by_its_policy(self, tmp_path):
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
