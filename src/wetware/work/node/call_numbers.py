"""Gives each call through one capability of stored work its idempotency key, whatever was sent."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from hashlib import blake2b
from typing import TYPE_CHECKING

from wetware.base.guest_protocol.function_protocol import split_number
from wetware.base.steps import in_steps
from wetware.base.typed_values.calls import take_shape
from wetware.base.values import plain_data
from wetware.base.values.plain_steps import decoding
from wetware.errors import WetwareError
from wetware.spawn.calls.handles import take_places
from wetware.spawn.calls.object_server import MAX_ARGUMENT_BYTES

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.base.steps import Steps
    from wetware.schema.host_object_capnp import HostObject_CallResults_Fields as ReplyFields
    from wetware.work.node.call_journal import CallJournal

__all__ = ["CallNumbers", "call_label"]


class CallNumbers:
    """The keys of the calls to one object.

    Args:
        name: identifies the object in every attempt.
        number: returns the key of a call from `name`, its method and the hash of its arguments.
        account: for a job or a turn, the account in whose turns arguments are hashed by their values. A
            function's are hashed as they were sent, which keeps the keys of stored functions.
        journal: for a durable function, its turn's journal, whose keys replace `number`.
        variable: that function's name for the object.
    """

    __slots__ = ("_account", "_journal", "_name", "_number", "_variable")

    def __init__(
        self,
        name: str,
        number: Callable[[str, str, bytes], str],
        *,
        account: str = "",
        journal: CallJournal | None = None,
        variable: str = "",
    ) -> None:
        self._name = name
        self._number = number
        self._account = account
        self._journal = journal
        self._variable = variable
        if journal is not None:
            journal.names[variable] = name

    async def call(
        self,
        method: str,
        arguments: bytes,
        number: str,
        send: Callable[[str], Awaitable[ReplyFields]],
        *,
        has_handles: bool = False,
    ) -> ReplyFields:
        """Call `send` with a call's key, unless the journal has its reply. `number` is the guest's."""
        digest = blake2b(arguments, digest_size=16).digest()
        if self._account and len(arguments) <= MAX_ARGUMENT_BYTES:
            with suppress(WetwareError, ValueError, RecursionError):  # the callee reports invalid arguments
                digest = await in_steps(_hashing_arguments(arguments), len(arguments), None, self._account)
        if self._journal is None:
            return await send(self._number(self._name, method, digest))
        mark, earlier, token = split_number(number)
        counted = self._journal.keys.next_call(self._name, method, digest, earlier)
        # Each attempt of a `retrying` call has its own reply, but not its own key.
        key = self._journal.keys.key_for_retries(self._name, method, digest, token) if token else counted.key
        label = call_label(self._variable, method)
        return await self._journal.call(
            counted.name, label, partial(send, key), has_handles=has_handles, mark=mark
        )


def call_label(variable: str, method: str) -> str:
    """Return the name of a call in a function's history."""
    return f"{variable}.{method}" if method else variable


def _hashing_arguments(sent: bytes) -> Steps[bytes]:
    """Hash encoded arguments, regardless of the order of keywords and of a mapping's items."""

    def hashing(value: object) -> Steps[bytes]:
        yield 1
        if not isinstance(value, dict | list | tuple):
            return blake2b(plain_data.encode(value, large_numbers=True)).digest()
        total = 0  # a sum, because sorting could not be divided into steps
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            total += int.from_bytes(blake2b((yield from hashing(key)) + (yield from hashing(item))).digest())
        return blake2b(b"%d:%x" % (isinstance(value, dict), total)).digest()

    decoded = yield from decoding(sent)
    take_shape(decoded)  # that of a typed call depends on the order
    take_places(decoded)  # and so do those of its handles
    return (yield from hashing(decoded))
