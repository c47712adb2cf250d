"""The base of generated client classes: a typed wrapper around an opaque capability.

Invariants:

1. A client holds only a `Hook` (see `hooks`). Two clients of the same hook are equal, regardless of type.
   Its hash never changes, even if its promise resolves or it is released (`identity.py`).
2. A null pointer is read as a client without a hook. It is falsy, and calling it raises `LocalError`
   immediately.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar, Self, TypeVar, cast

from wetware.capnp import hooks
from wetware.capnp.errors import refusal
from wetware.capnp.identity import destination_of, identity_of, known_identity
from wetware.capnp.rpc.stream import null_client_error, send_streaming_call
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

__all__ = ["Client", "hook_of", "release", "set_server_hook_factory", "unbatched"]

C = TypeVar("C", bound="Client")


class Client:
    """The base of every generated client class. Used directly, it is a capability of unknown interface."""

    __slots__ = ("__weakref__", "_hook", "_identity")

    _identity: object  # set by the first hash; most clients never have one
    _id: ClassVar[int] = 0
    METHODS: ClassVar[Mapping[tuple[int, int], Any]] = {}
    """Maps (interface id, method number) to `runtime.MethodInfo`, including inherited methods."""

    def __init__(self, hook: hooks.Hook | None) -> None:
        self._hook = hook

    def __bool__(self) -> bool:
        return self._hook is not None

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Client):
            return NotImplemented
        mine, theirs = _known_identity(self), _known_identity(other)
        if mine is not None and theirs is not None:
            return mine is theirs
        end = self._hook and destination_of(self._hook)
        if end is not (other._hook and destination_of(other._hook)):
            return False
        if self._hook is not other._hook and getattr(end, "is_promise", False):
            # Otherwise a later hash of only one of them could part them when the promise resolves.
            self._identity = other._identity = identity_of(cast("hooks.Hook", end))
        return True

    def __hash__(self) -> int:
        if not hasattr(self, "_identity"):
            self._identity = None if self._hook is None else identity_of(self._hook)
        return hash(self._identity)

    def __repr__(self) -> str:
        return f"<{type(self).__qualname__} {'null' if self._hook is None else self._hook!r}>"

    def _as(self, kind: type[C]) -> C:
        return kind(self._hook)

    def _send(self, interface_id: int, method_id: int, content: Any, hints: int = 0) -> hooks.Answer:
        """Start a call."""
        hook = self._hook
        if hook is None:
            raise null_client_error(self)
        return hook.send(interface_id, method_id, content, hints)

    def _stream(self, interface_id: int, method_id: int, content: Any) -> Awaitable[None]:
        """Start a streaming call.

        Awaiting the result waits until the flow control window has space for another call.
        """
        hook = self._hook
        if hook is None:
            raise null_client_error(self)
        return send_streaming_call(hook, interface_id, method_id, content)

    def _release(self) -> None:
        """Release the capability (see `release`).

        This method is private so that its name cannot clash with a method of the Cap'n Proto interface.
        """
        self._hook = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._release()


def _known_identity(client: Client) -> object | None:
    hook = client._hook  # noqa: SLF001 - this file's own slot
    # First, even if the client has its own: this lets the hook's successor inherit the identity.
    found = None if hook is None else known_identity(hook)
    return getattr(client, "_identity", found)


def release(client: Client) -> None:
    """Release a client's capability. If this was the last local reference, the peer is told immediately.

    `with client:` does the same on exit. The client is null afterwards.
    """
    client._release()  # noqa: SLF001 - this file's own


class _UnbatchedHook(hooks.Hook):
    """Wraps a hook so that its calls are written immediately."""

    __slots__ = ("_hook",)

    def __init__(self, hook: hooks.Hook) -> None:
        self._hook = hook

    def send(self, interface_id: int, method_id: int, content: Any, hints: int = 0) -> hooks.Answer:
        return self._hook.send(interface_id, method_id, content, hints | hooks.FLUSH_IMMEDIATELY)

    def resolved(self) -> hooks.Hook:
        return self._hook.resolved()


def unbatched(client: C) -> C:
    """Return a client for the same object that writes each call immediately.

    Normally, calls are batched until the end of the event loop iteration. Use this client to make a single
    call before a long computation, since each call costs a separate write. Use it only for making calls, and
    pass the original client to other parties.
    """
    hook = client._hook  # noqa: SLF001 - this file's own slot
    return client if hook is None else type(client)(_UnbatchedHook(hook))


def raise_rpc_not_loaded(server: hooks.ServerBase) -> hooks.Hook:
    """Raise an error, because a server cannot become a capability until the RPC layer is loaded."""
    raise LocalError(
        f"cannot turn {type(server).__qualname__} into a capability: "
        "the RPC layer (`wetware.capnp.rpc`) has not been imported yet"
    )


_server_hook: list[Callable[[hooks.ServerBase], hooks.Hook]] = [raise_rpc_not_loaded]


def set_server_hook_factory(make: Callable[[hooks.ServerBase], hooks.Hook]) -> None:
    """Set the function that turns a server object into a hook (the target of a capability's calls).

    To preserve identity, the function must return the same hook for the same server.
    """
    _server_hook[0] = make


def resolved(hook: hooks.Hook | None) -> hooks.Hook | None:
    """Follow resolved promises, and return the most direct hook for the same object."""
    return None if hook is None else hook.resolved()


def hook_of(value: Any) -> hooks.Hook | None:
    """Return the hook of a client or server object, for the capability table. None is returned as is.

    Raises:
        EncodeError: the value is not a capability.
    """
    if value is None or isinstance(value, hooks.Hook):
        return value
    if isinstance(value, Client):
        return value._hook  # noqa: SLF001 - this file's own slot
    if isinstance(value, hooks.ServerBase):
        return _server_hook[0](value)
    if hasattr(type(value), "_as_client"):  # a leash, whose class this package cannot import
        return hook_of(value._as_client())  # noqa: SLF001 - not for users
    raise refusal("a capability", value)
