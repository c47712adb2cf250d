"""Exposes Python functions and objects of the host as capabilities that exchange plain data.

    await node.run("print(await price('tea'))", capabilities={"price": price})

Invariants:

1. A guest can call the function, or the object's methods (`offered_methods.py`). It cannot read attributes.
2. Arguments are checked against the signature and its type hints before the call (`typed.py`).
3. `ValueError`, `LookupError`, `PermissionError`, and `TypeError` for invalid arguments, reach the caller
   with their message. Any other exception's message may be confidential, so it is logged on the host, and the
   caller learns only that the function failed. So it is with validation errors (`error_messages.py`).
4. `max_calls` is enforced on the host, across all holders of the object. A call counts as soon as its
   arguments are valid, even if the function then fails.
5. The arguments of a call are limited to `MAX_ARGUMENT_BYTES` bytes. In a host, calls to an object wait while
   `MAX_CONCURRENT_CALLS` are running, or while the decoded arguments of the running ones exceed
   `MAX_DECODED_BYTES`. Those arguments are charged to their senders (`decoded_arguments.py`). A guest has its
   own limits instead.
6. Large arguments are decoded and checked in steps, at their sender's cost. Meanwhile, later calls to the
   same object wait, and so do that sender's calls to other exported objects.
7. So it is with a large result. It is copied first, because the host's code could change it.
8. A result exports only its handles (`handles.py`), or itself if it is a generator. They inherit the place of
   their calls and the listed exceptions.
"""

from __future__ import annotations

import asyncio
import inspect
import logging
import re
import sys
from collections.abc import Mapping
from contextlib import ExitStack, closing, nullcontext, suppress
from contextvars import Context, ContextVar, copy_context
from functools import lru_cache, partial
from time import monotonic
from types import FunctionType, coroutine
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, Protocol, TypeVar, cast

from wetware.base.allowance import UsageLimiter
from wetware.base.in_guest import IS_GUEST
from wetware.base.renamed import renamed_keywords
from wetware.base.steps import QUEUES, Place, UnfinishedError, briefly
from wetware.base.typed_values.calls import take_shape, unpacking_arguments
from wetware.base.typed_values.packing import pack
from wetware.base.values import plain_data
from wetware.base.values.plain_steps import SMALL_BYTES, decoding, encode_or_copy
from wetware.base.values.plain_values import to_sendable
from wetware.capnp.client import Client, hook_of, resolved
from wetware.capnp.rpc.core.capability import Cap
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.large_calls import in_steps_for, postponing_cancellation
from wetware.capnp.runtime import Server
from wetware.errors import LimitError, LocalError
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.spawn.calls.call_errors import checked_errors, fields_of
from wetware.spawn.calls.decoded_arguments import DecodedArguments, measuring
from wetware.spawn.calls.error_messages import shown_message
from wetware.spawn.calls.generators import CLOSE, GENERATOR_TYPES, GeneratorSource
from wetware.spawn.calls.handles import (
    HAS_HANDLES,
    NEEDS_HINT,
    Conventions,
    Unclaimed,
    capabilities_of,
    receiving_handles,
    split_handles,
    take_places,
)
from wetware.spawn.calls.offered_methods import offered_methods
from wetware.spawn.calls.typed import (
    are_exact_arguments,
    converting_arguments,
    signature_and_hints,
    with_built_size,
)
from wetware.spawn.spec import capability_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Coroutine, Generator, Sequence

    from wetware.base.steps import Steps
    from wetware.base.typed_values.envelope import Packed
    from wetware.base.values.declared_fields import Declared
    from wetware.capnp.wire.message_reader import Sender
    from wetware.spawn.calls.typed import Arguments

__all__ = [
    "EXIT_HANDLERS",
    "MAX_ARGUMENT_BYTES",
    "MAX_DECODED_BYTES",
    "REPORTED_ERRORS",
    "as_capability",
    "call_number",
    "called_by",
    "exported",
    "exported_generator",
    "exported_method_names",
    "idempotency_key",
    "is_blocking_handle",
    "run_in_context",
    "unlimited_functions",
]

