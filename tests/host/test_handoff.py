"""Three-party handoff in a cluster: clients pass capabilities of node 0 to other nodes."""

import asyncio
import contextlib

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS
from programs_of_nodes import Program
from tenant_cluster import SLEEPER, TENANT, tenant_cluster
from waiting import until

from wetware import Limits, connect, exported, leash
from wetware.capnp import release
from wetware.capnp.client import hook_of
from wetware.capnp.rpc import vat
from wetware.capnp.rpc.membrane import Membrane
from wetware.capnp.server_base import ServerBase
from wetware.cluster.net.dialer import UnreachableError
from wetware.errors import BrokenError, LocalError, RemoteError
from wetware.host.handoffs import _class_allows_handoff
from wetware.process.reasons import Exited
from wetware.schema.capstore_capnp import CapStore, CapStore_Server
from wetware.schema.process_capnp import Process
from wetware.services.channels.server import new_channel

ALL = 'grant = "all"'
DENIED = "deny = true"


class Box(CapStore_Server):
    """An application's object: `set` records the name, and `get` returns a new box."""

    def __init__(self):
        self.names = []

    async def set(self, *, id, cap, context):  # noqa: A002 - the schema's
        self.names.append(id)

    async def get(self, *, id, context):  # noqa: A002 - the schema's
        return {"cap": Box()}


@pytest.fixture(autouse=True)
def _generous_timeouts(monkeypatch):
    """On a busy machine, a timeout would turn a handoff into a fallback."""
    monkeypatch.setattr("wetware.host.handoffs.CONNECT_TIMEOUT_SECONDS", TIMEOUT_SECONDS)
    monkeypatch.setattr("wetware.capnp.rpc.core.handoff.ACCEPT_TIMEOUT_SECONDS", TIMEOUT_SECONDS)
    monkeypatch.setattr(vat, "HANDOFF_LINGER_SECONDS", TIMEOUT_SECONDS)


@pytest.fixture
async def cluster(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=ALL, tim=TENANT) as made:
        yield made


@contextlib.asynccontextmanager
async def login(cluster, name, number):
    address, key = cluster.clusters[number].address, cluster.keys[name]
    async with connect([address], runtime=cluster.place.runtime, key=key, timeout=TIMEOUT_SECONDS) as client:
        yield await client.reached()


async def inbox(cluster, number, name="inbox"):
    """Start a program that keeps what it is given. Unlike store entries, that outlives a revocation."""
    program = await Program().start(cluster.nodes[number])
    cluster.stack.push_async_callback(program.vat.close)
    await cluster.nodes[number].cap_store.set(name, await program.process.capability())
    return program


@contextlib.asynccontextmanager
async def passed(cluster, thing, *, by="ada", prefix=""):
    """Publish `thing` on node 0 and pass it to a program on node 1; yield it as that program has it."""
    await cluster.nodes[0].cap_store.set(f"{prefix}thing", thing)
    program = await inbox(cluster, 1, f"{prefix}inbox")
    async with login(cluster, by, 0) as host, login(cluster, by, 1) as recipient:
        cap = await host.cap_store.get("thing", CapStore)
        await (await recipient.cap_store.get("inbox", CapStore)).set(id="thing", cap=cap)
        yield program.kept["thing"]._as(CapStore)


async def works(cap):
    try:
        await cap.set(id="probe", cap=None)
    except BrokenError:
        return False
    return True


def cut(cluster):
    for connection in list(cluster.clusters[0].peers._connections[cluster.clusters[1].me]):
        connection.kill("the cable was cut")


@pytest.mark.slow
async def test_calls_keep_their_order_and_work_after_the_giver_disconnects(cluster):
    box = Box()
    async with passed(cluster, box) as cap:
        calls = [cap.set(id=str(number), cap=None) for number in range(3)]
    await asyncio.gather(*calls, cap.set(id="3", cap=None))
    assert box.names == ["0", "1", "2", "3"]


