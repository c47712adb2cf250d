"""Functions and objects of this program, as capabilities that carry plain data.

    await node.run("print(await price('tea'))", capabilities={"price": price})

Rules that hold here:

1. A guest can call the public methods of the object's class, or the function itself, and reads no attribute.
2. Arguments are checked against the signature and its types before the function is called (`typed.py`).
3. `ValueError`, `LookupError`, `PermissionError` and `TypeError` of the arguments are told to the caller with
   their text. The text of any other exception may be secret: the exception is logged here, and the caller
   learns that the function has failed.
4. Calls count against `max_calls` here, for all holders of the object together. A call counts as soon as its
   arguments are valid, even if the function then fails.
5. At most `MAX_CONCURRENT_CALLS` calls are under way for one object; the others wait. The arguments of a
   call have at most `MAX_ARGUMENTS` bytes.
"""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections.abc import Mapping
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final

from wetware.base import plain_data
from wetware.base.allowance import Allowance
from wetware.base.renamed import renamed_keywords
from wetware.capnp.client import Client
from wetware.capnp.runtime import Server
from wetware.errors import LimitError, LocalError
from wetware.schema.host_object_capnp import HostObject_Server
from wetware.spawn.spec import capability_of
from wetware.spawn.typed import bind

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

__all__ = ["MAX_ARGUMENTS", "as_capability", "call_number", "exported", "idempotency_key", "methods_of"]

MAX_CONCURRENT_CALLS: Final = 64
MAX_ARGUMENTS: Final = 4 << 20
"""The most bytes of the arguments of one call, encoded as plain data."""
_REPORTED_ERRORS: Final = (ValueError, LookupError, PermissionError)

_log = logging.getLogger(__name__)
_number: Final[ContextVar[str]] = ContextVar("number of the call", default="")


def idempotency_key() -> str:
    """Return the idempotency key of the call that the running host function is handling.

    A durable function may repeat a call after its node was lost (`docs/functions.md`). The repeated call has
    the same key, so a host function that records the keys it has handled can skip duplicates. The key is
    empty for calls that are never repeated.
    """
    return _number.get()


call_number = idempotency_key
"""The former name of `idempotency_key`."""


@renamed_keywords(most="max_calls")
def exported(
    what: object, *, only: Collection[str] | None = None, max_calls: int | Mapping[str, int] | None = None
) -> _Exported:
    """Make a capability of a function or an object; of a class, one of a new instance.

    Args:
        what: the function, object or class. A function that is no coroutine function runs on the event loop,
            so it should be quick.
        only: the names of the methods that can be called; by default all public methods.
        max_calls: the maximum number of calls, in total or per method: `{"email": 5}`. Further calls raise
            `PermissionError` in the guest.

    Raises:
        LocalError: the object has no public method, or lacks a method that `only` or `max_calls` names; the
            class needs arguments.
    """
    target = _instance_of(what) if inspect.isclass(what) else what
    methods: dict[str, Callable[..., Any]] = {}
    if isinstance(own := capability_of(target), _Exported):
        methods = dict(own.functions)  # of a queue, for example, only the methods that are safe for guests
    elif inspect.isroutine(target):
        methods[""] = target
    elif type(target).__module__ != "builtins":  # builtins have methods, too, but are data
        for name in dir(type(target)):
            if (not name.startswith("_") or name == "__call__") and inspect.isroutine(
                getattr(type(target), name, None)
            ):
                methods["" if name == "__call__" else name] = getattr(target, name)
    named = set(only or ()) | set(max_calls if isinstance(max_calls, Mapping) else ())
    if missing := named - methods.keys():
        raise LocalError(f"{type(target).__name__} has no public method {min(missing)!r}")
    if only is not None:
        methods = {name: methods[name] for name in only}
    if not methods:
        raise LocalError(
            f"a value of type {type(target).__name__} has no method that could be called; "
            "plain data are handed over as `values` of a run, or as arguments"
        )
    return _Exported(methods, Allowance(max_calls, "calls"))


def _instance_of(kind: type) -> object:
    try:
        inspect.signature(kind).bind()
    except TypeError as error:
        raise LocalError(
            f"a {kind.__name__} cannot be made without arguments ({error}): hand one over"
        ) from None
    except ValueError:  # a class that tells of no signature
        pass
    return kind()


def as_capability(given: object) -> Client | Server:
    """The capability that a value of `capabilities` stands for.

    A client or a server is one, a process, a channel or a store has one, and `exported` makes one of any
    other value. Raises `LocalError` for what cannot be handed over.
    """
    found = capability_of(given)
    return found if isinstance(found, Client | Server) else exported(given)


def methods_of(held: Client | Server) -> Collection[str] | None:
    """The names of the methods of an exported object, "" for a function; None for one of elsewhere."""
    return held.functions.keys() if isinstance(held, _Exported) else None


class _Exported(HostObject_Server):
    """The capability of one function or object: its callable methods by name, "" for the function itself."""

    __slots__ = ("_allowance", "_methods", "_slots")

    def __init__(self, methods: dict[str, Callable[..., Any]], allowance: Allowance) -> None:
        self._methods = methods
        self._allowance = allowance
        self._slots = asyncio.Semaphore(MAX_CONCURRENT_CALLS)

    @property
    def functions(self) -> Mapping[str, Callable[..., Any]]:
        """The methods by their names."""
        return self._methods

    async def call(self, *, method: str, arguments: Any, number: str, context: Any) -> Any:  # noqa: ARG002 - the schema's
        function = self._methods.get(method)
        if function is None:
            known = ", ".join(sorted(filter(None, self._methods))) or "none"
            return _error_reply(AttributeError(f"there is no method {method[:80]!r}; there are: {known}"))
        if len(arguments) > (limit := getattr(function, "max_argument_bytes", MAX_ARGUMENTS)):
            return _error_reply(ValueError(f"the arguments come to more than {limit} bytes"))
        try:
            positional, named = plain_data.decode(bytes(arguments))
            bound = bind(function, positional, named)
            self._allowance.take(method)
        except LimitError as error:
            return _error_reply(PermissionError(str(error)))
        except (TypeError, ValueError) as error:
            return _error_reply(TypeError(str(error)))
        async with self._slots:
            if number:
                _number.set(number)
            try:
                result = function(*bound.args, **bound.kwargs)
                if inspect.isawaitable(result):
                    result = await result
                return {"result": plain_data.encode(result)}
            except _REPORTED_ERRORS as error:
                return _error_reply(error)
            except Exception:  # noqa: BLE001 - the function may raise anything
                _log.exception("a function that was handed to a guest has failed")
                return _error_reply(RuntimeError("the host's function has failed; its log says why"))


def _error_reply(error: Exception) -> dict[str, str]:
    kind = next(kind.__name__ for kind in type(error).__mro__ if kind.__module__ == "builtins")
    # a KeyError's text is its key, quoted
    message = str(error.args[0]) if isinstance(error, KeyError) and error.args else str(error)
    return {"raised": kind, "message": message}