MAX_CONCURRENT_CALLS: Final = 64
MAX_ARGUMENT_BYTES: Final = 4 << 20
"""The maximum size in bytes of one call's arguments, encoded as plain data."""
MAX_DECODED_BYTES: Final = sys.maxsize if IS_GUEST else 64 << 20
_SCALAR_TYPES: Final = frozenset({str, int, float, bool, bytes, type(None)})
REPORTED_ERRORS: Final = (ValueError, LookupError, PermissionError)
SLOW_CALL_SECONDS: Final = 0.2
"""The time for which a function may block the event loop without a warning."""
STALL_SECONDS: Final = 5.0
"""The time for which a call may wait for an object's other calls without a warning."""
EXIT_HANDLERS: Final[list[Callable[[SystemExit], None]]] = []
"""In an actor, has the function that ends the process if a method calls `sys.exit`."""
_ARRIVAL_BYTES: Final = 512
_OLD_CALLERS_MESSAGE: Final = "the function has run, but its result has a handle, which needs wetware 0.4"
_clock: Final[Callable[[], float]] = float if IS_GUEST else monotonic  # a guest blocks only itself

_T = TypeVar("_T")
_log = logging.getLogger("wetware.spawn.host_objects")  # its released name
_idempotency_key: Final[ContextVar[str]] = ContextVar("idempotency_key", default="")


class Caller(Protocol):
    """Calls functions where the option `call_in` says (`sandbox/call_places.py`)."""

    context: Context

    async def call(self, function: Callable[[], object]) -> object:
        """Call a function with the current context variables, and await its result if it is awaitable."""

    def view_of(self, held: Server) -> Client | Server:
        """Return the result of `called_by` for this caller, which is the same each time."""

    def adopt(self, held: Client | Server) -> Client | Server:
        """Return a capability whose functions are called like those of this caller's run or session."""


def idempotency_key() -> str:
    """Return the idempotency key of the call that the running host function is handling.

    A job's next attempt repeats its calls, and so does a durable function whose node or worker was lost
    (`docs/guides/workers.md`). A repeated call with equal arguments has the same key, so a host function that
    records the keys it has handled can skip duplicates. The key is empty for all other callers.
    """
    return _idempotency_key.get()


call_number = idempotency_key
"""The former name of `idempotency_key`."""


@renamed_keywords(most="max_calls")
def exported(
    what: object,
    *,
    only: Collection[str] | None = None,
    max_calls: int | Mapping[str, int] | None = None,
    call_in: Literal["thread"] | None = None,
    errors: Collection[type[Exception]] = (),
    max_concurrent_calls: int | None = None,
) -> _ExportedObject:
    """Turn a function, an object, or a new instance of a class into a capability.

    Args:
        what: The function, object or class. Unless a run has `call_in`, a synchronous function runs on the
            event loop, so it should return quickly.
        only: The names of the methods that can be called; by default all public methods, except those
            that a record, such as a pydantic model or an ORM's row, has from its framework.
        max_calls: The maximum number of calls, in total or per method: `{"email": 5}`. Further calls raise
            `PermissionError` in the guest.
        call_in: With "thread", synchronous methods run in threads, several at a time, unless a run has its
            own `call_in`. A worker needs that for blocking code, such as Django's ORM.
        errors: Exception classes whose message and public fields reach the caller. They keep their class if
            the caller lists them too.
        max_concurrent_calls: The maximum number of running calls, of all holders together; further ones wait.
            By default, that is 64 in a host, and unlimited in a guest.

    Raises:
        LocalError: The object has no public method, or lacks one that `only` or `max_calls` names, or the
            class requires constructor arguments.
    """
    limit = max_concurrent_calls
    if limit is not None and (type(limit) is not int or limit < 1):
        raise LocalError(f"max_concurrent_calls must be a whole number of at least 1, not {limit!r:.60}")
    made = _export(what, only, only=only, max_calls=max_calls, call_in=call_in, max_threads=limit)
    made.errors += checked_errors(errors)
    if limit is not None:
        made.share_slots(asyncio.Semaphore(limit))
    return made


