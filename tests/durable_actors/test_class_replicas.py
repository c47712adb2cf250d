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


async def test_classes_with_the_same_code_but_other_names_or_actor_grants_share_no_worker(cluster):
    actors, [node] = cluster.client.actors, cluster.nodes

    async def label_of_turns(name, **options):
        await (await actors.register(Tally, name=name, isolation="account", **options))["a"].add()
        rows = [row for row in node.ps() if row.name == name and row.ppid != 1]
        return node.find(max(rows, key=lambda row: row.created).pid).reuse_label

    labels = [
        await label_of_turns("First"),
        await label_of_turns("Second"),
        await label_of_turns("Third", capabilities={"other": actors["First"]["a"]}),
        await label_of_turns("Third", capabilities={"other": actors["First"]["b"]}),
    ]
    assert all(labels)
    assert len({*labels}) == len(labels)