@pytest.mark.slow
async def test_object_exported_by_a_program_still_works_after_the_giver_disconnects(cluster):
    program = await inbox(cluster, 0)
    async with passed(cluster, await program.process.capability()) as cap:
        pass
    assert await works(cap)
    assert list(program.kept) == ["probe"]


@pytest.mark.slow
async def test_go_guests_on_two_nodes_can_still_call_each_other_after_the_client_that_connected_them_leaves(
    cluster, go_module
):
    program = go_module("tests/guests/go/sessions")
    options = {"stdout": "capture", "stderr": "capture", "limits": Limits(memory=1 << 30)}
    provider = await cluster.nodes[0].spawn(program, args=["provide"], **options)
    async with passed(cluster, await provider.capability()) as cap:
        # This guest calls the capability in a loop until a call fails.
        poller = await cluster.nodes[1].spawn(
            program, args=["attenuate", "child"], capabilities={"given": cap}, **options
        )
    caller = await cluster.nodes[1].spawn(
        program, args=["calls", "20"], capabilities={"echo": cap}, **options
    )
    assert await caller.monitor() == Exited(0), await caller.stderr.read()
    assert poller.reason is None
    cluster.clusters[0].use_policy(cluster.policy(ada=DENIED))
    assert (await poller.stdout.read()).endswith(b"child revoked\n")


@pytest.mark.slow
async def test_revoking_the_first_giver_revokes_a_chain_of_handoffs(tmp_path):
    async with tenant_cluster(tmp_path, 3, ada=ALL, bob=ALL) as cluster:
        async with passed(cluster, Box()):
            pass
        async with login(cluster, "bob", 1) as second, login(cluster, "bob", 2) as third:
            program = await second.cap_store.get("inbox", CapStore)
            await third.cap_store.set("thing", (await program.get(id="thing")).cap)
        last = await cluster.nodes[2].cap_store.get("thing", CapStore)
        assert await works(last)
        cluster.clusters[0].use_policy(cluster.policy(ada=DENIED))
        assert not await works(last)


@pytest.mark.slow
async def test_capability_passed_through_several_nodes_connects_directly_to_its_host(tmp_path):
    async with tenant_cluster(tmp_path, 4) as cluster:
        cap = Box()
        for giver, recipient in zip(cluster.clusters, cluster.clusters[1:], strict=False):
            await (await giver.peers.session(recipient.me)).cap_store.set(id="thing", cap=cap)
            cap = await recipient.node.cap_store.get("thing", CapStore)
        await until(lambda: not hook_of(cap).resolved().is_promise)
        assert hook_of(cap).resolved().connection.handoff.peer == cluster.clusters[0].me.binary
        assert await works(cap)


async def test_denying_the_giver_at_the_host_revokes_the_handed_off_capability_and_its_derivatives(cluster):
    async with passed(cluster, Box()) as cap:
        pass
    result = (await cap.get(id="")).cap._as(CapStore)
    assert await works(result)
    cluster.nodes[0].guests.revoke(cluster.keys["tim"].peer, "another account")
    assert await works(cap)
    cluster.clusters[0].use_policy(cluster.policy(ada=DENIED))
    assert not await works(cap)
    assert not await works(result)


@pytest.mark.slow
@pytest.mark.parametrize("revoked_at", [0, 1])
async def test_capability_survives_a_reconnection_and_stays_revocable(cluster, revoked_at):
    async with passed(cluster, Box()) as cap:
        pass
    for _ in range(2):
        cut(cluster)
        while not await works(cap):  # noqa: ASYNC110 - nothing signals the reconnection
            await asyncio.sleep(0.01)
    cluster.clusters[revoked_at].use_policy(cluster.policy(ada=DENIED))
    assert not await works(cap)


@pytest.mark.slow
async def test_call_limit_in_the_policy_of_the_giver_still_applies_after_a_handoff(tmp_path):
    leashed = f"{ALL}\nleash.capStore.max_calls = {{ set = 2 }}"
    async with tenant_cluster(tmp_path, 2, ada=leashed) as cluster:
        async with passed(cluster, Box()) as cap:
            await cap.set(id="1", cap=None)
        await cap.set(id="2", cap=None)
        with pytest.raises(RemoteError, match="set"):
            await cap.set(id="3", cap=None)


