"""The terminal: which accounts can log in, and what their sessions contain."""

import asyncio

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS, IdleNode, NodeFactory, all_see_all
from waiting import until

import wetware
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.vat import Vat
from wetware.cluster.core.login import AccountSigner
from wetware.cluster.core.policy import Grant, Policy
from wetware.cluster.keys.cluster_key import KeyRing
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.account_login import Account, log_in
from wetware.cluster.net.dialer import dial
from wetware.cluster.net.tls import Tls, channel_of
from wetware.cluster_client import connect
from wetware.cluster_node import Cluster
from wetware.errors import LocalError, RemoteError, WetwareError
from wetware.schema.channel_capnp import Selectable
from wetware.schema.cluster_capnp import Signer, Signer_Server
from wetware.schema.core_capnp import Terminal

ANNA, BERT, CARL = ephemeral_key(), ephemeral_key(), ephemeral_key()


@pytest.fixture
async def place(tmp_path):
    async with NodeFactory(tmp_path) as place:
        yield place


def client(place, key, **options):
    return connect(**{"runtime": place.runtime, "key": key, "timeout": TIMEOUT_SECONDS, **options})


async def at_the_terminal(stack_vat, place, node, key):
    """Connect to a node with `key`, and return the connection and the node's terminal."""
    ring = KeyRing([place.runtime.key()])
    secured = await dial(node.address, Tls(key), ring, "ww")
    connection = stack_vat.connect_transport(secured.transport)
    return connection, connection.bootstrap(Terminal)


class Named(Signer_Server):
    """A capability to grant."""

    async def sign(self, *, challenge, context):
        return {"signed": b"here"}


async def test_session_has_all_capabilities_by_default(place):
    node = await place.start()
    node.extras["thing"] = lambda account: Named()
    async with client(place, ANNA) as found:
        session = found.session
        assert session.local.peer == str(node.me)
        assert session.local.server == node.server
        assert session.local.host == node.host
        assert session.view
        assert session.exec
        own = ["peering", "pubsub", "channels", "relay"]
        assert [extra.name for extra in session.extra] == [*own, "thing", "blobs"]


async def test_denied_account_cannot_select(place):
    node = await place.start(policy=Policy.only([ANNA.peer], Grant()))
    async with Vat() as vat:
        connection, terminal = await at_the_terminal(vat, place, node, BERT)
        with pytest.raises(WetwareError, match="may not log in"):
            await log_in(connection, BERT)
        with pytest.raises(WetwareError, match="log in first"):
            await Selectable(hook_of(terminal)).select(cases=[])


POLICY = f"""
[login]
policy = "only"
grant = ["view"]

[accounts."{ANNA.peer}"]
grant = ["exec", "thing"]

[accounts."{BERT.peer}"]
"""


async def test_policy_determines_which_capabilities_a_session_contains(place):
    asked = []

    def thing(account):
        asked.append(account)
        return Named()

    node = await place.start(policy=Policy.parse(POLICY))
    node.extras["thing"] = thing
    async with client(place, ANNA) as found:
        assert found.session.exec
        assert not found.session.view
        assert asked == [ANNA.peer]
        assert bytes((await found.session.extra[0].client._as(Signer).sign()).signed) == b"here"
    async with client(place, BERT) as found:
        assert not found.session.exec
        assert found.session.view
        assert len(found.session.extra) == 0
    with pytest.raises(RemoteError, match=f"the account {CARL.peer} may not log in here"):
        async with client(place, CARL):
            pass


async def test_client_states_its_release_at_the_login(place, monkeypatch):
    replies, sign = [], Account.sign

    async def recording(self, **arguments):
        replies.append(await sign(self, **arguments))
        return replies[-1]

    await place.start()
    monkeypatch.setattr(Account, "sign", recording)
    async with client(place, ANNA):
        assert {each["release"] for each in replies} == {wetware.__version__.rpartition(".")[0]}


async def test_wrong_or_missing_signer_is_rejected(place):
    """Covers a signature by a key other than the connection's, and no signer at all."""
    node = await place.start()
    async with Vat() as vat:
        connection, terminal = await at_the_terminal(vat, place, node, ANNA)

        class Other(Signer_Server):
            async def sign(self, *, challenge, context):
                channel = channel_of(connection)
                signed = AccountSigner(ANNA, channel).sign(bytes(challenge))
                return {"signed": signed[:-1] + bytes([signed[-1] ^ 1])}

        with pytest.raises(RemoteError, match="not a signed challenge"):
            await terminal.login(account=Other())
        with pytest.raises(RemoteError, match="without an account"):
            await terminal.login(account=None)
        session = await log_in(connection, ANNA)  # A valid login still succeeds.
        assert session.exec


async def test_malicious_node_cannot_impersonate_an_account_by_relaying_a_login_challenge(tmp_path, place):
    """A cluster node that an account logs in to tries to impersonate the account at another node."""
    node, rogue = await place.start(), await place.start()
    await all_see_all([node, rogue])
    async with Vat() as vat, Vat() as rogue_vat:
        connection, _ = await at_the_terminal(vat, place, rogue, ANNA)
        _, terminal = await at_the_terminal(rogue_vat, place, node, rogue.key)
        stories = []

        class Relay(Signer_Server):
            """Forwards the other node's challenge to the account for signing."""

            async def sign(self, *, challenge, context):
                account = Account(AccountSigner(ANNA, channel_of(connection)))
                try:
                    return await account.sign(challenge=challenge, context=None)
                except RemoteError as error:
                    stories.append(str(error))
                    raise

        with pytest.raises(RemoteError, match="relayed"):
            await terminal.login(account=Relay())
        assert len(stories) == 1


async def test_login_times_out_without_a_signature(place, monkeypatch):
    monkeypatch.setattr("wetware.host.terminal.LOGIN_TIMEOUT_SECONDS", 0.05)
    node = await place.start()

    class Silent(Signer_Server):
        async def sign(self, *, challenge, context):
            await asyncio.Event().wait()

    async with Vat() as vat:
        _, terminal = await at_the_terminal(vat, place, node, ANNA)
        with pytest.raises(RemoteError, match="was not signed in time"):
            await terminal.login(account=Silent())


async def test_number_of_pending_logins_per_connection_is_limited(place):
    node = await place.start()
    gate = asyncio.Event()

    class Slow(Signer_Server):
        async def sign(self, *, challenge, context):
            await gate.wait()

    async with Vat() as vat:
        _, terminal = await at_the_terminal(vat, place, node, ANNA)
        calls = [terminal.login(account=Slow()) for _ in range(6)]

        async def outcome(call):
            try:
                await call
            except WetwareError as error:
                return str(error)

        tasks = [asyncio.ensure_future(outcome(call)) for call in calls]
        await until(lambda: sum(task.done() for task in tasks) == 2)
        gate.set()
        stories = [await task for task in tasks]
        assert sum("too many pending logins" in story for story in stories) == 2
        assert sum("did not sign" in story for story in stories) == 4


async def test_invalid_node_options_are_rejected():
    for options, story in (
        ({"ns": ""}, "invalid namespace"),
        ({"ns": "a\nb"}, "invalid namespace"),
        ({"listen": "nowhere"}, "without a cluster key"),
        ({"peers": ["1.2.3.4"]}, "invalid address"),
        ({"runtime": False}, "no run-time directory .* give it a cluster key"),
    ):
        with pytest.raises(LocalError, match=story):
            async with Cluster(IdleNode(), **options):
                pass


def test_grant_contains_only_the_capabilities_it_names():
    assert "exec" in Grant(everything=True)
    assert "exec" not in Grant(frozenset({"view"}))
