"""The Unix socket shortcut between processes of one user on one machine."""

import os
import socket

import pytest
from listeners import RING, RecordingProtocol, came_in, key, start_listener
from waiting import until

from wetware.capnp.rpc.vat import Vat
from wetware.cluster.net import local_socket
from wetware.cluster.net.account_login import log_in
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.dialer import UnreachableError, WrongPeerError, dial
from wetware.cluster.net.local_socket import connect_locally, is_unix_transport, listen_locally
from wetware.cluster.net.tls import Tls, channel_of
from wetware.errors import BrokenError

ANNA, BERT, ROGUE = key(1), key(2), key(3)

pytestmark = pytest.mark.skipif(not hasattr(socket, "SO_PEERCRED"), reason="needs SO_PEERCRED")


@pytest.mark.guarantee("encryption")
async def test_local_socket_authenticates_both_ends():
    """Keys are verified as over TCP, and the data that follows is not encrypted."""
    async with start_listener() as (_, address, came), Vat() as vat:
        mine = await dial(address, Tls(BERT), RING, "ww", expected=ANNA.peer)
        theirs = await came_in(came)
        assert is_unix_transport(mine.transport)
        assert is_unix_transport(theirs.transport)
        ear = RecordingProtocol()
        theirs.transport.set_protocol(ear)
        mine.transport.write(b"hello")
        await until(lambda: ear.heard == b"hello")
        channel = channel_of(vat.connect_transport(mine.transport))
        assert (channel.local, channel.remote) == (BERT.peer, ANNA.peer)


async def test_login_on_a_lost_connection_is_an_error_that_callers_retry():
    async with start_listener() as (_, address, came), Vat() as vat:
        connection = vat.connect_transport((await dial(address, Tls(BERT), RING, "ww")).transport)
        (await came_in(came)).transport.abort()
        await until(lambda: connection.extra("ssl_object") is None)
        with pytest.raises(BrokenError, match="lost before the login"):
            await log_in(connection, BERT)


async def test_data_sent_right_after_the_handshake_is_delivered():
    """The client may send before the server has seen the end of the handshake."""
    async with start_listener() as (_, address, came):
        mine = await dial(address, Tls(BERT), RING, "ww")
        mine.transport.write(b"hello")
        theirs, ear = await came_in(came), RecordingProtocol()
        theirs.transport.set_protocol(ear)
        mine.transport.close()
        await until(lambda: ear.ended)
        assert ear.heard == b"hello"


async def test_unexpected_peer_is_refused():
    async with start_listener() as (_, address, _):
        with pytest.raises(WrongPeerError):
            await dial(address, Tls(BERT), RING, "ww", expected=ROGUE.peer)


async def test_client_uses_tcp_if_another_user_owns_the_unix_socket(monkeypatch):
    """The TCP port works regardless of who owns the Unix socket."""
    async with start_listener() as (listener, address, came):
        monkeypatch.setattr(local_socket.os, "geteuid", lambda: os.getuid() + 1)
        assert connect_locally(address) is None
        mine = await dial(address, Tls(BERT), RING, "ww")
        assert not is_unix_transport(mine.transport)
        assert not is_unix_transport((await came_in(came)).transport)
        mine.transport.abort()
        # A client that skips the ownership check is refused before any data is sent.
        monkeypatch.setattr("wetware.cluster.net.dialer.connect_locally", _without_asking)
        with pytest.raises(UnreachableError):
            await dial(address, Tls(BERT), RING, "ww")
        assert not listener._unauthenticated


def _without_asking(address):
    found = socket.socket(socket.AF_UNIX)
    found.connect(f"\0wetware/{address}")
    return found


async def test_unix_socket_is_not_used_if_its_name_is_already_taken():
    """The TCP port still works."""
    with socket.socket() as port, socket.socket(socket.AF_UNIX) as squatter:
        port.bind(("127.0.0.1", 0))
        squatter.bind(f"\0wetware/127.0.0.1:{port.getsockname()[1]}")
        assert listen_locally(port) is None
        assert connect_locally(Address(*port.getsockname())) is None  # it does not listen


@pytest.mark.parametrize(
    ("bound", "dialled", "there"),
    [
        ("127.0.0.1", "localhost", True),
        ("0.0.0.0", "127.0.0.1", True),
        ("127.0.0.2", "127.0.0.1", False),
        ("127.0.0.2", "127.0.0.2", True),
    ],
)
def test_socket_is_found_only_for_a_matching_address(bound, dialled, there):
    with socket.socket() as port:
        port.bind((bound, 0))
        with listen_locally(port) as local:
            local.listen()
            found = connect_locally(Address(dialled, port.getsockname()[1]))
            assert (found is not None) == there
            if found is not None:
                found.close()