@pytest.mark.slow
async def test_membrane_added_by_the_giver_can_still_revoke_the_passed_capability(cluster):
    await cluster.nodes[0].cap_store.set("thing", Box())
    membrane = Membrane()
    async with login(cluster, "ada", 0) as host, login(cluster, "ada", 1) as recipient:
        await recipient.cap_store.set("thing", membrane.wrap(await host.cap_store.get("thing", CapStore)))
        cap = await cluster.nodes[1].cap_store.get("thing", CapStore)
        assert await works(cap)
        membrane.revoke()
        assert not await works(cap)


@pytest.mark.slow
async def test_process_and_session_capabilities_are_never_handed_off_and_break_when_the_client_disconnects(
    cluster,
):
    program = await inbox(cluster, 1)
    async with login(cluster, "ada", 0) as host, login(cluster, "ada", 1) as recipient:
        process = await host.spawn(SLEEPER)
        here = cluster.nodes[0].find(process.pid)
        box = await recipient.cap_store.get("inbox", CapStore)
        granted = [extra.client for extra in host.session.extra]
        for cap in (host.executor, host.session.cap_store, *granted, process.capability):
            assert not hook_of(cap).resolved().transferable
            await box.set(id=str(len(program.kept)), cap=cap)
        held = list(program.kept.values())[-1]._as(Process)
        assert (await held.info()).info.pid == process.pid
    await here.monitor()
    with pytest.raises(BrokenError):
        await held.info()


def test_only_the_built_in_servers_for_channels_and_exported_objects_allow_handoff():
    import wetware.kv.server  # noqa: F401 - has the leases
    from wetware.agents.tools import _ToolServer  # an exported object
    from wetware.host.exports import ExportServer
    from wetware.work.node.grants import _GrantedStore  # an exported object

    def descendants(kind):
        return [kind, *(found for child in kind.__subclasses__() for found in descendants(child))]

    generic = ("wetware.capnp.", "wetware.schema.")
    allowed = {
        kind.__module__
        for kind in descendants(ServerBase)
        if kind.__module__.startswith("wetware.") and not kind.__module__.startswith(generic)
        if _class_allows_handoff(kind)
    }
    kinds = type(exported(print)), _GrantedStore, _ToolServer, type(new_channel()), ExportServer
    assert allowed == {kind.__module__ for kind in kinds}


@pytest.mark.slow
async def test_object_whose_class_forbids_handoff_is_proxied(cluster):
    class Private(Box):
        HANDOFF = False

    async with passed(cluster, Private()) as cap:
        assert await works(cap)
    assert not await works(cap)
    with pytest.raises(BrokenError, match=f"client {cluster.keys['ada'].peer}, which served or proxied"):
        await cap.get(id="")


@pytest.mark.slow
async def test_handed_off_channel_is_released_when_the_recipient_is_lost(cluster):
    released = []

    class Watched(type(new_channel())):
        def released(self):
            released.append(True)

    async with passed(cluster, Watched(new_channel().host)) as cap:
        await cluster.nodes[0].cap_store.delete("thing")
    await until(lambda: not hook_of(cap).resolved().is_promise)
    assert not released
    cut(cluster)
    await until(lambda: released)


@pytest.mark.slow
async def test_capability_passed_by_a_tenant_is_proxied_instead_of_handed_off(cluster):
    async with passed(cluster, Box(), by="tim", prefix=f"tenants/{cluster.keys['tim'].peer}/") as cap:
        assert await works(cap)
    assert not await works(cap)


@pytest.mark.slow
async def test_object_exported_by_a_client_is_proxied_by_the_node_instead_of_handed_off(cluster):
    async with login(cluster, "ada", 0) as host:
        await host.cap_store.set("thing", Box())
        session = await cluster.clusters[1].peers.session(cluster.clusters[0].me)
        cap = (await session.cap_store.get(id="thing")).cap._as(CapStore)
        assert not hook_of(cap).resolved().transferable
        assert await works(cap)


