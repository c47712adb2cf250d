"""Random operations by three tenants, each compared with a model of that tenant alone.

The tenants use the same keys, names and contents, so any accidental sharing is detected.
"""

import random

import pytest
from tenant_cluster import SLEEPER, TENANT, tenant_cluster

from wetware.errors import LimitError, RemoteError
from wetware.schema.capstore_capnp import VersionedStore
from wetware.services.blobs.core.blob_cid import digest_of
from wetware.services.blobs.core.manifest import Entry, Manifest

pytestmark = [pytest.mark.slow, pytest.mark.search]

NAMES = ("a", "b", "cluster/a")
CONTENTS = [bytes([number]) * 4000 for number in range(1, 5)]
CIDS = {c: Manifest([Entry("", len(c), digest_of(c))], directory=False).cid for c in CONTENTS}
MAX_PINS, MAX_PROCESSES = 2, 2
ENTRY = f"{TENANT}\nlimits = {{ blobs = {MAX_PINS * 4000 + 2000}, processes = {MAX_PROCESSES} }}"


class Tenant:
    """A login, and the model of what it would see on a cluster of its own."""

    def __init__(self, user):
        self.user, self.cap_store = user, user.session.cap_store._as(VersionedStore)
        self.keys, self.names, self.secrets, self.jobs, self.processes = {}, set(), set(), set(), {}
        self.blobs = {}  # content -> whether it is pinned

    async def put_key(self, name, content):
        await self.user.store.put(name, content)
        self.keys[name] = content

    async def delete_key(self, name, _):
        await self.user.store.delete(name)
        self.keys.pop(name, None)

    async def set_name(self, name, _):
        answer = await self.cap_store.compare_and_set(id=name, cap=self.user.session.view, version=0)
        assert answer.done == (name not in self.names)
        self.names.add(name)

    async def delete_name(self, name, _):
        assert (await self.cap_store.delete(id=name)).deleted == (name in self.names)
        self.names.discard(name)

    async def set_secret(self, name, _):
        await self.user.client.secrets.set(name[-1], "value")
        self.secrets.add(name[-1])

    async def remove_secret(self, name, _):
        await self.user.client.secrets.remove(name[-1])
        self.secrets.discard(name[-1])

    async def add_job(self, name, _):
        added = await (await self.user.client.jobs("q")).add([name[-1]], delay="30 days")
        assert added == (name[-1] not in self.jobs)
        self.jobs.add(name[-1])

    async def remove_job(self, name, _):
        await (await self.user.client.jobs("q")).remove(name[-1])
        self.jobs.discard(name[-1])

    async def put_blob(self, _, content):
        if not self.blobs.get(content) and sum(self.blobs.values()) == MAX_PINS:
            with pytest.raises(LimitError):
                await self.user.blobs.put(content)
        else:
            await self.user.blobs.put(content, name=self.user.name)
            self.blobs[content] = True

    async def unpin_blob(self, _, content):
        assert await self.user.blobs.unpin(CIDS[content]) == self.blobs.get(content, False)
        if content in self.blobs:
            self.blobs[content] = False

    async def remove_blob(self, _, content):
        assert await self.user.blobs.remove(CIDS[content]) == (self.blobs.pop(content, None) is not None)

    async def read_blob(self, _, content):
        if content in self.blobs:
            assert await self.user.blobs.read(CIDS[content]) == content
        else:
            with pytest.raises(RemoteError, match="is not on this node"):
                await self.user.blobs.read(CIDS[content])

    async def spawn(self, *_):
        if len(self.processes) == MAX_PROCESSES:
            with pytest.raises(LimitError):
                await self.user.node.spawn(SLEEPER)
        else:
            process = await self.user.node.spawn(SLEEPER)
            self.processes[process.pid] = process

    async def kill_all(self, *_):
        for row in await self.user.node.ps():
            await (await self.user.node.find(row.pid)).kill()
            await self.processes.pop(row.pid).wait()

    async def check(self):
        user = self.user
        assert {item.key: item.value async for item in user.store.items()} == self.keys
        assert {entry.id for entry in (await self.cap_store.list()).entries} == self.names
        assert set(await user.client.secrets.names()) == self.secrets
        assert {state.key async for state in (await user.client.jobs("q")).states()} == self.jobs
        assert {row.pid for row in await user.node.ps()} == set(self.processes)
        listed = await user.blobs.list()
        files = {bytes(blob.cid): (blob.pinned, blob.name) for blob in listed if blob.size == 4000}
        assert files == {CIDS[c].binary: (pin, user.name if pin else "") for c, pin in self.blobs.items()}
        assert len(listed) - len(files) == len(self.secrets)


OPERATIONS = [method for name, method in vars(Tenant).items() if name[0] != "_" and name != "check"]


@pytest.mark.parametrize(("seed", "steps"), [(0, 60), pytest.param(1, 600, marks=pytest.mark.slow)])
async def test_each_tenant_gets_the_same_results_as_if_it_were_alone(tmp_path, seed, steps):
    chance = random.Random(seed)
    async with tenant_cluster(tmp_path, ada=ENTRY, bob=ENTRY, cleo=ENTRY) as cluster:
        tenants = [Tenant(await cluster.login(name)) for name in cluster.keys]
        for step in range(1, steps + 1):
            operation = chance.choice([*OPERATIONS, Tenant.put_blob])
            await operation(chance.choice(tenants), chance.choice(NAMES), chance.choice(CONTENTS))
            for tenant in tenants if step % 10 == 0 else ():
                await tenant.check()