def exported_generator(
    generator: object, declared: Declared | None, errors: tuple[type[Exception], ...] = ()
) -> _ExportedObject:
    """Turn a generator into the capability behind a `Stream`. See `GeneratorSource` for `declared`."""
    source = GeneratorSource(generator, declared)
    made = _ExportedObject(source.methods(), ())
    made.errors = errors
    made.source = source
    made.share_slots(asyncio.Semaphore(1))  # a running generator cannot be resumed or closed
    return made


def _export(
    what: object,
    wanted: Collection[str] | None,
    *,
    only: Collection[str] | None = None,
    max_calls: int | Mapping[str, int] | None = None,
    call_in: Literal["thread"] | None = None,
    max_threads: int | None = None,
) -> _ExportedObject:
    """Like `exported`. A record also offers the `wanted` methods of its framework."""
    target = _instantiate_without_arguments(what) if inspect.isclass(what) else what
    if is_blocking_handle(target):  # as a plain object, it would offer its owner's methods, such as `use`
        raise LocalError(
            f"cannot grant a {type(target).__name__} here: pass it directly to wetware.run, a Sandbox or a "
            "BlockingClient, or use its async form from wetware.connect"
        )
    if isinstance(target, Client) and not target.METHODS:  # of a proxy, only `__call__` would be found
        raise LocalError("cannot export a capability again: grant it as it is, or restrict it with `leash`")
    methods: dict[str, Callable[..., Any]] = {}
    if call_in not in (None, "thread"):
        raise LocalError(f'invalid call_in {call_in!r:.60}: use "thread", or pass it to the run')
    threads = _ThreadCaller(max_threads or MAX_CONCURRENT_CALLS) if call_in else None
    allowances = [] if max_calls is None else [UsageLimiter(max_calls, "calls")]
    if isinstance(own := capability_of(target), _ExportedObject):
        methods = dict(own.functions)  # a queue, for example, exposes only its guest-safe methods
        allowances += own.allowances  # or narrowing an object would remove its limits
        threads = threads or own.threads
    elif inspect.isroutine(target) or type(target) is partial:
        methods[""] = target
    elif type(target).__module__ != "builtins":  # builtins have methods, too, but are data
        for name in offered_methods(type(target), wanted):
            if callable(method := getattr(target, name)):
                methods["" if name == "__call__" else name] = method
        if isinstance(target, partial):
            methods[""] = target  # its `__call__` has no signature
    named = set(only or ()) | set(max_calls if isinstance(max_calls, Mapping) else ())
    if missing := named - methods.keys():
        raise LocalError(f"{type(target).__name__} has no public method {min(missing)!r}")
    if only is not None:
        methods = {name: methods[name] for name in only}
    if not methods:
        raise LocalError(
            f"cannot grant a value of type {type(target).__name__} as a capability, because it has no method "
            "that could be called; to give a program plain data, use the `values` of a run, or arguments; "
            "to offer methods of a record's framework, name them in `exported(..., only=[...])`"
        )
    made = _ExportedObject(methods, allowances, threads=threads)
    if isinstance(own, _ExportedObject):
        made.take_options_of(own)
    return made


class _ThreadCaller:
    """Calls one object's plain functions in threads. The node needs the loop's own few threads."""

    call_in = "thread"

    def __init__(self, max_threads: int) -> None:
        from concurrent.futures import ThreadPoolExecutor

        self._pool = ThreadPoolExecutor(max_threads, "wetware-exported")
        self._slots = asyncio.Semaphore(max_threads)

    async def call(self, function: Callable[[], object], charge: ExitStack) -> object:
        """Return a function's result, which may be awaitable. If cancelled, leave `charge` to its thread."""
        if inspect.iscoroutinefunction(function):
            return function()

        def work() -> tuple[object, Exception | None]:
            try:
                return function(), None
            except Exception as error:  # noqa: BLE001 - a future cannot hold `StopIteration`
                return None, error

        # A cancelled call keeps its slot. Otherwise a caller could fill the pool's queue with arguments.
        await self._slots.acquire()
        running = asyncio.wrap_future(self._pool.submit(copy_context().run, work))
        running.add_done_callback(lambda _: self._slots.release())
        try:
            result, error = await asyncio.shield(running)
        except asyncio.CancelledError:
            kept = charge.pop_all()
            running.add_done_callback(lambda _: kept.close())
            raise
        if error is not None:
            raise error
        return result


