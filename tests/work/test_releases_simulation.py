"""What a rollback undoes, and which release `ready` reports, on a simulated cluster."""

import asyncio
import random

import pytest
import virtual_time
from test_services_simulation import start_cluster

from wetware.cli.apply.verdict import wait_for_verdict
from wetware.errors import RemoteError
from wetware.process.reasons import Exited
from wetware.work.core.replicas import Service as DesiredState
from wetware.work.core.scaling import Scaling
from wetware.work.services import Service

pytestmark = pytest.mark.search


@pytest.fixture
def programs_after(monkeypatch):
    """Run a scenario on a service with three replicas, and return the programs that run a minute later."""

    async def run(scenario):
        nodes, service = start_cluster(random.Random(0), [], monkeypatch, 2, trouble=0.0)
        try:
            async with asyncio.timeout(300):
                await service.run(b"good", replicas=3)
                await service.ready()
                await scenario(service)
                await asyncio.sleep(60)
                assert (await service.state()).settled
                return [each.program for node in nodes for each in node.processes if not each._end.done()]
        finally:
            for node in nodes:
                await node.die()

    return lambda scenario: virtual_time.run(run(scenario))


@pytest.mark.slow
@pytest.mark.parametrize(
    "release",
    [{"replicas": 1}, {"replicas": 5}, {"replicas": 1, "max_surge": 1}, {"replicas": 1, "where": ["a=b"]}],
    ids=str,
)
def test_nodes_restore_the_number_of_replicas_without_a_client(programs_after, release):
    assert programs_after(lambda service: service.run(b"broken", **release)) == [b"good"] * 3


@pytest.mark.slow
@pytest.mark.parametrize(
    ("then", "expected"),
    [
        (lambda service: service.rollback(), [b"good"] * 3),
        (lambda service: service.scale(2), [b"good"] * 2),
        (lambda service: service.run(b"broken", replicas=2, args=["again"]), [b"good"] * 3),
        (lambda service: service.run(b"mended"), [b"mended"]),
    ],
    ids=["cancelled", "scaled", "broken again", "mended"],
)
def test_number_of_replicas_after_a_change_during_a_failing_update(programs_after, then, expected):
    async def scenario(service):
        await service.run(b"broken", replicas=1)
        await then(service)

    assert programs_after(scenario) == expected


@pytest.mark.slow
def test_rollback_returns_to_the_number_of_the_last_good_release_whose_repetition_ends_the_report(
    programs_after,
):
    async def scenario(service):
        await service.run(b"second", replicas=2)
        await service.ready()
        await service.run(b"broken", replicas=1)
        with pytest.raises(RemoteError, match="version 3 was rolled back"):
            await service.ready()
        assert (await service.state()).wished == 2
        await service.run(b"second", replicas=1)
        state = await service.ready()
        assert (state.version, state.trouble) == (2, "")

    assert programs_after(scenario) == [b"second"]


@pytest.mark.slow
def test_overtaken_release_fails_and_names_the_newer_one(programs_after):
    async def scenario(service):
        await service.run(b"second")
        await Service(service._access, service.name).run(b"third")
        with pytest.raises(RemoteError, match="version 2 was overtaken by version 3"):
            await service.ready()
        assert (await service.ready()).version == 3

    assert programs_after(scenario) == [b"third"] * 3


@pytest.mark.slow
def test_restart_replaces_each_replica_one_at_a_time(programs_after):
    async def scenario(service):
        before = {each.process for each in (await service.state()).replicas}
        await service.restart()
        while not (state := await service.state()).settled:
            assert state.ready >= 2
            await asyncio.sleep(0.5)
        assert before.isdisjoint(each.process for each in state.replicas)

    assert programs_after(scenario) == [b"good"] * 3


@pytest.mark.slow
@pytest.mark.parametrize(
    ("phase", "age", "crashes_again", "seconds"),
    [("ready", 0, True, 20), ("starting", 0, False, 62), ("ready", 3600, False, 0)],
)
def test_apply_judges_a_crash_loop_by_the_current_run(monkeypatch, phase, age, crashes_again, seconds):
    async def scenario():
        (node,), service = start_cluster(random.Random(0), [], monkeypatch, 1, trouble=0.0)
        loop = asyncio.get_running_loop()
        await service.run(b"good")
        while (replica := (await service.state()).replicas[0]).ends < 3 or replica.state != phase:
            if replica.state == "ready":
                node.processes[-1].ended(Exited(3))
            await asyncio.sleep(0.1)
        if crashes_again:
            loop.call_later(20, node.processes[-1].ended, Exited(3))
        started = loop.time()
        await wait_for_verdict(service, lambda _: asyncio.sleep(0, age))
        (outcome,) = await asyncio.gather(service.ready(), return_exceptions=True)
        assert loop.time() - started == pytest.approx(seconds, abs=3)
        await node.die()
        return str(outcome)

    assert ("has exited 4 times" if crashes_again else "ready") in virtual_time.run(scenario())


@pytest.mark.slow
def test_apply_fails_if_no_node_matches_a_new_service(programs_after):
    async def scenario(service):
        await (other := Service(service._access, "other")).run(b"other", where=["a=b"])
        with pytest.raises(RemoteError, match="it needs a node where a=b"):
            await wait_for_verdict(other, None)

    assert programs_after(scenario) == [b"good"] * 3


@pytest.mark.parametrize(("before", "after"), [(10**9, 1), (-1, 1), (1, -(10**9))])
def test_stored_number_beyond_the_limit_is_not_restored(before, after):
    service = DesiredState(after, version=1, latest=2)
    assert Scaling(2, before, after).restored(service) == service
