"""The client side of a login: turns a secured connection into a session."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from wetware.base.versions import CURRENT_VERSION
from wetware.cluster.core.login import LOGIN_TIMEOUT_SECONDS, AccountSigner
from wetware.cluster.net.tls import channel_of
from wetware.errors import BrokenError
from wetware.schema.cluster_capnp import Signer_Server
from wetware.schema.core_capnp import Terminal

if TYPE_CHECKING:
    from wetware.capnp.rpc.vat import Connection
    from wetware.cluster.keys.identity import NodeKey
    from wetware.schema.core_capnp import Session

__all__ = ["Account", "log_in"]


class Account(Signer_Server):
    """The capability that a node calls during login to have its challenge signed."""

    __slots__ = ("_signer",)

    def __init__(self, signer: AccountSigner) -> None:
        self._signer = signer

    async def sign(self, *, challenge: Any, context: Any) -> Any:  # noqa: ARG002 - as the schema names them
        """Sign a login challenge. A challenge that was issued for another connection is refused."""
        signed = self._signer.sign(bytes(challenge))
        return {"signed": signed, "sends_dial_key": True, "release": str(CURRENT_VERSION)}


async def log_in(connection: Connection, key: NodeKey) -> Session:
    """Log in at the remote node, as the account that owns the connection's key.

    Raises:
        BrokenError: the node does not answer, or has closed the connection.
        RemoteError: the node rejected the account; the message says why.
    """
    signer = Account(AccountSigner(key, channel_of(connection)))
    try:
        async with asyncio.timeout(2 * LOGIN_TIMEOUT_SECONDS):
            session = (await connection.bootstrap(Terminal).login(account=signer)).session
    except TimeoutError:
        raise BrokenError("login timed out: the node did not respond") from None
    connection.link.peer.ask_for_frames()
    return session