def is_blocking_handle(given: object) -> bool:
    """Return whether a value is a blocking client's queue, functions or store."""
    return hasattr(type(given), "_is_blocking_handle")


def _instantiate_without_arguments(kind: type) -> object:
    try:
        inspect.signature(kind).bind()
    except TypeError as error:
        raise LocalError(
            f"cannot create a {kind.__name__} without arguments ({error}): pass an instance"
        ) from None
    except ValueError:  # the class has no introspectable signature
        pass
    return kind()


def as_capability(given: object, wanted: Collection[str] | None = None) -> Client | Server:
    """Convert one value of the `capabilities` argument of `spawn` to a capability.

    A client or server is returned as is. For a process, channel or store, its capability is returned. Any
    other value goes through `exported`, which raises `LocalError` if it cannot be exported. `wanted` is the
    `only` of a leash, which refuses the other methods itself.
    """
    if isinstance(given, FunctionType):  # the usual grant of a run, for which `exported` has nothing to check
        return _ExportedObject({"": given}, ())
    if isinstance(given, Client | Server):
        return given
    found = capability_of(given)
    return found if isinstance(found, Client | Server) else _export(given, wanted)


def called_by(held: Client | Server, caller: Callable[[], Caller]) -> Client | Server:
    """Return a form of an exported object whose calls `caller()` makes. Return other capabilities as is."""
    if not isinstance(held, _ExportedObject):
        return held
    made = _ExportedObject(dict(held.functions), held.allowances, caller)
    made.take_options_of(held)
    return made


def exported_method_names(held: Client | Server) -> Collection[str] | None:
    """Return the method names of an exported host object, or None for any other kind of capability.

    An exported function has one method, whose name is "".
    """
    return held.functions.keys() if isinstance(held, _ExportedObject) else None


def unlimited_functions(held: object) -> dict[str, object] | None:
    """Return the methods of an exported host object without a limit on calls, or None for anything else."""
    return dict(held.functions) if type(held) is _ExportedObject and not held.allowances else None


class _Heritage(NamedTuple):
    """What the handles that an object sends inherit from it. A reference to the object would be a cycle."""

    errors: tuple[type[Exception], ...]
    threads: _ThreadCaller | None
    caller: Callable[[], Caller] | None

    def adopt(self, held: Client | Server) -> Client | Server:
        if isinstance(held, _ExportedObject) and (self.errors or self.threads):
            # A copy, because the object may have been granted elsewhere, with other options.
            heir = _ExportedObject(dict(held.functions), held.allowances, None, held.threads)
            heir.take_options_of(held)
            heir.share_slots(held._semaphore)  # noqa: SLF001 - of this file
            held = heir
        behind = held if isinstance(held, _ExportedObject) else _behind_leashes(held)
        if behind is not None:
            behind.threads = behind.threads or self.threads
            behind.errors += tuple(kind for kind in self.errors if kind not in behind.errors)
        return held if self.caller is None else self.caller().adopt(held)


def _behind_leashes(held: Client | Server) -> _ExportedObject | None:
    """Return the exported object of this program that a leash wraps, if any."""
    from wetware.capnp.rpc.membrane import unwrap_membranes  # most guests never need it

    hook = resolved(hook_of(held)) if isinstance(held, Client) else None
    end = unwrap_membranes(hook) if isinstance(hook, Cap) else None
    is_wrapped = isinstance(end, LocalCap) and end is not hook
    server = cast("LocalCap", end).server if is_wrapped else None
    return server if isinstance(server, _ExportedObject) else None


