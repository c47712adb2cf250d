"""Cross-node links under random histories: both halves agree in the end, in any interleaving."""

import asyncio
import random

import pytest
from memory_cluster import SLEEP, WAIT_SECONDS, Cluster, until

from wetware.errors import WetwareError

pytestmark = [pytest.mark.slow, pytest.mark.search]


class World:
    """Processes on three nodes, and random concurrent operations on them."""

    def __init__(self, seed, cluster, clients):
        self.rng = random.Random(seed)
        self.cluster, self.clients = cluster, clients
        self.members = cluster.members
        self.all_links = [member.node.guests.remote_nodes.links for member in self.members]
        self.remote = []

    async def spawn(self):
        node = self.rng.choice(self.clients).node
        self.remote.append(await node.spawn(SLEEP))

    async def act(self):
        action = self.rng.choices(["spawn", "link", "unlink", "kill", "cut"], [6, 8, 5, 0.4, 0.15])[0]
        if action == "spawn" or len(self.remote) < 2:
            await self.spawn()
        elif action == "cut":
            one, two = self.rng.sample(self.members, 2)
            if two.me in one.connections:
                one.cut(two.me)  # it is redialed on next use
        else:
            # few candidates, so that requests often collide on one pair
            some = self.remote[-4:] if self.rng.random() < 0.5 else self.remote
            one, two = self.rng.choice(some), self.rng.choice(some)
            try:
                async with asyncio.timeout(None) as patience:
                    if self.rng.random() < 0.1:  # the caller cancels its request
                        patience.reschedule(asyncio.get_running_loop().time() + self.rng.random() / 1000)
                    await (one.kill() if action == "kill" else getattr(one, action)(two))
            except TimeoutError:
                pass
            except WetwareError as error:
                assert "lost" in str(error) or "cut" in str(error) or "closed" in str(error), error  # noqa: PT017

    def halves(self):
        """Return each half as (node, pid, other node, other id), and the processes by node and id."""
        halves, processes = set(), {}
        for member in self.members:
            for entry in member.node.guests.executor.table:
                process = entry.what
                processes[member.me.text, process.id] = process
                for name in entry.foreign or ():
                    halves.add((member.me.text, process.id, name.node, name.id))
        return halves, processes

    def agree(self):
        """Check that no process is ending, each half has a counterpart and a watch, and no state leaks."""
        halves, processes = self.halves()
        return (
            all(process.entry.live for process in processes.values())
            and halves == {(b, b_id, a, a_id) for a, a_id, b, b_id in halves}
            and all(
                {(entry, name) for name, kept in links._local_halves.items() for entry in kept}
                == {(entry, name) for entry in links._executor.table for name in entry.foreign or ()}
                for links in self.all_links
            )
            # only one node of each pair decides
            and sum(len(links._pairs) for links in self.all_links) * 2 == len(halves)
        )


@pytest.mark.seeds(range(12), quick=2)
async def test_both_nodes_agree_on_links_after_random_operations(seed):
    async with asyncio.timeout(WAIT_SECONDS), Cluster(3) as cluster:
        clients = [await cluster.client(number) for number in range(3)]
        world = World(seed, cluster, clients)
        for _ in range(6):
            await world.spawn()
        for _ in range(25):
            await asyncio.gather(*(world.act() for _ in range(world.rng.randrange(1, 6))))
        await until(world.agree)
        # An exit ends exactly the connected component of linked processes.
        halves, processes = world.halves()
        if halves:
            a, a_id, *_ = min(halves)
            together, todo = set(), [(a, a_id)]
            while todo:
                name = todo.pop()
                if name in together:
                    continue
                together.add(name)
                entry = processes[name].entry
                todo += [(far.node, far.id) for far in entry.foreign or ()]
                todo += [(name[0], near.what.id) for near in entry.links or ()]
            processes[a, a_id].kill()
            await until(lambda: not together & world.halves()[1].keys())
            assert world.halves()[1].keys() == processes.keys() - together
        for process in world.halves()[1].values():
            process.kill()
        await until(lambda: not world.halves()[1])
        assert world.agree()
        assert all(not links._local_halves for links in world.all_links)
