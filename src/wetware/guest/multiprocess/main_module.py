"""Copies the definitions of `__main__` to a child that cannot import them, as `fork` would.

The child gets the module's functions and classes, and the variables that their code names. Later messages
refer to them by name. A variable that cannot be pickled is left out, and using it raises a `NameError`.
If it is a function, such as one of the host, that error gives the reason.

A pool's workers also get later definitions (`Updates`), because a snippet cannot make them before the pool.
"""

from __future__ import annotations

import abc
import contextlib
import dataclasses
import enum
import functools
import importlib
import io
import marshal
import operator
import os
import pickle
import sys
import tempfile
import threading
import types
import typing
import weakref
from multiprocessing.queues import Queue, SimpleQueue
from multiprocessing.reduction import DupFd, ForkingPickler
from typing import TYPE_CHECKING, Final, NoReturn

from wetware.guest import host
from wetware.guest.multiprocess.shared_values import read_at, write_at

if TYPE_CHECKING:
    from wetware.guest.multiprocess.contexts import OfferedDescriptor

__all__ = ["Call", "Updates", "dumps", "updates_for"]

_Names = dict[str, object]
_Reduced = tuple[object, ...]

_GENERATED_ATTRIBUTES: Final = frozenset({"_abc_impl", "__annotate_func__", "__annotations_cache__"})
_FUNCTION_ATTRIBUTES: Final = (
    "__name__",
    "__qualname__",
    "__module__",
    "__defaults__",
    "__kwdefaults__",
    "__dict__",
)
_METHOD_TYPES: Final = (types.FunctionType, property, classmethod, staticmethod)
_CACHED_FUNCTION: Final = type(functools.cache(bool))
_MARKERS: Final = {
    id(value): name for name, value in vars(dataclasses).items() if type(value).__module__ == "dataclasses"
}
"""The objects that `dataclasses` compares by identity."""
_ABSENT: Final = object()
_UPDATES: Final = "_wetware_updates"

_received: Final[_Names] = {}
"""In a child, the variables as its parent has sent them."""
_update_file: Final[list[int]] = []
"""In a pool's worker, the descriptor of `Updates`, and the number of bytes that it has applied."""


def _names_in(code: types.CodeType) -> set[str]:
    return {*code.co_names}.union(
        *(_names_in(each) for each in code.co_consts if type(each) is types.CodeType)
    )


def _is_importable(value: type | types.FunctionType) -> bool:
    with contextlib.suppress(AttributeError, KeyError):
        found = operator.attrgetter(value.__qualname__)(sys.modules[value.__module__])
        return found is value and value.__module__ != "__main__"
    return False


def _is_definition(value: object) -> bool:
    return isinstance(value, (type, types.FunctionType, _CACHED_FUNCTION)) and value.__module__ == "__main__"


def _is_pickled_as_name_in_main(value: object) -> bool:
    return (
        type(value).__module__ != "__main__"
        and getattr(value, "__module__", "") == "__main__"
        and isinstance(value.__reduce_ex__(4), str)
    )


def _new_function(
    code: bytes, scope: types.ModuleType | _Names, cells: tuple[types.CellType, ...] | None
) -> object:
    names = scope if isinstance(scope, dict) else vars(scope)
    return types.FunctionType(marshal.loads(code), names, closure=cells)  # noqa: S302 - from the parent


def _new_class(kind: type, name: str, bases: tuple[type, ...], body: _Names) -> type:
    return types.new_class(name, bases, {"metaclass": kind}, lambda names: names.update(body))


def _new_cell() -> types.CellType:
    return types.CellType()


def _new_proxy(content: _Names) -> object:
    return types.MappingProxyType(content)


def _new_cache(function: types.FunctionType, maxsize: int | None, typed: bool) -> object:
    return functools.lru_cache(maxsize, typed)(function)


def _set_attributes(target: object, attributes: _Names) -> None:
    for name, value in attributes.items():
        setattr(target, name, value)


def _fill_class(target: type, state: tuple[_Names, dict[str, _Names]]) -> None:
    _set_attributes(target, state[0])
    for name, attributes in state[1].items():
        vars(getattr(target, name)).update(attributes)


def _import(name: str) -> object:
    try:
        return importlib.import_module(name)
    except ImportError as error:  # the child may never use it
        return _LeftOut(f"the module {name!r} cannot be imported in this process: {error}")


