"""A holder can cause no effect that its grants and leashes do not name.

Each seed builds chains for each kind of capability, on two real nodes. A chain is a grant, followed by
random steps that restrict the capability or pass it on. Every method is then called on its end, and the
observed effects (`chain_targets.py`) are compared with a model (`chain_model.py`).
"""

import json
from functools import partial
from itertools import count
from random import Random

import pytest
from chain_model import Model, random_rule
from chain_targets import JOB, PLACES, TARGETS, CallsFromJobs, ExecutorTarget, marker
from every_method import call_every_method
from guests_fixtures import PYTHON_GUESTS
from stream_server import stream_server
from tenant_cluster import TenantCluster
from web_server import WebServer

from wetware import leash
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.membrane import Membrane
from wetware.errors import WetwareError
from wetware.kv import store_neighbours
from wetware.schema.host_object_capnp import HostObject

pytestmark = PYTHON_GUESTS

CHILD = """
import asyncio
from wetware.guest import connect

async def main():
    async with connect() as host:
        await host.provide(host.session.exec or host.capability("held"))
        await asyncio.Event().wait()

asyncio.run(main())
"""
_names = map("name{}".format, count())


class Chain:
    """Each step returns the capability of the next holder, and tells the model what it has given up."""

    def __init__(self, kind, name, seed):
        self.kind, self.name = kind, name
        self.random = Random(f"{seed} {self.name}")
        self.rule = (
            self.choose_rule(approver=False) if kind.leash_name and self.random.random() < 0.3 else None
        )
        self.story, self.kept = [f"grant {self.rule.arguments if self.rule else ''}"], []

    def choose_rule(self, *, approver):
        return random_rule(self.random, self.kind.methods, self.kind.harmless, approver=approver)

    def policy_entry(self):
        entry = f"grant = {json.dumps(self.kind.grant)}\n"
        if self.rule:
            entry += (
                f"leash.{self.kind.leash_name} = {json.dumps(self.rule.arguments, separators=(',', '='))}"
            )
        return entry

    async def run(self, world):
        """Build the chain, use its end, and return the differences from the model."""
        self.world = world
        held = await self.grant()
        steps = [self.leash, self.leash, self.pass_to_child, self.dial, self.store, self.hand_off]
        steps += [self.narrow] * 2 if self.target.narrow else []
        steps += [self.give_to_job] if self.kind.kind is HostObject else []
        chosen = self.random.sample(steps, self.random.randint(1, 4))
        if self.random.random() < 0.25:
            chosen.insert(self.random.randint(1, len(chosen)), self.revoke)
        if self.kind is ExecutorTarget:
            chosen.append(self.pass_to_child)
        for step in chosen:
            self.story.append(step.__name__)
            try:
                held = self.kind.kind(hook_of(await step(held)))
            except WetwareError as error:
                if not self.model.limits:
                    raise
                self.story[-1] += f" (refused: {error})"
            await self.observe(step.__name__)
        await call_every_method(held, self.target.arguments, self.observe)
        await self.observe("a call that failed")
        missing = [f"nothing caused {effect}" for effect in sorted(self.model.due)]
        problems = [*sorted(self.model.violations), *missing]
        return "\n    ".join([f"{self.name}: {' -> '.join(self.story)}", *problems]) if problems else ""

    async def observe(self, call, content=b""):
        new = await self.target.facts() - self.facts
        self.facts |= new
        self.model.observe(call, {fact[:2] for fact in new} | self.target.disclosed(content))

    async def grant(self):
        target = self.target = self.kind(self.world, await self.world.login(self.name))
        held = target.kind(hook_of(await target.open()))
        self.facts, self.model = await target.facts(), Model(target.granted())
        if self.rule:
            for place in PLACES if self.kind is ExecutorTarget else [None]:  # each node has its own counters
                self.model.leash(self.rule, place)
        if target.of_account:
            target.revokers.append(self.revoke_account)
        return held

    async def narrow(self, held):
        held, kept = await self.target.narrow(held, self.random)
        self.model.narrow("narrowing", kept)
        return held

    async def leash(self, held):
        rule = self.choose_rule(approver=True)
        self.story[-1] += f" {rule.arguments}"
        made = leash(held, **rule.arguments)
        self.model.leash(rule)
        self.target.revokers.append(made.revoke)
        return made.client

    async def pass_to_child(self, held):
        name, session = next(_names), {"extra": [{"name": "held", "client": held}]}
        executor, arguments = self.world.couriers[0].executor, []
        if self.kind is ExecutorTarget:
            executor, arguments = held, ["counted"]
            how = self.random.choice(["by name", "as its executor", "behind the holder's own proxy"])
            if how != "by name":
                session = {"exec": held if how == "as its executor" else Membrane().wrap(held)}
            self.story[-1] += f" {how}"
        request = {"program": {"cid": self.world.child}, "name": name, "args": arguments, "session": session}
        self.kept.append(await executor.spawn(request=request))
        # Asking through the spawner's handle would wrap the answer in its leashes, and hide an escape.
        (child,) = (node.find(row.pid) for node in self.world.nodes for row in node.ps() if row.name == name)
        return await child.capability()

    async def dial(self, held):
        if self.kind is ExecutorTarget:
            session = (await held.dial_peer(peer_id=self.world.clusters[1].me.binary)).session
            self.target.place = "b"
            return session.exec or held  # a dry run returns an empty session
        dialled = await self.world.couriers[0].dial(self.world.clusters[1].me)
        return await _pass_by_name(held, dialled, self.world.nodes[1])

    async def store(self, held):
        return await _pass_by_name(held, *self.world.couriers, prefix="cluster/")

    async def hand_off(self, held):
        held = await _pass_by_name(held, self.world.nodes[0], self.world.couriers[0])
        return await _pass_by_name(held, self.world.couriers[1], self.world.nodes[1])

    async def give_to_job(self, held):
        name, courier = next(_names), self.world.couriers[0]
        await courier.cap_store.set(f"cluster/{name}", held)
        queue = await courier.jobs(name)
        await queue.use(JOB, capabilities={"held": f"cluster/{name}"}, call_timeout=0.001)
        return CallsFromJobs(queue)

    async def revoke(self, held):
        if self.target.revokers:
            revoke = self.random.choice(self.target.revokers)
            self.story[-1] += f" by {revoke.__qualname__}"
            if (revoking := revoke()) is not None:
                await revoking
            self.model.narrow("revocation", lambda *_: False)
        return held

    def revoke_account(self):
        for node in self.world.nodes:
            node.guests.revoke(self.target.user.id, "revoked")