@pytest.mark.slow
async def test_calls_are_proxied_if_the_recipient_of_a_handoff_may_not_log_in_to_the_host_node(cluster):
    policy = cluster.policy()
    policy.accounts = {**policy.accounts, cluster.clusters[1].me: None}
    cluster.clusters[0].use_policy(policy)
    async with passed(cluster, Box()) as cap:
        assert await works(cap)
    assert not await works(cap)


@pytest.mark.slow
async def test_handoff_falls_back_if_the_recipient_cannot_reach_the_host(cluster, monkeypatch):
    async def unreachable(_peer):
        raise UnreachableError("a firewall is in the way")

    monkeypatch.setattr(cluster.clusters[1].peers, "_dial", unreachable)
    cluster.clusters[1].peers.abort_connections(cluster.clusters[0].me, "a firewall is in the way")
    async with passed(cluster, Box()) as cap:
        assert await works(cap)
    assert not await works(cap)


@pytest.mark.slow
@pytest.mark.parametrize("old", [False, True])
async def test_introduction_uses_handoff_only_if_the_nodes_support_it(cluster, old):
    program = await inbox(cluster, 0)
    if old:
        cluster.clusters[0].peers.admitted = lambda *_: None
    async with login(cluster, "ada", 0) as host, login(cluster, "ada", 1) as recipient:
        offered = await recipient.introduce(await host.find(program.process.pid), CapStore)
        receiver = await inbox(cluster, 1)
        await (await recipient.cap_store.get("inbox", CapStore)).set(id="thing", cap=offered)
    cap = receiver.kept["thing"]._as(CapStore)
    assert await works(cap)
    cluster.clusters[0].use_policy(cluster.policy(ada=DENIED))
    assert await works(cap) == old


async def pass_through_dialled_sessions(cluster, entry):
    """Log in at node `entry`, and pass a box of node 0 to a program on node 1; return the program's copy."""
    await cluster.nodes[0].cap_store.set("thing", Box())
    program = await inbox(cluster, 1)
    async with login(cluster, "ada", entry) as first:
        host, recipient = [await first.dial(each.me) or first for each in cluster.clusters[:2]]
        cap = await host.cap_store.get("thing", CapStore)
        await (await recipient.cap_store.get("inbox", CapStore)).set(id="thing", cap=cap)
    return program.kept["thing"]._as(CapStore)


@pytest.mark.slow
@pytest.mark.parametrize("entry", [0, 1, 2], ids=["host", "recipient", "third node"])
async def test_revoking_an_account_revokes_capabilities_passed_through_its_dialled_sessions(tmp_path, entry):
    async with tenant_cluster(tmp_path, max(2, entry + 1), ada=ALL, bob=ALL) as cluster:
        cap = await pass_through_dialled_sessions(cluster, entry)
        result = (await cap.get(id="")).cap._as(CapStore)
        cluster.clusters[entry].use_policy(cluster.policy(bob=DENIED))
        assert await works(cap)
        cluster.clusters[entry].use_policy(cluster.policy(ada=DENIED))
        assert not await works(cap)
        assert not await works(result)
        cluster.clusters[entry].use_policy(cluster.policy())
        async with login(cluster, "ada", entry) as first:
            assert await (await first.dial(cluster.clusters[entry - 1].me)).ps() is not None
        assert not await works(cap)