def _reduce_class(value: type) -> _Reduced:
    if typing.is_typeddict(value):
        return typing.TypedDict, (value.__name__, value.__annotations__)
    members: dict[str, _Names] = {}
    body: _Names = {"__qualname__": value.__qualname__}
    body |= {name: vars(value)[name] for name in ("__module__", "__slots__") if name in vars(value)}
    rest = {
        name: each
        for name, each in vars(value).items()
        if name not in _GENERATED_ATTRIBUTES
        and not isinstance(each, types.MemberDescriptorType | types.GetSetDescriptorType)
    }
    if isinstance(value, enum.EnumType):
        body |= {name: member.value for name, member in vars(value)["_member_map_"].items()}
        members = {name: dict(vars(member)) for name, member in vars(value)["_member_map_"].items()}
        rest = {name: each for name, each in rest.items() if isinstance(each, _METHOD_TYPES)}
    elif type(value) not in (type, abc.ABCMeta) and type(value).__module__ != "__main__":
        # A package's metaclass would build another class from an empty body.
        raise TypeError(f"cannot copy the class {value.__name__} to another process: define it in a module")
    if "__orig_bases__" in rest:  # `Generic` looks for it when the class is created
        body["__orig_bases__"] = rest["__orig_bases__"]
    parts = type(value), value.__name__, value.__bases__, body
    return _new_class, parts, (rest, members), None, None, _fill_class


class _Pickler(ForkingPickler):
    """Pickles definitions by value. `named` collects the names that the functions of `__main__` use.

    The reader already has the definitions in `present`, which are pickled by name.
    """

    def __init__(self, file: io.BytesIO, present: _Names) -> None:
        super().__init__(file)
        self._present = {id(value): name for name, value in present.items() if _is_definition(value)}
        self.named: set[str] = set()

    def reducer_override(self, value: object) -> _Reduced:  # type: ignore[override]  # it may have six items
        if id(value) in self._present:
            return getattr, (sys.modules["__main__"], self._present[id(value)])
        # Attributes are set in a second step, because they may refer back to the object.
        match value:
            case types.FunctionType() if not _is_importable(value):
                return self._reduce_function(value)
            case type() if value.__module__ == "__main__" or "<locals>" in value.__qualname__:
                return _reduce_class(value)
            case types.CellType():
                with contextlib.suppress(ValueError):  # it is empty
                    return _new_cell, (), {"cell_contents": value.cell_contents}, None, None, _set_attributes
                return _new_cell, ()
            case types.ModuleType() if sys.modules.get(value.__name__) is value:
                return _import, (value.__name__,)
            case typing.TypeVar() | typing.ParamSpec() | typing.TypeVarTuple():
                return type(value), (value.__name__,)
            case typing.NewType():
                return typing.NewType, (vars(value)["__name__"], value.__supertype__)
            case types.MappingProxyType():
                return _new_proxy, (dict(value),)
            case property():
                return property, (value.fget, value.fset, value.fdel)
            case classmethod() | staticmethod():
                return type(value), (value.__func__,)
        if isinstance(value, _CACHED_FUNCTION) and value.__module__ == "__main__":
            return _new_cache, (value.__wrapped__, *value.cache_parameters().values())
        if _is_pickled_as_name_in_main(value):  # the child would look for it before it is there
            raise TypeError(f"cannot copy {value!r} to another process: define it in a module")
        return (getattr, (dataclasses, _MARKERS[id(value)])) if id(value) in _MARKERS else NotImplemented

    def _reduce_function(self, value: types.FunctionType) -> _Reduced:
        names, variables = _names_in(value.__code__), value.__globals__
        scope: object = sys.modules.get(variables.get("__name__", ""))
        if getattr(scope, "__dict__", None) is not variables:
            scope = {name: variables[name] for name in names if name in variables}
        elif scope is sys.modules["__main__"]:
            self.named |= names
        attributes = {name: getattr(value, name) for name in _FUNCTION_ATTRIBUTES}
        parts = marshal.dumps(value.__code__), scope, value.__closure__
        return _new_function, parts, attributes, None, None, _set_attributes


class Call:
    """Unpickles as the result of a call."""

    def __init__(self, function: object, *given: object) -> None:
        self._reduced = function, given

    def __reduce__(self) -> _Reduced:
        return self._reduced


class _Identity(int):
    """The `id` of a value that could not be copied. That may be the pool, which must not be kept alive."""


class _LeftOut:
    """Stands for a callable or a module that could not be copied."""

    def __init__(self, problem: str) -> None:
        self._problem = problem

    def __call__(self, *_given: object, **_named: object) -> NoReturn:
        raise NameError(self._problem)

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(name) if name.startswith("_") else NameError(self._problem)


def _names_used_by(value: object, present: _Names) -> set[str]:
    (trial := _Pickler(io.BytesIO(), present)).dump(value)
    return trial.named


def _definitions(variables: _Names) -> set[str]:
    return {name for name, value in variables.items() if _is_definition(value)}


def _define(values: _Names) -> None:
    """Set variables of `__main__`, except those that this process has assigned, as an initializer does."""
    variables = vars(sys.modules["__main__"])
    if not _received:  # the command that started this process has set some
        _received.update(variables)
    for name, value in values.items():
        if variables.get(name, _ABSENT) is _received.get(name, _ABSENT):
            variables[name] = _received[name] = value


