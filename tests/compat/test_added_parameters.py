"""A server that was written for an earlier schema keeps working when that gains a parameter or a method."""

import pytest

import wetware.capnp.rpc.vat  # noqa: F401 - lets a server become a capability
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.schema.cluster_capnp import View, View_Server
from wetware.schema.peering_capnp import Peering, Peering_Server


async def test_server_is_called_without_the_parameters_that_it_predates():
    accounts = []

    class Earlier(Peering_Server):
        async def session_for(self, *, account, context):
            accounts.append(bytes(account))

    Earlier.__abstractmethods__ = frozenset()
    await Peering(hook_of(Earlier())).session_for(account=b"ada")
    assert accounts == [b"ada"]


async def test_method_that_a_server_predates_is_unimplemented():
    class Earlier(View_Server):
        async def lookup(self, **_):
            return {"result": {"just": {"peer": "ada"}}}

        iter = reverse = snapshot = lookup

    view = View(hook_of(Earlier()))
    assert (await view.lookup()).result.just.peer == "ada"
    with pytest.raises(UnimplementedError, match="unaccepted"):
        await view.unaccepted()