class _ExportedObject(HostObject_Server):
    """The RPC server for an exported object or function. A function is served as a method named "".

    Attributes:
        errors: The listed exception classes.
        source: The generator, if this object is behind a stream.
    """

    __slots__ = (
        *("_caller", "_context", "_decoded", "_methods", "_semaphore", "_shares_slots"),
        *("allowances", "errors", "source", "threads"),
    )

    HANDOFF = True
    _handle_kind = "object"

    def __init__(
        self,
        methods: dict[str, Callable[..., Any]],
        allowances: Collection[UsageLimiter],
        caller: Callable[[], Caller] | None = None,
        threads: _ThreadCaller | None = None,
    ) -> None:
        self._caller, self.threads = caller, threads
        self._methods = methods
        self.allowances = allowances
        self._context = copy_context()
        # In an actor, the call that would wake the waiting ones could never start.
        self._semaphore = asyncio.Semaphore(sys.maxsize if IS_GUEST else MAX_CONCURRENT_CALLS)
        self._shares_slots = False
        self._decoded: DecodedArguments | None = None  # most objects never get a large call
        self.errors: tuple[type[Exception], ...] = ()
        self.source: GeneratorSource | None = None

    def share_slots(self, slots: asyncio.Semaphore) -> None:
        """Bound the running calls of this object and of its later copies together."""
        self._semaphore = slots
        self._shares_slots = True

    def take_options_of(self, original: _ExportedObject) -> None:
        """Make this object a copy of another one, apart from its methods and the place of their calls."""
        self.errors = original.errors
        self.source = original.source
        if original._shares_slots:
            self.share_slots(original._semaphore)

    def _describe_handle(self) -> list[object]:
        return ["object" if self.source is None else "stream"]

    def released(self) -> None:
        if self.source is not None and self.source.must_close:
            self.source.must_close = False  # the end of the next call releases this object again
            # As a call, so that the generator's `finally` runs where its other code has run.
            HostObject(hook_of(self)).call(method=CLOSE, arguments=b"[[],{}]")

    @property
    def functions(self) -> Mapping[str, Callable[..., Any]]:
        """The exported methods, by name."""
        return self._methods

    async def call(
        self, *, method: str, arguments: Any, number: str, handles: Sequence[Client] = (), context: Any
    ) -> Any:
        if (caller := getattr(context, "tag", None)) is not None and self._caller is None:
            # With this object's own limits, one run's waiting calls would hold up all other runs.
            return await caller.view_of(self).call(
                method=method, arguments=arguments, number=number, handles=handles, context=context
            )
        return await self.in_own_context(self.invoke(method, arguments, number, context, handles))

    def in_own_context(self, handler: Coroutine[Any, Any, Any]) -> Awaitable[Any]:
        """Run `handler` in a copy of the `contextvars` context of its `Caller`, or else of the export.

        A handler otherwise inherits the context of some earlier call, and would see that caller's variables.
        """
        context = self._context if self._caller is None else self._caller().context
        return run_in_context(handler, context.copy())

    async def invoke(
        self, method: str, arguments: Any, number: str, call: object = None, handles: Sequence[Client] = ()
    ) -> Any:
        """Call a method in the current context, and return the fields of the reply."""
        function = self._methods.get(method)
        if function is None:
            known = ", ".join(sorted(filter(None, self._methods))) or "none"
            return _error_reply(AttributeError(f"there is no method {method[:80]!r}; there are: {known}"))
        if len(arguments) > (limit := getattr(function, "max_argument_bytes", MAX_ARGUMENT_BYTES)):
            return _error_reply(ValueError(f"the arguments are larger than {limit} bytes as JSON"))
        sender: Sender | None = getattr(call, "sender", None)
        caller, has_started, has_run = self.threads if self._caller is None else self._caller(), False, False
        # Before decoding, which can multiply the size of a call by 40.
        await (self._wait_for_slot(function, call) if self._semaphore.locked() else self._semaphore.acquire())
        is_typed = False
        try:
            try:
                declaration = signature_and_hints(function)
                held, size = self._decoded, 0
                must_wait = (QUEUES and Place.is_taken(sender)) or (
                    held is not None and (held.waiting or held.size > MAX_DECODED_BYTES)
                )
                if must_wait or len(arguments) > SMALL_BYTES or handles:
                    steps = _reading(function, arguments, handles, partial(self._conventions, sender=sender))
                    (args, kwargs), size, is_typed = await self._read(steps, len(arguments), call, must_wait)
                else:
                    args, kwargs = sent = plain_data.decode(bytes(arguments))
                    packed = take_shape(sent) if kwargs else None
                    is_typed = packed is not None
                    if packed is not None and packed.shape is not None:
                        typed = _reading_typed(function, packed)
                        (args, kwargs), size = await self._read(typed, len(arguments), call, must_wait)
                    elif not are_exact_arguments(declaration, args, kwargs):
                        converting = converting_arguments(function, (args, kwargs))
                        args, kwargs = await self._read(converting, len(arguments), call, must_wait)
                for allowance in self.allowances:
                    allowance.consume(method)
            except LimitError as error:
                return _error_reply(PermissionError(str(error)))
            except (TypeError, ValueError) as error:
                return _error_reply(TypeError(shown_message(error)))
            has_started = True
            # An object that a job's call has created would otherwise see that key in all its own calls.
            if number or (self.source is None and _idempotency_key.get()):
                _idempotency_key.set(number)
            if caller is None:
                started, result = _clock(), function(*args, **kwargs)
                if _clock() - started > SLOW_CALL_SECONDS:
                    _warn_of_blocking(getattr(getattr(function, "func", function), "__qualname__", method))
            elif isinstance(caller, _ThreadCaller):
                with ExitStack() as charge:
                    charge.enter_context(self._held_arguments().holding(size, sender))
                    result = await caller.call(partial(function, *args, **kwargs), charge)
            else:
                result = caller.call(partial(function, *args, **kwargs))
            if inspect.isawaitable(result):
                if size:
                    with self._held_arguments().holding(size, sender):
                        result = await result
                else:
                    result = await result
            has_run = True
            if type(result) in _SCALAR_TYPES:
                return {"result": plain_data.encode_converted(result)}
            declared = declaration.result if self.source is None else self.source.declared
            fields: dict[str, object] = {}
            try:
                if is_typed:
                    copied = encode_or_copy(pack(result, declared).sealed(), is_converted=True)
                else:
                    copied = encode_or_copy(result, declared)
            except LocalError:  # only then is it worth looking for handles
                if getattr(function, "refuses_typed", False) is True:
                    raise
                if isinstance(result, GENERATOR_TYPES):
                    result = exported_generator(result, declared)
                copied, sent = await self._extended("", result, declared, is_typed=is_typed)
                fields = {"raised": HAS_HANDLES, "message": _OLD_CALLERS_MESSAGE, "handles": sent}
            del args, kwargs, result  # only the copy is charged
            fields["result"] = copied if isinstance(copied, bytes) else await self._encode(copied, call)
            return fields  # noqa: TRY300 - encoding can fail too
        except Exception as error:  # noqa: BLE001 - the function may raise anything
            call_in = getattr(caller or getattr(function, "__self__", None), "call_in", None)  # or of `Tools`
            if has_started and not has_run and isinstance(error, self.errors):
                try:
                    return await self._listed_error_reply(error, call, is_typed=is_typed)
                except Exception as problem:  # noqa: BLE001 - so may the exception's fields
                    return _error_reply(_error_for_guest(problem, call_in, has_started=True, has_run=True))
            return _error_reply(_error_for_guest(error, call_in, has_started=has_started, has_run=has_run))
        except SystemExit as end:
            for handler in EXIT_HANDLERS:
                handler(end)
            raise
        finally:
            self._semaphore.release()

    async def _wait_for_slot(self, function: object, call: object) -> None:
        """Wait until fewer calls are running, and warn if that takes long."""
        name = getattr(function, "__qualname__", "a function")
        timer = asyncio.get_running_loop().call_later(STALL_SECONDS, _warn_of_stall, name)
        if self.source is not None:  # a read may wait for any time, and so may the next one
            timer.cancel()
        try:
            # The calls that hold the semaphore may only be waiting behind a large one.
            with postponing_cancellation(call) if QUEUES else nullcontext():
                await self._semaphore.acquire()
        finally:
            timer.cancel()

    def _conventions(self, *, is_typed: bool, sender: Sender | None = None) -> Conventions:
        heritage = _Heritage(self.errors, self.threads, self._caller)
        return Conventions(
            typed=is_typed or None,
            errors=self.errors,
            adopt=heritage.adopt if any(heritage) else None,
            max_reply_bytes=sys.maxsize if IS_GUEST else MAX_ARGUMENT_BYTES,
            sender=sender,
        )

    async def _extended(
        self, name: str, value: object, declared: Declared | None, *, is_typed: bool
    ) -> tuple[bytes | tuple[Steps[bytes], int], list[Client | Server]]:
        """Return `encode_or_copy` of an extended reply (`host_object.capnp`), and its capabilities."""
        converted = pack(value, declared).sealed() if is_typed else to_sendable(value, declared=declared)
        plain, places, handles = split_handles([name, converted])
        copied = encode_or_copy([*plain, places], is_converted=True)
        return copied, await capabilities_of(handles, self._conventions(is_typed=is_typed))

    async def _listed_error_reply(self, error: Exception, call: object, *, is_typed: bool) -> object:
        kind = next(base for base in type(error).__mro__ if base in self.errors)
        fields, shows_message = fields_of(error, kind, is_typed=is_typed)
        copied, handles = await self._extended(kind.__name__, fields, None, is_typed=is_typed)
        result = copied if isinstance(copied, bytes) else await self._encode(copied, call)
        reply = _error_reply(error) | ({} if shows_message else {"message": kind.__name__})
        return {**reply, "result": result, "handles": handles}

    async def _encode(self, copied: tuple[Steps[bytes], int], call: object) -> bytes:
        """Encode the copy of a large result in steps, at the caller's cost."""
        sender: Sender | None = getattr(call, "sender", None)
        with closing(Place(sender)), self._held_arguments().holding(copied[1], sender):
            return await in_steps_for(call, *copied)

    def _held_arguments(self) -> DecodedArguments:
        self._decoded = self._decoded or DecodedArguments()
        return self._decoded

    async def _read(self, steps: Steps[_T], size: int, call: object, must_wait: object) -> _T:
        """Read a call's arguments: at once if they are few and no call is ahead, otherwise in its turn."""
        if not must_wait:
            try:
                return briefly(steps)
            except UnfinishedError:
                pass
        with closing(Place(getattr(call, "sender", None))) as place, postponing_cancellation(call):
            async with self._held_arguments().turn(MAX_DECODED_BYTES, place):
                return await in_steps_for(call, steps, size)