async def _pass_by_name(held, giver, taker, prefix=""):
    name = prefix + next(_names)
    await giver.cap_store.set(name, held)
    return await taker.cap_store.get(name)


async def _greet(place, _reader, writer):
    writer.write(marker("connect", place).encode())


async def _start(world):
    world.web = await world.stack.enter_async_context(WebServer({"/": "hello"}))
    ports = {at: await world.stack.enter_async_context(stream_server(partial(_greet, at))) for at in PLACES}
    await world.start(
        http=[f"{place}.test={world.web.at}" for place in PLACES],
        tcp=[f"{place}.test:7=127.0.0.1:{port}" for place, port in ports.items()],
    )
    world.couriers = [(await world.login("courier", number)).node for number in range(2)]
    (world.path / "child.py").write_text(CHILD)
    world.child = (await world.nodes[0].load(world.path / "child.py")).cid.binary


@pytest.mark.guarantee("authority")
@pytest.mark.seeds(range(1, 61), quick=3)
async def test_holder_causes_no_effect_that_its_grants_and_leashes_do_not_name(seed, tmp_path, monkeypatch):
    monkeypatch.setattr(store_neighbours, "DISCOVERY_TIMEOUT_SECONDS", 0.1)
    chains = [Chain(kind, f"{kind.__name__.lower()}{number}", seed) for number, kind in enumerate(TARGETS)]
    entries = {chain.name: chain.policy_entry() for chain in chains}
    world = TenantCluster(tmp_path, 2, {**entries, "courier": 'grant = "all"'})
    async with world.stack:
        await _start(world)
        problems = [await chain.run(world) for chain in chains]
    report = "\n".join(filter(None, problems))
    assert not report, report
