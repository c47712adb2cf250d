"""Two live nodes lose their connection, and their programs' capabilities resume."""

import asyncio
import contextlib

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS, NodeFactory, all_see_all
from programs_of_nodes import Program, introduced_capability

from wetware import Channel, Node
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.errors import BrokenError
from wetware.raft.node import RaftNode
from wetware.schema.capstore_capnp import CapStore
from wetware.schema.raft_capnp import Raft


class Two:
    """Two nodes, each with a program that holds the other's capability.

    Attributes:
        clusters: the nodes' cluster memberships.
        programs: the programs. Each stores the other under "other".
    """

    async def __aenter__(self):
        async with contextlib.AsyncExitStack() as stack:
            self.nodes = [await stack.enter_async_context(Node(runners=1)) for _ in range(2)]
            self.clusters = [await self.place.start(node) for node in self.nodes]
            await all_see_all(self.clusters)
            self.programs = [await Program().start(node) for node in self.nodes]
            for program in self.programs:
                stack.push_async_callback(program.vat.close)
            for at, program in enumerate(self.programs):
                await program.connection.bootstrap(CapStore).set(
                    id="other",
                    cap=await introduced_capability(
                        self.nodes[1 - at], self.programs[1 - at], self.nodes[at]
                    ),
                )
            self._exits = stack.pop_all()
        return self

    def __init__(self, place):
        self.place = place

    async def __aexit__(self, *error):
        await self._exits.aclose()

    def cut(self):
        """Break every connection between the two nodes."""
        for connections in list(self.clusters[0].peers._connections.values()):
            for connection in list(connections):
                connection.kill("the cable was cut")


@pytest.fixture
async def two(tmp_path):
    async with asyncio.timeout(TIMEOUT_SECONDS), NodeFactory(tmp_path) as place, Two(place) as made:
        yield made


async def again(call, but="never"):
    """Retry a call until it succeeds, or fails with a message that contains `but`."""
    while True:
        try:
            return await call()
        except BrokenError as error:
            if but in str(error).partition(" has ended:")[0]:
                raise
            await asyncio.sleep(0.01)


@pytest.mark.slow
async def test_capability_exported_by_a_program_works_again_after_a_reconnection(two):
    one, other = two.programs
    for number in range(3):
        two.cut()
        for program, peer in ((one, other), (other, one)):
            held = program.kept["other"]._as(CapStore)
            await again(lambda held=held, number=number: held.set(id=str(number), cap=None))
            assert str(number) in peer.kept


async def test_derived_capability_resumes_after_reconnection(two):
    one, other = two.programs
    gift = Program()
    other.kept["gift"] = CapStore(hook_of(gift))
    held = (await one.kept["other"]._as(CapStore).get(id="gift")).cap._as(CapStore)
    two.cut()
    await again(lambda: held.set(id="x", cap=None))
    assert list(gift.kept) == ["x"]


@pytest.mark.search
@pytest.mark.slow
@pytest.mark.parametrize("call", ["take", "processing"])
async def test_unacknowledged_value_returns_to_a_programs_channel_when_the_connection_is_cut(two, call):
    one, other = two.programs
    channel = Channel.make(str, 2)
    other.kept["channel"] = channel.capability
    remote = Channel((await one.kept["other"]._as(CapStore).get(id="channel")).cap, str)
    await channel.send("first")
    async with contextlib.AsyncExitStack() as stack:
        taking = (
            remote.capability.take() if call == "take" else stack.enter_async_context(remote.processing())
        )
        held = await taking
        waiting = asyncio.ensure_future(remote.receive())  # must not get the value that returns
        await asyncio.sleep(0)
        await one.kept["other"]._as(CapStore).set(id="round trip", cap=None)
        two.cut()
        assert await channel.receive() == "first"
        with pytest.raises(BrokenError):
            await waiting
        await channel.send("second")
        assert await again(remote.receive) == "second"
        del held


async def test_call_in_flight_when_the_connection_is_cut_fails_with_an_error_that_it_may_have_taken_effect(
    two,
):
    one, other = two.programs
    held = one.kept["other"]._as(CapStore)
    call = asyncio.ensure_future(held.set(id="wait", cap=None))
    await other.asked.wait()
    two.cut()
    with pytest.raises(DisconnectedError, match="may have"):
        await call
    with pytest.raises(DisconnectedError):
        await held.set(id="x", cap=None)
    assert "x" not in other.kept


async def test_capability_of_an_ended_program_does_not_resume(two):
    one, other = two.programs
    held = one.kept["other"]._as(CapStore)
    two.cut()
    await other.vat.close()
    with pytest.raises(DisconnectedError, match="the program that offered this capability has ended"):
        await again(lambda: held.set(id="x", cap=None), but="has ended")


async def test_only_the_original_peer_can_resume_a_capability(two):
    resumption = two.nodes[1].guests.remote_nodes.resumption
    exports = {  # keyed by connection name, because there are two if both nodes have dialed
        name: list(connection.link.peer.connection.exports.entries)
        for (_, name), connection in resumption._open.items()
    }

    def given(peer):
        told = [
            one for name, numbers in exports.items() for one in resumption.resume_exports(peer, name, numbers)
        ]
        return [one.keys() for one in told].count({"capability"})

    assert given(two.clusters[1].me) == 0
    assert given(two.clusters[0].me) == 1


@pytest.mark.slow
async def test_raft_group_keeps_committing_after_repeated_disconnections(two):
    places = {1: 0, 2: 1}
    members = {}

    for number, at in places.items():

        async def find(other, at=at):
            found = two.programs[at].kept.get(f"raft {other}")
            if found:
                await found._as(Raft).id()
            return found and found._as(Raft)

        members[number] = RaftNode(number, find, founders=[1, 2])
    for number, at in places.items():
        two.programs[at].kept["own raft"] = Raft(hook_of(members[number].peer(3 - number)))
    for number, at in places.items():
        given = (await two.programs[at].kept["other"]._as(CapStore).get(id="own raft")).cap
        two.programs[at].kept[f"raft {3 - number}"] = given
    async with members[1], members[2]:
        for number in range(3):
            await members[1].put(b"x", str(number).encode())
            two.cut()
        assert await members[2].get(b"x") == b"2"
