"""Copies the definitions of `__main__` to a child that cannot import them, as `fork` would.

The child gets the module's functions and classes, and the variables that their code names. Later messages
refer to them by name. A variable that cannot be pickled is left out, and using it raises a `NameError`.
If it is a function, such as one of the host, that error gives the reason.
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
import pickle
import sys
import types
import typing
from multiprocessing.context import get_spawning_popen, set_spawning_popen
from multiprocessing.reduction import ForkingPickler
from typing import Final, NoReturn

__all__ = ["LOAD_FAILURE", "Call", "PoolCopy", "dumps", "load_for_worker"]

_Names = dict[str, object]
_Reduced = tuple[object, ...]

LOAD_FAILURE: Final[list[str]] = []
"""In a worker of a `Pool`, why it could not load its copy. Each of its tasks fails with that."""

_MAIN_NAMES: Final = ("__main__", "__mp_main__")
"""A web application has the second."""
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
_GENERATORS: Final = ("random", "_inst"), ("numpy.random.mtrand", "_rand")


def _names_in(code: types.CodeType) -> set[str]:
    return {*code.co_names}.union(
        *(_names_in(each) for each in code.co_consts if type(each) is types.CodeType)
    )


def _is_importable(value: type | types.FunctionType) -> bool:
    with contextlib.suppress(AttributeError, KeyError):
        found = operator.attrgetter(value.__qualname__)(sys.modules[value.__module__])
        return found is value and value.__module__ not in _MAIN_NAMES
    return False


def _is_pickled_as_name_in_main(value: object) -> bool:
    return (
        type(value).__module__ not in _MAIN_NAMES
        and getattr(value, "__module__", "") in _MAIN_NAMES
        and isinstance(value.__reduce_ex__(4), str)
    )


def _new_function(
    code: bytes, scope: types.ModuleType | _Names, cells: tuple[types.CellType, ...] | None
) -> object:
    names = scope if isinstance(scope, dict) else vars(scope)
    return types.FunctionType(marshal.loads(code), names, closure=cells)  # noqa: S302 - from the parent


def _new_class(kind: type, name: str, bases: tuple[type, ...], body: _Names) -> type:
    # The program's `__init_subclass__` has run in the parent, and may need variables that are not set yet.
    own = {each for base in bases for each in base.__mro__ if each.__module__ in _MAIN_NAMES}
    hooks = {each: hook for each in own if (hook := vars(each).get("__init_subclass__"))}
    for each in hooks:
        del each.__init_subclass__
    created = types.new_class(name, bases, {"metaclass": kind}, lambda names: names.update(body))
    for each, hook in hooks.items():
        _set_attributes(each, {"__init_subclass__": hook})
    return created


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
    elif type(value) not in (type, abc.ABCMeta) and type(value).__module__ not in _MAIN_NAMES:
        # A package's metaclass would build another class from an empty body.
        raise TypeError(f"cannot copy the class {value.__name__} to another process: define it in a module")
    if "__orig_bases__" in rest:  # `Generic` looks for it when the class is created
        body["__orig_bases__"] = rest["__orig_bases__"]
    parts = type(value), value.__name__, value.__bases__, body
    return _new_class, parts, (rest, members), None, None, _fill_class


def _reduce_by_name(value: object) -> _Reduced:
    """Keep the child's own modules, and its generator behind a name such as `from random import choice`."""
    if isinstance(value, types.ModuleType) and sys.modules.get(value.__name__) is value:
        return _import, (value.__name__,)
    for module, name in _GENERATORS:
        if getattr(sys.modules.get(module), name, None) is value:
            return getattr, (sys.modules[module], name)
    return (getattr, (dataclasses, _MARKERS[id(value)])) if id(value) in _MARKERS else NotImplemented


class _Pickler(ForkingPickler):
    """Pickles definitions by value. `named` collects the names that the functions of `__main__` use."""

    def __init__(self, file: io.BytesIO) -> None:
        super().__init__(file)
        self.named: set[str] = set()

    def reducer_override(self, value: object) -> _Reduced:  # type: ignore[override]  # it may have six items
        # Attributes are set in a second step, because they may refer back to the object.
        match value:
            case types.FunctionType() if not _is_importable(value):
                return self._reduce_function(value)
            case type() if value.__module__ in _MAIN_NAMES or "<locals>" in value.__qualname__:
                return _reduce_class(value)
            case types.CellType():
                with contextlib.suppress(ValueError):  # it is empty
                    return _new_cell, (), {"cell_contents": value.cell_contents}, None, None, _set_attributes
                return _new_cell, ()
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
        if isinstance(value, _CACHED_FUNCTION) and value.__module__ in _MAIN_NAMES:
            return _new_cache, (value.__wrapped__, *value.cache_parameters().values())
        if _is_pickled_as_name_in_main(value):  # the child would look for it before it is there
            raise TypeError(f"cannot copy {value!r} to another process: define it in a module")
        return _reduce_by_name(value)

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


class _LeftOut:
    """Stands for a callable or a module that could not be copied."""

    def __init__(self, problem: str) -> None:
        self._problem = problem

    def __call__(self, *_given: object, **_named: object) -> NoReturn:
        raise NameError(self._problem)

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(name) if name.startswith("_") else NameError(self._problem)


def _names_used_by(value: object) -> set[str]:
    (trial := _Pickler(io.BytesIO())).dump(value)
    return trial.named


