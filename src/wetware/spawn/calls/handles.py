"""Carries handles, such as proxies, processes and channels, beside the plain data of a call or a reply.

The plain data has a placeholder for each handle. Its *place* is `[PATH, KIND, DETAIL...]`, where the path has
the keys that lead to the placeholder. The capabilities are in the message's field `handles`, in the same
order, where membranes find them.

Invariants:

1. Only an instance of a class with `_handle_kind` is a handle. Nothing is exported here.
2. A handle replaces only its own placeholder, so a leash never judges other data in its stead.
3. A host's function gets a handle only for a parameter whose type hint claims it (`Unclaimed`).
4. A call has its places under the keyword 0, and a reply has `raised`. So an interpreter of format 12
   raises, and never takes a placeholder for data.

Tests: `tests/spawn/test_handles.py`.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator, Awaitable, Callable
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias, cast, get_origin

from wetware.base.in_guest import IS_GUEST
from wetware.base.values.plain_data import restore_key
from wetware.capnp.client import Client, hook_of
from wetware.capnp.hooks import Hook
from wetware.errors import LocalError
from wetware.spawn.calls.generators import GeneratorSource
from wetware.spawn.options import capability_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.base.steps import Steps
    from wetware.base.typed_values.envelope import Typed
    from wetware.capnp.hooks import Answer, Content
    from wetware.capnp.runtime import Server
    from wetware.capnp.wire.message_reader import Sender

__all__ = [
    "BUILDERS",
    "HAS_HANDLES",
    "HAS_SENT_HANDLES",
    "MAX_HANDLES",
    "NEEDS_HINT",
    "NO_SHAPES",
    "OWN_OBJECT",
    "PLACES_KEY",
    "Arrival",
    "Conventions",
    "Placeholder",
    "Unclaimed",
    "capabilities_of",
    "description_of",
    "handle_as",
    "placing",
    "receiving_handles",
    "split_handles",
    "take_places",
]

Capability: TypeAlias = "Client | Server"

MAX_HANDLES: Final = 1024
"""In one call or reply."""
PLACES_KEY: Final = 0
HAS_HANDLES: Final = "Handles"
"""The `raised` of a successful reply that has handles."""
NEEDS_HINT: Final = "needs a type hint such as `wetware.Proxy` or `Callable[..., Awaitable]`"
"""The end of the message with which a parameter refuses a handle."""
NO_SHAPES: Final = b"null"
"""The shapes of a call that offers its types, or of the reply, if there is only plain data."""
OWN_OBJECT: Final = "own"
"""In an actor's reply to its creator, the detail of a handle that may be shown the creator's secret."""
HAS_SENT_HANDLES: Final = [False]
"""Whether this program has sent a handle."""


class Conventions(NamedTuple):
    """How a proxy makes its calls. A handle inherits them from the call by which it arrives.

    Attributes:
        typed: The listed classes; or False if calls have only plain data.
        errors: The exception classes that this side has listed.
        adopt: Makes an object that this side sends follow a `call_in`.
        max_reply_bytes: If a host's caller has sent the handle, the limit on that caller's arguments.
        sender: That caller, which pays for decoding the replies.
        wrap: Turns a received handle into the form that the program gets, such as a blocking one.
        secret: For an actor's creator, the number that identifies it to that actor (`actor_role.py`).
        receiver: The name of the function that has got the handle as an argument, for its warning.
        method: That function and its class, which gives the type variables in its hints their values.
        count_stream: Counts a generator that this side sends towards the limit of a run or a session.
    """

    typed: Typed = None
    errors: tuple[type[Exception], ...] = ()
    adopt: Callable[[Capability], Capability] | None = None
    max_reply_bytes: int = sys.maxsize
    sender: Sender | None = None
    wrap: Callable[[object], object] | None = None
    secret: int = 0
    receiver: str = ""
    method: tuple[object, object] | None = None
    count_stream: Callable[[GeneratorSource], Awaitable[None]] | None = None

    @property
    def is_typed(self) -> bool:
        """Whether values keep their types."""
        return self.typed is not False

    @property
    def accepts_arrays(self) -> bool:
        """Whether a result may have raw arrays. One can exceed a limit within which its list would stay."""
        return self.max_reply_bytes == sys.maxsize or self.typed is False


class Arrival(NamedTuple):
    """A received capability, from which a handle is built.

    Attributes:
        details: What the sender says about it, such as the type of a channel's values. It is hostile input.
        hints: The arguments of the type hint that has claimed it.
    """

    capability: Client
    kind: str
    details: Sequence[object]
    conventions: Conventions
    hints: tuple[object, ...] = ()

    def build(self) -> object:
        """Return the handle. Raises `ValueError`."""
        if self.kind not in BUILDERS:
            raise ValueError("a handle's kind is unknown; its receiver may need a later version of wetware")
        built = BUILDERS[self.kind](self)
        return built if self.conventions.wrap is None else self.conventions.wrap(built)

    def hook_for_this_loop(self) -> Hook | None:
        """Return the capability for a client that, unlike a proxy, cannot move its calls to this loop."""
        hook = hook_of(self.capability)
        return hook if hook is None or self.conventions.adopt is None else _OneLoopHook(hook)


class _OneLoopHook(Hook):
    """Refuses calls from the other threads in which `call_in` runs functions. They would corrupt the hook."""

    __slots__ = ("_hook", "_loop")

    def __init__(self, hook: Hook) -> None:
        self._hook = hook
        self._loop = asyncio.get_running_loop()

    def send(self, interface_id: int, method_id: int, content: Content, hints: int = 0) -> Answer:
        if asyncio._get_running_loop() is not self._loop:  # noqa: SLF001 - documented
            raise LocalError(
                "a received channel, process or client works only on the node's event loop: pass "
                'call_in="node", or take a callback or a stream instead'
            )
        return self._hook.send(interface_id, method_id, content, hints)

    def resolved(self) -> Hook:
        return self._hook.resolved()


BUILDERS: Final[dict[str, Callable[[Arrival], object]]] = {}
"""For each `_handle_kind`, the function that builds a handle. The module of its class adds it."""


class Unclaimed:
    """Stands for a handle among the arguments of a host's function, until a type hint claims it."""

    __slots__ = ("_arrival", "is_claimed")

    _handle_kind = "object"

    def __init__(self, arrival: Arrival) -> None:
        self._arrival = arrival
        self.is_claimed = False

    def __repr__(self) -> str:
        return "<handle>"


