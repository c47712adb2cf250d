"""A server that was written for an earlier schema keeps working when a method gains a parameter."""

import wetware.capnp.rpc.vat  # noqa: F401 - lets a server become a capability
from wetware.capnp.client import hook_of
from wetware.schema.peering_capnp import Peering, Peering_Server


async def test_server_is_called_without_the_parameters_that_it_predates():
    accounts = []

    class Earlier(Peering_Server):
        async def session_for(self, *, account, context):
            accounts.append(bytes(account))

    Earlier.__abstractmethods__ = frozenset()
    await Peering(hook_of(Earlier())).session_for(account=b"ada")
    assert accounts == [b"ada"]