def _copy_of(named: set[str], variables: _Names, present: _Names) -> object:
    """Return an object that unpickles into the reader's `__main__`.

    `named` gains all names that it uses. In `variables`, each value that is left out becomes an `_Identity`.
    """
    remaining, copied = {name: variables[name] for name in variables.keys() - present.keys()}, {}
    while waiting := named & remaining.keys():
        for name in waiting:
            value = remaining.pop(name)
            try:
                named |= _names_used_by(value, present)
                copied[name] = value
            except Exception as error:  # noqa: BLE001 - `__reduce__` may raise anything
                variables[name] = _Identity(id(value))
                if callable(value) and not isinstance(value, type):
                    copied[name] = _LeftOut(f"{name!r} was not copied to this process: {error}")
    # `import a.b` binds only `a`.
    packages = tuple(
        f"{each.__name__}." for each in (copied | present).values() if isinstance(each, types.ModuleType)
    )
    parts = [
        module
        for name, module in list(sys.modules.items())
        if name.startswith(packages) and name.rpartition(".")[2] in named
    ]
    return parts, Call(_define, copied)


def _last_of(*steps: object) -> Call:
    return Call(operator.getitem, steps, -1)


def dumps(process: object, updates: Updates | None) -> bytes:
    """Pickle a process object, so that unpickling it also fills the reader's `__main__`."""
    variables = dict(vars(sys.modules["__main__"]))
    named = _names_used_by(process, {}) | _definitions(variables)
    copy = _copy_of(named, variables, {})
    subscription = None if updates is None else updates.subscription(named, variables)
    _Pickler(file := io.BytesIO(), {}).dump(_last_of(copy, subscription, process))
    return file.getvalue()


class Updates:
    """The changes of `__main__` since a pool's first worker started, as pickles in a file that all can read.

    They include new and replaced definitions, and the new variables that these name. As after `fork`, workers
    miss an assignment to an existing variable, but only in the snippet that has started them.

    Args:
        queue: The queue from which the workers take their calls.
    """

    def __init__(self, queue: object) -> None:
        self._lock = threading.Lock()
        self._file = self._size = self._first_snippet = 0
        self._named: set[str] = set()
        self._sent: _Names = {}
        vars(queue)[_UPDATES] = self

    def subscription(self, named: set[str], variables: _Names) -> Call:
        """Return an object that lets a new worker, which gets these variables, read the later updates."""
        with self._lock:
            if not self._file:
                self._file, path = tempfile.mkstemp()
                os.unlink(path)  # noqa: PTH108 - it is text
                weakref.finalize(self, os.close, self._file).atexit = False
                self._first_snippet, self._named = host.SNIPPET_NUMBER[0], named
                self._sent = {name: variables[name] for name in named & variables.keys()}
            return Call(_subscribe, DupFd(self._file), self._size)

    def record(self) -> None:
        """Append what has changed. Workers that import their main module get no updates."""
        if not self._file:
            return
        with self._lock:
            variables = dict(vars(sys.modules["__main__"]))
            named, is_first = (
                self._named | _definitions(variables),
                host.SNIPPET_NUMBER[0] == self._first_snippet,
            )
            present = {
                name: value
                for name, value in self._sent.items()
                if (now := variables.get(name, value)) is value
                or (isinstance(value, _Identity) and value == id(now))
                or (is_first and not _is_definition(now))
            }
            if (named & variables.keys()) <= present.keys():
                return
            _Pickler(file := io.BytesIO(), present).dump(_copy_of(named, variables, present))
            write_at(self._file, self._size, file.getvalue())
            self._size, self._named = self._size + file.tell(), named
            self._sent = {name: variables[name] for name in named & variables.keys()} | present

    def before(self, message: object) -> Call:
        """Return an object that unpickles as `message`, after the worker has applied the updates so far."""
        return _last_of(Call(_prepare_call, self._size), message)


def updates_for(process: object) -> Updates | None:
    """Return the updates for a process, if it is a pool's worker. Its first argument is then the queue."""
    queue = next(iter(vars(process).get("_args", ())), None)
    return vars(queue).get(_UPDATES) if isinstance(queue, Queue | SimpleQueue) else None


def _subscribe(file: OfferedDescriptor, size: int) -> None:
    _update_file[:] = file.detach(), size


def _prepare_call(size: int) -> None:
    if isinstance(sys.stdout, io.TextIOWrapper) and not sys.stdout.line_buffering:
        sys.stdout.reconfigure(line_buffering=True)  # a pool may keep its workers, or kill them
    if _update_file and _update_file[1] < size:
        (file, start), _update_file[1] = _update_file, size
        content = io.BytesIO(read_at(file, start, size - start))
        while content.tell() < size - start:
            pickle.load(content)  # noqa: S301 - from the parent