class Placeholder(str):
    """Stands for a handle among the arguments that a leash reads."""

    __slots__ = ()

    _handle_kind = "object"


def _placeholder_text(index: int) -> str:
    return f"<handle {index}>"


# --- sending ---
def description_of(handle: object) -> list[object]:
    """Return the kind and the details of a handle, or of anything that can be exported."""
    describe = getattr(type(handle), "_describe_handle", None)
    return [getattr(type(handle), "_handle_kind", "object")] if describe is None else describe(handle)


def split_handles(plain: list[object]) -> tuple[list[object], list[object], list[object]]:
    """Return a copy of converted data with placeholders, their places, and the handles."""
    places: list[object] = []
    handles: list[object] = []
    try:
        return cast("list[object]", _copy_without_handles(plain, [], places, handles)), places, handles
    except RecursionError:
        raise LocalError("the data is nested too deeply, or contains itself") from None


def _copy_without_handles(
    value: object, path: list[object], places: list[object], handles: list[object]
) -> object:
    # Not a closure: a recursive one is a reference cycle, which would delay the release of the handles.
    if isinstance(value, dict):
        return {
            key: _copy_without_handles(item, [*path, key], places, handles) for key, item in value.items()
        }
    if isinstance(value, list | tuple):
        return [_copy_without_handles(item, [*path, at], places, handles) for at, item in enumerate(value)]
    if not hasattr(type(value), "_handle_kind"):
        return value
    if len(handles) == MAX_HANDLES:
        raise LocalError(f"a call or a result can have at most {MAX_HANDLES} handles: send them in parts")
    places.append([path, *description_of(value)])
    handles.append(value)
    return _placeholder_text(len(handles) - 1)


async def capabilities_of(handles: Sequence[object], conventions: Conventions) -> list[Capability]:
    """Return the capabilities to send for handles. Raises `LocalError` if one cannot be sent."""
    HAS_SENT_HANDLES[0] = True
    found: list[Capability] = []
    for handle in handles:
        find = getattr(type(handle), "_find_capability", None)
        capability = capability_of(handle) if find is None else await find(handle)
        if isinstance(capability, Client) and not capability:
            raise LocalError(f"cannot send a {type(handle).__name__} that has been released or closed")
        source = getattr(capability, "source", None)
        if conventions.count_stream and isinstance(source, GeneratorSource):
            await conventions.count_stream(source)
        found.append(capability if conventions.adopt is None else conventions.adopt(capability))
    return found


