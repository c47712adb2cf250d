"""Capabilities that record their calls, and return prepared results."""

from __future__ import annotations

import copy
import inspect
from types import MappingProxyType
from typing import TYPE_CHECKING, NamedTuple, Protocol

from wetware.errors import LocalError
from wetware.spawn.calls.host_objects import exported

if TYPE_CHECKING:
    from collections.abc import Awaitable, Mapping

    from wetware.capnp.runtime import Server

__all__ = ["Call", "Fake"]


class Call(NamedTuple):
    """A recorded call. `method` is empty if the fake itself was called."""

    method: str
    args: tuple[object, ...] = ()
    kwargs: Mapping[str, object] = MappingProxyType({})


class _Method(Protocol):
    def __call__(self, *args: object, **kwargs: object) -> Awaitable[object]: ...


class Fake:
    """Stands in for a granted function, `Fake(result)`, or for an object, `Fake(method=result, …)`.

    A result that is an exception is raised, and one that is a function is called with the call's arguments.
    Grant the fake to a guest, or pass it to code outside a sandbox: in both cases, calls are awaited.

    Attributes:
        calls: the calls so far, in order, including those that failed.
    """

    def __init__(self, result: object = None, /, **methods: object) -> None:
        for name in methods:
            if name.startswith("_") or name in {"calls", "capability"}:
                raise LocalError(f"a fake cannot have the method {name!r}: grant an object of your own class")
        if result is not None or not methods:
            methods[""] = result
        self.calls: list[Call] = []
        self._methods = {name: self._recording(name, each) for name, each in methods.items()}

    def _recording(self, name: str, result: object) -> _Method:
        async def method(*args: object, **kwargs: object) -> object:
            self.calls.append(Call(name, copy.deepcopy(args), copy.deepcopy(kwargs)))
            is_error_class = isinstance(result, type) and issubclass(result, BaseException)
            given = ((), {}) if is_error_class else (args, kwargs)
            value = result(*given[0], **given[1]) if callable(result) else result
            if isinstance(value, BaseException):
                raise value
            return await value if inspect.isawaitable(value) else value

        return method

    @property
    def capability(self) -> Server:
        """The capability that a guest receives."""
        methods = {name or "__call__": staticmethod(each) for name, each in self._methods.items()}
        return exported(type("Fake", (), methods))

    def __getattr__(self, name: str) -> _Method:
        if name.startswith("_") or name not in self._methods:
            raise AttributeError(f"this fake has no method {name!r}: name it, as in `Fake({name}=result)`")
        return self._methods[name]

    def __call__(self, /, *args: object, **kwargs: object) -> Awaitable[object]:
        """Call a fake function."""
        if "" not in self._methods:
            raise LocalError(f"this fake is not a function: call {' or '.join(self._methods)}")
        return self._methods[""](*args, **kwargs)
