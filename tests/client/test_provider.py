"""A provider registers its capability in every node's store, and never replaces another provider's entry."""

import asyncio
from types import SimpleNamespace

import pytest

import wetware.capnp.rpc.vat  # noqa: F401 - makes objects capabilities
from wetware.client import provider
from wetware.client.provider import Provider
from wetware.errors import BrokenError
from wetware.schema.process_capnp import BytecodeCache_Server
from wetware.services.capstore import Store
from wetware.services.capstore.server import NodeCapStore


class Thing(BytecodeCache_Server):
    """A capability to provide."""


Thing.__abstractmethods__ = frozenset()


class Nodes:
    """The stores of several nodes, as seen by a client of node `a`."""

    peer, timeout = "a", 60

    def __init__(self, *peers):
        self.stores = {}
        self.servers = {}
        self.silent = {}
        for peer in peers:
            self.start(peer)

    def start(self, peer):
        """Start or restart a node."""
        self.stores[peer] = NodeCapStore()
        self.servers[peer] = self.servers.get(peer, 0) + 1

    async def dial(self, peer):
        if peer in self.silent:
            await self.silent[peer].wait()
        if peer not in self.stores:
            raise BrokenError(f"{peer} cannot be reached")
        return Reached(self.stores[peer])

    @property
    def cap_store(self):
        return Store(self.stores["a"].local_client())

    def held(self):
        """Return the version and state of each entry, by node and name."""
        return {
            peer: {name: (version, state) for name, version, state in store.table.page("")[0]}
            for peer, store in self.stores.items()
        }

    def lose(self, peer, name):
        """Break the node's connection to the provider."""
        store = self.stores[peer]
        store.mark_lost(name, store.table.get(name)[0])


class Reached:
    def __init__(self, store):
        self.cap_store = Store(store.local_client())


@pytest.fixture
async def nodes():
    made = Nodes("a", "b")
    yield made
    for store in made.stores.values():
        store.close()


async def test_every_node_has_the_capability_while_it_is_provided(nodes):
    one = Provider("http", Thing())
    await one.update(nodes, nodes.servers)
    first = {"http": (1, "live")}
    assert (one.nodes, one.failed, nodes.held()) == ({"a", "b"}, {}, {"a": first, "b": first})
    await one.update(nodes, nodes.servers)
    assert nodes.held() == {"a": first, "b": first}, "nothing is set twice"

    nodes.start("c")  # joins
    await one.update(nodes, nodes.servers)
    assert nodes.held()["c"] == first
    nodes.lose("b", "http")
    await one.update(nodes, nodes.servers)
    assert nodes.held()["b"] == {"http": (3, "live")}

    await one.withdraw()
    assert nodes.held() == {"a": {}, "b": {}, "c": {}}
    assert one.holders == set()


async def test_node_that_does_not_confirm_the_withdrawal_remains_a_holder(nodes, monkeypatch):
    monkeypatch.setattr(provider, "UPDATE_TIMEOUT_SECONDS", None)
    nodes.start("c")
    one = Provider("http", Thing())
    await one.update(nodes, nodes.servers)
    await one.update(nodes, {"a": 1, "b": 1})  # c has left

    async def delete(*_):
        raise BrokenError("b cannot be reached")

    one._stores["b"] = SimpleNamespace(delete=delete)
    await one.withdraw()
    assert one.holders == {"b"}


async def test_capability_is_registered_again_when_a_node_returns(nodes):
    one = Provider("http", Thing())
    await one.update(nodes, nodes.servers)
    del nodes.stores["b"]
    one._stores.pop("b")  # its connection is lost
    await one.update(nodes, nodes.servers)  # its death has not been detected yet
    assert (one.nodes, one.failed) == ({"a"}, {"b": "b cannot be reached"})
    await one.update(nodes, {"a": 1})
    assert (one.nodes, one.failed) == ({"a"}, {})
    nodes.start("b")
    await one.update(nodes, nodes.servers)
    assert nodes.held()["b"] == {"http": (1, "live")}


async def test_provider_overwrites_its_entries_from_an_earlier_connection_after_reconnecting(nodes):
    """Entries from the old connection may still look live, but belong to the same provider."""
    one = Provider("http", Thing())
    await one.update(nodes, nodes.servers)
    again = Nodes()
    again.stores, again.servers = nodes.stores, nodes.servers
    await one.update(again, nodes.servers)
    assert (one.nodes, one.failed) == ({"a", "b"}, {})
    assert nodes.held()["b"] == {"http": (2, "live")}
    await one.withdraw()
    assert nodes.held() == {"a": {}, "b": {}}


async def test_unresponsive_node_does_not_delay_the_others(nodes, monkeypatch):
    monkeypatch.setattr(provider, "UPDATE_TIMEOUT_SECONDS", 0.01)
    nodes.silent["b"] = asyncio.Event()
    nodes.start("c")
    one = Provider("http", Thing())
    while one.nodes != {"a", "c"}:
        await one.update(nodes, nodes.servers)
    assert one.failed == {}, "it may still answer"
    nodes.silent["b"].set()
    await one.withdraw()
    assert nodes.held() == {"a": {}, "b": {}, "c": {}}, "also where it was about to be put"


async def test_second_provider_of_a_name_waits_for_the_first_to_leave(nodes):
    one, other = Provider("http", Thing()), Provider("http", Thing())
    await one.update(nodes, nodes.servers)
    await other.update(nodes, nodes.servers)
    assert other.nodes == set()
    assert other.failed["b"] == "another provider has already registered 'http'"
    await other.withdraw()
    assert nodes.held()["b"] == {"http": (1, "live")}, "it has deleted nothing of the other one"

    other = Provider("http", Thing(), replace=True)
    await other.update(nodes, nodes.servers)
    await one.update(nodes, nodes.servers)
    await other.update(nodes, nodes.servers)
    assert (one.nodes, other.nodes) == (set(), {"a", "b"})
    assert one.holders == set()
    await one.withdraw()
    assert nodes.held()["b"] == {"http": (2, "live")}
    await other.withdraw()
    assert nodes.held()["b"] == {}
