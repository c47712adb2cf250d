"""A component's own functions: the exports that can be called, and the imports that call capabilities.

Invariants:

1. An export has exactly one method name, so that a leash's rule for it cannot be bypassed.
2. An import is bound only by `capability_name`, which never accepts a name of `wasi:` or `ww:`.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import LocalError, NotRunnableError
from wetware.wasm.compiling.runnable import SPIN_ADVICE, ImportTypeError
from wetware.wasm.component.linkage import WrongWorldError, capability_name
from wetware.wasm.component.plain_values import python_name
from wetware.wasm.unsafe.reflection import MAX_TYPE_NODES, read_function_types

if TYPE_CHECKING:
    from collections.abc import Collection

    from wetware.wasm.common.value_types import FunctionType
    from wetware.wasm.runtime.engine import Component, Engine

__all__ = ["OwnFunctions", "read_own_functions"]

_BYTES_PER_TYPE_NODE: Final = 2048
"""The memory for a node of a type, with its decoder or encoder."""
_BYTES_PER_FUNCTION: Final = 4096
_BUILD_STEP: Final = ("exports", "init")
"""The function with which componentize-py has initialized a component. Its author has not exported it."""


class OwnFunctions(NamedTuple):
    """The functions that a component defines the types of.

    Attributes:
        imports: The imported functions.
        exports: The exported functions, by method name. Some may have a `problem`.
        size: The memory that the host keeps for them, in bytes.
    """

    imports: list[FunctionType]
    exports: dict[str, FunctionType]
    size: int

    def required_capabilities(self, granted: Collection[str]) -> Collection[str]:
        """Return the names that the imports call. Raises `LocalError` if one is missing or ambiguous."""
        users: dict[str, str] = {}
        for wanted in dict.fromkeys(function.path[0] for function in self.imports):
            name = capability_name(wanted)
            if users.setdefault(name, wanted) != wanted:
                raise LocalError(
                    f"the imports {users[name]} and {wanted} would both call the capability {name!r}; "
                    "rename one of them"
                )
        if missing := [name for name in users if name not in granted]:
            raise LocalError(
                _spin_import_message(users[missing[0]])
                or f"the component imports {users[missing[0]]}, but was not granted the capability "
                f"{missing[0]!r}; pass it in `capabilities`, or name it in the file of `ww run --leash`"
            )
        return users.keys()


def read_own_functions(engine: Engine, component: Component, *, is_callable: bool) -> OwnFunctions:
    """Read a component's own imports, and its exports if it `is_callable`. Raises `NotRunnableError`."""
    try:
        imports, exports, nodes = read_function_types(engine, component, capability_name, exports=is_callable)
    except OverflowError:
        problem = f"the component has too many functions, or types with more than {MAX_TYPE_NODES} parts"
        raise NotRunnableError([LocalError(f"{problem}; give it a smaller interface")]) from None
    problems: list[LocalError] = [
        ImportTypeError(
            _spin_import_message(each.path[0])
            or f"the import {each} cannot call a capability, because {each.problem}; change its type, "
            "or do without it if it belongs to another host"
        )
        for each in imports
        if each.problem
    ]
    methods = _by_method_name([each for each in exports if each.path != _BUILD_STEP])
    if is_callable and all(each.problem for each in methods.values()):
        reasons = "".join(f" ({each}: {each.problem})" for each in list(methods.values())[:1])
        problems.append(
            WrongWorldError(
                f"the component exports no function that can be called{reasons}; export one that takes and "
                "returns plain data, or build it for the world wasi:cli/command"
            )
        )
    if problems:
        raise NotRunnableError([*problems[:8]])
    names = sum(len(name) for each in (*imports, *exports) for name in each.path)
    size = nodes * _BYTES_PER_TYPE_NODE + (len(imports) + len(exports)) * _BYTES_PER_FUNCTION + names
    return OwnFunctions(imports, methods, size)


def _spin_import_message(name: str) -> str:
    """Return the message for an unusable import if it is an interface of Spin, else ""."""
    if not name.startswith(("fermyon:spin/", "spin:")):
        return ""
    return f"the component imports Spin's {name}, which this host does not provide; {SPIN_ADVICE}"


def _by_method_name(exports: list[FunctionType]) -> dict[str, FunctionType]:
    """Name each function. If several interfaces use a name, it gets the interface's as a prefix."""
    names = [python_name(each.path[-1]) for each in exports]
    counts = Counter(names)
    names = [
        f"{capability_name(each.path[0])}_{name}" if counts[name] > 1 and len(each.path) > 1 else name
        for name, each in zip(names, exports, strict=True)
    ]
    counts = Counter(names)
    return {
        name: each._replace(
            position=at, problem=each.problem if counts[name] == 1 else "several functions have this name"
        )
        for at, (name, each) in enumerate(dict(zip(names, exports, strict=True)).items())
    }