@lru_cache(1024)  # once for each function
def _warn_of_blocking(name: str) -> None:
    _log.warning(
        "the host function %s has blocked the node's event loop, and so all other runs: pass "
        'call_in="caller" to the run or session, or call_in="thread" to `exported`, or make it async',
        name,
    )


@lru_cache(1024)  # once for each function
def _warn_of_stall(name: str) -> None:
    _log.warning(
        "a call of the host function %s has waited for %g s, because its object runs too many calls. If "
        "those wait for a later call, they never end: pass a higher max_concurrent_calls to `exported`",
        name,
        STALL_SECONDS,
    )


def _error_for_guest(error: Exception, call_in: object, *, has_started: bool, has_run: bool) -> Exception:
    """Return the error that a guest may see, and log any other."""
    if isinstance(error, REPORTED_ERRORS) and not has_run:
        if EXIT_HANDLERS:  # in an actor; the caller gets no traceback, and this may be a bug
            _log.info("an exported function has raised an error for its caller", exc_info=error)
        return error
    problem, hint = "has run, but its result cannot be returned" if has_run else "has failed", ""
    if not has_started:
        problem = "was not called, because the validation of its arguments has failed"
    with suppress(Exception):  # from the error's `__str__`
        # No common class marks these errors of sqlite3, Django, asyncio and others.
        if not IS_GUEST and re.search(r"\bthread\b|(event|different) loop", f"{error} {error.__cause__}"):
            if has_run or not has_started:
                hint = " (validators and serializers always run on the node's event loop)"
            elif call_in != "caller":
                hint = """ (if it needs its owner's thread or event loop, pass call_in="caller")"""
                hint += "" if call_in else '; a worker passes call_in="thread" to `exported`'
    subject = "an exported function" if IS_GUEST else "a host function called by a guest"
    trace = error.__traceback__
    own = trace.tb_next if IS_GUEST and has_started and not has_run and trace else trace  # without `invoke`
    _log.error("%s %s%s", subject, problem, hint, exc_info=(type(error), error, own))
    if IS_GUEST:
        return RuntimeError(f"the function {problem}; the stderr of its process has the cause (`ww logs`)")
    return RuntimeError(f"the host's function {problem}; see the host's log for the cause{hint}")