# --- receiving ---
def take_places(sent: object) -> object:
    """Remove the places from a call's decoded arguments, and return them. Return None if it has none."""
    match sent:
        case [_, dict(named)]:
            return named.pop(PLACES_KEY, None)
    return None


def placing(
    sent: object, places: object, build: Callable[[int, str, list[object]], object] | None = None
) -> Steps[None]:
    """Replace each placeholder by `build(index, kind, details)`, or a `Placeholder`. Raises `ValueError`."""
    if not isinstance(places, list) or len(places) > MAX_HANDLES:
        raise ValueError(f"the handles must be a list of at most {MAX_HANDLES}")
    for index, place in enumerate(places):
        match place:
            case [[*path, last], str(kind), *details]:
                yield 4 + len(path)
                container = sent
                for key in path:
                    container = _item_of(container, key)
                text = _placeholder_text(index)
                if _item_of(container, last) != text:
                    raise ValueError("a handle's place has other data")
                built = Placeholder(text) if build is None else build(index, kind, details)
                cast("dict[object, object]", container)[restore_key(last)] = built
            case _:
                raise ValueError("a handle's place is malformed")


def _item_of(container: object, key: object) -> object:
    try:
        if type(container) in (list, dict):
            return cast("dict[object, object]", container)[restore_key(key)]
    except LookupError, TypeError, RecursionError:
        pass
    raise ValueError("a handle's place does not exist")


def receiving_handles(
    sent: object,
    places: object,
    capabilities: Sequence[Client],
    conventions: Conventions,
    unclaimed: list[Unclaimed] | None = None,
) -> Steps[None]:
    """Put the handles into decoded data. With `unclaimed`, put stand-ins, and list them there."""

    def build(index: int, kind: str, details: list[object]) -> object:
        if index >= len(capabilities) or not (capability := capabilities[index]):
            raise ValueError("a handle was lost on its way: the message has no capability for it")
        # An actor may return the handle of a stranger, who could otherwise pose as its creator.
        is_stranger = conventions.secret and OWN_OBJECT not in details
        inherited = conventions._replace(secret=0) if is_stranger else conventions
        arrival = Arrival(capability, kind, details, inherited)
        if unclaimed is None:
            return arrival.build()
        unclaimed.append(Unclaimed(arrival))
        return unclaimed[-1]

    return placing(sent, places, build)


def _kind_for(hint: type, hints: tuple[object, ...]) -> str | None:
    """Return the kind of handle that a type hint accepts, if any."""
    if hint in (AsyncIterable, AsyncIterator, AsyncGenerator):
        return "stream"
    if hint.__module__ == "collections.abc" and hint.__name__ == "Callable":
        # A host would not await `Callable[[int], bool]`, so its check would always pass.
        result = get_origin(hints[-1]) or hints[-1] if hints else None
        return "object" if IS_GUEST or (isinstance(result, type) and issubclass(result, Awaitable)) else None
    return getattr(hint, "_handle_kind", "object" if issubclass(hint, Client) else None)


def handle_as(handle: object, hint: type, hints: tuple[object, ...]) -> object:
    """Return a handle as the class of a type hint, whose arguments are `hints`. None means a mismatch."""
    wanted = _kind_for(hint, hints)
    if wanted is None:
        # An actor may name a handle by the class of its object. A host could take that for a real instance.
        is_own_class = hint.__module__.partition(".")[0] not in sys.stdlib_module_names
        return handle if IS_GUEST and is_own_class else None
    if isinstance(handle, Placeholder):
        return handle
    if isinstance(handle, Unclaimed):
        arrival = handle._arrival  # noqa: SLF001 - of this file
    else:
        kind, *details = description_of(handle)
        conventions = getattr(handle, "_conventions", Conventions())
        arrival = Arrival(Client(hook_of(capability_of(handle))), str(kind), details, conventions)
    if issubclass(hint, Client) and hint.METHODS:  # of a schema
        built: object = hint(arrival.hook_for_this_loop())
    elif arrival.kind in (wanted, "object"):
        built = arrival._replace(kind=wanted, hints=hints).build()
    else:
        return None
    if isinstance(handle, Unclaimed):
        handle.is_claimed = True
    return built
