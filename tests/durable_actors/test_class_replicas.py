"""Several replicas of one class on one node."""

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from waiting import until

pytestmark = [pytest.mark.slow, NEEDS_PYTHON_GUESTS]


class Tally:
    def __init__(self):
        self.count = 0

    def add(self):
        self.count += 1
        return self.count


async def test_every_key_answers_after_a_replica_of_its_node_was_removed_or_killed(cluster):
    client = cluster.client
    tallies = await client.actors.register(Tally, replicas=3)
    service = await client.service("Tally")
    host = cluster.nodes[0].features.actors.hosts.classes[str(client.key.peer), "Tally"]

    async def add_to_all():
        return {await tallies[str(number)].add() for number in range(12)}

    await service.ready()
    assert len(host.replicas) == 3
    assert await add_to_all() == {1}
    await client.actors.register(Tally, replicas=2)
    await until(lambda: len(host.replicas) == 2)
    assert await add_to_all() == {2}
    before = set(host.replicas)
    await (await client.process((await service.ready()).replicas[0].process)).kill()
    await until(lambda: before - host.replicas.keys())
    assert len(before & host.replicas.keys()) == 1
    assert await add_to_all() == {3}