def _reading(
    function: Callable[..., Any],
    arguments: bytes | memoryview,
    handles: Sequence[Client],
    conventions: Callable[..., Conventions],
) -> Steps[tuple[Arguments, int, bool]]:
    """Return a call's checked arguments, their memory beyond their message, and whether it is typed."""
    sent = yield from decoding(arguments)
    size = (yield from measuring(sent)) if len(arguments) > SMALL_BYTES else 0
    packed = take_shape(sent)
    unclaimed: list[Unclaimed] = []
    if (places := take_places(sent)) is not None:
        inherited = conventions(is_typed=packed is not None)
        yield from receiving_handles(sent, places, handles, inherited, None if IS_GUEST else unclaimed)
    converted, built = (
        yield from _reading_typed(function, packed)
        if packed
        else with_built_size(converting_arguments(function, sent))
    )
    if not all(each.is_claimed for each in unclaimed):
        raise TypeError(f"the host's function does not take a handle there: its parameter {NEEDS_HINT}")
    built += len(unclaimed) * _ARRIVAL_BYTES
    return converted, max(0, size + built - len(arguments)), packed is not None


def _reading_typed(function: Callable[..., object], packed: Packed) -> Steps[tuple[Arguments, int]]:
    if getattr(function, "refuses_typed", False) is True:
        raise TypeError("this function takes only plain data: call it without `typed`")
    sent, unpacked = yield from unpacking_arguments(packed)
    converted, built = yield from with_built_size(converting_arguments(function, sent))
    return converted, unpacked + built


@coroutine
def run_in_context(handler: Coroutine[Any, Any, Any], context: Context) -> Generator[Any, None, Any]:
    """Run each step of `handler` in `context`. A task would do the same, but takes two loop iterations.

    `handler` must be the first parameter, where `stack_reader.py` looks for it.
    """
    try:
        awaited = context.run(handler.send, None)
        while True:
            thrown = None
            try:
                yield awaited
            except BaseException as error:  # noqa: BLE001 - it is for the handler
                thrown = error
            awaited = (
                context.run(handler.send, None) if thrown is None else context.run(handler.throw, thrown)
            )
    except StopIteration as stop:
        return stop.value
    finally:
        thrown = None  # its traceback refers to this frame, and the cycle would keep the arguments alive


def _error_reply(error: Exception) -> dict[str, str]:
    bases = UnicodeError.__mro__ if isinstance(error, UnicodeError) else type(error).__mro__
    # The guest builds the error from its message alone, which the subclasses of `UnicodeError` refuse.
    kind = next(kind.__name__ for kind in bases if kind.__module__ == "builtins")
    message = shown_message(error)
    return {"raised": kind, "message": message.encode(errors="backslashreplace").decode()}  # surrogates