@pytest.mark.slow
async def test_object_keeps_its_identity_when_it_returns_to_its_node_through_a_dialled_session(cluster):
    here, there = Box(), Box()
    program = await inbox(cluster, 1)
    await cluster.nodes[1].cap_store.set("there", there)
    own = await cluster.clusters[0].peers.session(cluster.clusters[1].me)
    remote_nodes = cluster.nodes[0].guests.remote_nodes
    dialled = await remote_nodes.session_at(cluster.clusters[1].me, cluster.keys["ada"].peer)
    box = (await dialled.cap_store.get(id="inbox")).cap._as(CapStore)
    await dialled.cap_store.set(id="back", cap=(await own.cap_store.get(id="there")).cap)
    assert vat.local(await cluster.nodes[1].cap_store.get("back", CapStore)) is there
    await box.set(id="here", cap=here)
    bypass = (await own.cap_store.get(id="inbox")).cap._as(CapStore)
    returned = (await bypass.get(id="here")).cap
    assert list(program.kept) == ["here"]
    assert vat.local(returned) is here
    assert vat.local(Membrane().wrap(returned)) is None
    remote_nodes.revoke(cluster.keys["ada"].peer, "revoked")
    assert vat.local(returned) is None


@pytest.mark.slow
async def test_purging_an_account_revokes_the_capabilities_that_it_passed_on(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=ALL, root=ALL) as cluster:
        async with passed(cluster, Box()) as handed_off:
            pass
        proxied = await pass_through_dialled_sessions(cluster, 0)
        assert await works(handed_off)
        assert await works(proxied)
        await (await cluster.login("root")).accounts.purge(id=str(cluster.keys["ada"].peer))
        assert not await works(handed_off)
        assert not await works(proxied)


class SlowBox(Box):
    """A box whose `get` returns once `ready` is set."""

    def __init__(self):
        super().__init__()
        self.ready = asyncio.Event()

    async def get(self, *, id, context):  # noqa: A002 - the schema's
        await self.ready.wait()
        return {"cap": Box()}


async def pass_promise(cluster, box):
    """Pass a promise for `box.get` to node 1; return the giver's two connections and the node's copy."""
    await cluster.nodes[0].cap_store.set("thing", box)
    host, recipient = await cluster.login("ada", 0), await cluster.login("ada", 1)
    slow = await host.node.cap_store.get("thing", CapStore)
    await recipient.node.cap_store.set("thing", slow.get(id="").cap)
    connections = [host.client.connection, recipient.client.connection]
    return connections, await cluster.nodes[1].cap_store.get("thing", CapStore)


@pytest.mark.slow
@pytest.mark.parametrize("first", [0, 1], ids=["host", "recipient"])
async def test_closing_a_connection_waits_until_a_promise_that_was_passed_on_has_resolved(cluster, first):
    box = SlowBox()
    connections, cap = await pass_promise(cluster, box)
    asyncio.get_running_loop().call_soon(box.ready.set)
    await connections[first].close()
    await connections[1 - first].close()
    assert await works(cap)


@pytest.mark.slow
async def test_graceful_close_gives_up_on_a_promise_that_does_not_resolve(cluster, monkeypatch):
    monkeypatch.setattr(vat, "HANDOFF_LINGER_SECONDS", 0.01)
    connections, cap = await pass_promise(cluster, SlowBox())
    for connection in connections:
        await connection.close()
    assert not await works(cap)


@pytest.mark.slow
async def test_leash_can_be_passed_as_a_capability(cluster):
    await cluster.nodes[0].cap_store.set("thing", Box())
    async with login(cluster, "ada", 0) as host, login(cluster, "ada", 1) as recipient:
        leashed = leash(await host.cap_store.get("thing", CapStore), only=["set"])
        await recipient.cap_store.set("thing", leashed)
        cap = await cluster.nodes[1].cap_store.get("thing", CapStore)
        assert await works(cap)
        with pytest.raises(RemoteError, match="get"):
            await cap.get(id="")
        leashed.revoke()
        assert not await works(cap)


@pytest.mark.slow
async def test_failed_call_on_a_handed_off_capability_states_the_cause(cluster):
    async with passed(cluster, SlowBox()) as cap:
        pass
    assert await works(cap)
    call = cap.get(id="")
    assert await works(cap)
    cluster.clusters[1].peers.abort_connections(cluster.clusters[0].me, "the node is dead")
    with pytest.raises(BrokenError, match="the node is dead; no answer was received, so the call may have"):
        await call
    release(cap)
    with pytest.raises(LocalError, match="released"):
        cap.get(id="")
