"""A node's login endpoint ("terminal"), which gives a session to a client that proves it holds its key.

Invariants:

1. A login returns only a session, which holds exactly what the policy grants to the account.
2. The account must be the key at the other end of the channel. No other signature is accepted
   (`cluster/core/login.py`).
3. At most `MAX_PENDING_LOGINS` logins per connection can be waiting for a signature.
4. After a login, it also performs a `select` on the caller's channels. Any other object could be a proxy for
   a program, to which a leash must not show them (`leashes/membrane.py`).

Tested in `tests/host/test_terminal.py`.
"""

from __future__ import annotations

import asyncio
import secrets
from typing import TYPE_CHECKING, Any, ClassVar, Final

from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.cluster.core.login import LOGIN_TIMEOUT_SECONDS, NONCE_BYTES, Login, LoginError
from wetware.errors import LimitError, LocalError
from wetware.schema.channel_capnp import Selectable_Server
from wetware.schema.core_capnp import Terminal_Server
from wetware.services.channels.server import Selector

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.capnp.wire.message_reader import Sender
    from wetware.cluster.core.login import Channel
    from wetware.cluster.core.policy import Grant, Policy
    from wetware.cluster.keys.identity import PeerId
    from wetware.schema.channel_capnp import Selectable_Case
    from wetware.schema.cluster_capnp import Signer
    from wetware.schema.core_capnp import Session_Builder

__all__ = ["MAX_PENDING_LOGINS", "Terminal"]

MAX_PENDING_LOGINS: Final = 4


class Terminal(Terminal_Server):
    """The login endpoint of one connection, which authenticates an account and returns its session.

    Args:
        channel: the connection, as seen by this node.
        policy: the login policy.
        session: builds an account's session from its grant.
    """

    __slots__ = ("_channel", "_pending", "_policy", "_session")

    METHODS: ClassVar = {**Terminal_Server.METHODS, **Selectable_Server.METHODS}

    def __init__(
        self,
        channel: Channel,
        policy: Policy,
        session: Callable[[PeerId, Grant], Session_Builder],
    ) -> None:
        self._channel = channel
        self._policy = policy
        self._session = session
        self._pending = 0

    async def login(self, *, account: Signer, context: Any) -> Any:
        """Authenticate an account by having it sign a challenge, and return the account's session."""
        if not account:
            raise LocalError("cannot log in without an account: pass a signer")
        if self._pending >= MAX_PENDING_LOGINS:
            raise LimitError(
                f"too many pending logins on this connection (maximum {MAX_PENDING_LOGINS})", limit="logins"
            )
        loop = asyncio.get_running_loop()
        login = Login(self._channel, secrets.token_bytes(NONCE_BYTES), loop.time())
        self._pending += 1
        try:
            async with asyncio.timeout(LOGIN_TIMEOUT_SECONDS):
                answer = await account.sign(challenge=login.challenge)
        except TimeoutError:
            raise LoginError("the login challenge was not signed in time: log in again") from None
        finally:
            self._pending -= 1
        name = login.finish(bytes(answer.signed), loop.time())
        grant = self._policy.decide(name)  # first, or a denied account could use `select`
        if context.sender is not None:
            context.sender.account = str(name)
        return {"session": self._session(name, grant)}

    async def select(self, *, cases: Sequence[Selectable_Case], poll: bool, context: object) -> object:
        """Serve `Selectable.select`."""
        sender: Sender | None = getattr(context, "sender", None)
        if sender is None or sender.account is None:
            # Not a `LoginError`: a leash on the node that this one has dialled passes it to a logged-in user.
            raise UnimplementedError("cannot select on channels without a session: log in first")
        return await Selector().select(cases=cases, poll=poll, context=context)