def _is_definition(value: object) -> bool:
    return isinstance(value, (type, types.FunctionType, _CACHED_FUNCTION)) and value.__module__ in _MAIN_NAMES


def _copy(message: object) -> tuple[bytes, set[str], _Names]:
    """Pickle a message with `__main__`. Also return the names that it uses, and the copied variables."""
    variables, copied = dict(vars(main := sys.modules["__main__"])), {}
    named = _names_used_by(message) | {name for name, value in variables.items() if _is_definition(value)}
    named.add("__package__")  # for relative imports
    while waiting := named & variables.keys():
        for name in waiting:
            value = variables.pop(name)
            try:
                named |= _names_used_by(value)
                copied[name] = value
            except Exception as error:  # noqa: BLE001 - `__reduce__` may raise anything
                if callable(value) and not isinstance(value, type):
                    copied[name] = _LeftOut(f"{name!r} was not copied to this process: {error}")
    # `import a.b` binds only `a`.
    packages = tuple(f"{each.__name__}." for each in copied.values() if isinstance(each, types.ModuleType))
    parts = [
        module
        for name, module in list(sys.modules.items())
        if name.startswith(packages) and name.rpartition(".")[2] in named
    ]
    steps = parts, Call(_set_attributes, main, copied), message
    _Pickler(file := io.BytesIO()).dump(Call(operator.getitem, steps, -1))
    return file.getvalue(), named, {name: each for name, each in copied.items() if type(each) is not _LeftOut}


def dumps(process: object) -> bytes:
    """Pickle a process object, so that unpickling it also fills the reader's `__main__`."""
    return _copy(process)[0]


class _Survey(pickle.Pickler):
    """Finds the `hash` of a value's pickle, or None, and the `definitions` of `__main__` that it mentions."""

    def __init__(self, value: object) -> None:
        super().__init__(file := io.BytesIO())
        self.hash: int | None = None
        self.definitions: set[str] = set()
        launch = get_spawning_popen()
        set_spawning_popen(None)  # or a lock could be pickled at the start, but not later
        with contextlib.suppress(Exception):  # `__reduce__` may raise anything
            self.dump(value)
            self.hash = hash(file.getvalue())
        set_spawning_popen(launch)

    def reducer_override(self, value: object) -> _Reduced:  # type: ignore[override]  # as in `_Pickler`
        if _is_definition(value) and "<" not in (name := str(getattr(value, "__qualname__", "<"))):
            self.definitions.add(name.partition(".")[0])
        return _reduce_by_name(value)


def _hash_of(name: str) -> int | None:
    variables = vars(sys.modules["__main__"])
    return _Survey(variables[name]).hash if name in variables else None


def load_for_worker(content: bytes) -> object:
    """Set up a pool's worker, and unpickle what its parent has sent."""
    sys.modules["__mp_main__"] = sys.modules["__main__"]
    if isinstance(sys.stdout, io.TextIOWrapper):  # a pool may keep its workers, or kill them
        sys.stdout.reconfigure(line_buffering=True)
    return pickle.loads(content)  # noqa: S301 - from the parent


def _load_or_note_failure(content: bytes) -> object:
    try:
        return load_for_worker(content)
    except Exception as error:  # noqa: BLE001 - the callers receive it
        LOAD_FAILURE.append(
            f"a worker cannot rebuild its copy of the main module ({error!r}): move the definition that "
            "causes this to another module"
        )
        return ()


class PoolCopy:
    """The copy of `__main__` that is made for a pool's first worker, and given to all the others.

    Args:
        replaces_workers: Whether the pool would for ever replace workers that fail to load it.
    """

    def __init__(self, *, replaces_workers: bool = False) -> None:
        self._load = _load_or_note_failure if replaces_workers else load_for_worker
        self._content = b""
        self._descriptors: list[int] = []
        self._values: _Names = {}
        self._hashes: dict[str, int | None] = {}

    def dumps(self, process: object, descriptors: list[int]) -> bytes:
        """Pickle a worker. Pickling adds the descriptors that the child must inherit to `descriptors`."""
        queues, others = vars(process)["_args"][:2], vars(process)["_args"][2:]
        if not self._content:  # the arguments may refer to the copy, and are the same for all workers
            self._content, named, self._values = _copy(others)
            self._descriptors = list(descriptors)
            self._hashes = {name: _hash_of(name) for name in named}
        descriptors += self._descriptors
        vars(process)["_args"] = arguments = Call(operator.add, queues, Call(self._load, self._content))
        return bytes(ForkingPickler.dumps(Call(operator.getitem, (arguments, process), -1)))

    def outdated_name(self, call: object, *, with_variables: bool) -> str | None:
        """Return a name that the copy has with another value, or that it lacks although the call needs it."""
        variables = dict(vars(sys.modules["__main__"]))
        for name, old in self._values.items():
            is_checked = with_variables or (_is_definition(old) and getattr(old, "__name__", "") == name)
            if is_checked and variables.get(name) is not old:
                return name
        if with_variables and (
            changed := [name for name, old in self._hashes.items() if _hash_of(name) != old]
        ):
            return changed[0]
        new = {name for name in variables.keys() - self._hashes.keys() if _is_definition(variables[name])}
        return min(new & _Survey(call).definitions, default=None) if new and self._content else None
