"""Estimates which objects a call can use, from its references and the names in the program's code."""

from __future__ import annotations

import asyncio
import gc
import sys
from types import CodeType, FunctionType, ModuleType
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["reached"]


def reached(roots: Iterable[object], targets: Iterable[object]) -> set[int]:
    """Return the ids of the targets that `roots` lead to. It misses computed names, and later imports."""
    pending, wanted, seen, names = [*roots], {*map(id, targets)}, set[int](), set[str]()
    namespaces: dict[int, dict[str, object]] = {0: dict(sys.modules)}  # for imports inside functions
    variables: dict[str, object] = getattr(sys.modules.get("__main__"), "__dict__", {})
    while pending and not wanted <= seen:
        while pending:
            if id(value := pending.pop()) in seen:
                continue
            seen.add(id(value))
            if type(value) is CodeType:
                names.update(value.co_names)
                pending += value.co_consts
            elif type(value) is FunctionType:
                pending += value.__closure__, value.__defaults__, value.__kwdefaults__
                package = str(value.__globals__.get("__name__")).partition(".")[0]
                if package != "wetware" and package not in sys.stdlib_module_names:
                    namespaces[id(value.__globals__)] = value.__globals__
                    pending.append(value.__code__)
            elif issubclass(type(value), ModuleType):
                namespaces[id(value)] = object.__getattribute__(value, "__dict__")
            elif value is variables:  # as from a traceback. Code uses only those that it names.
                namespaces[id(variables)] = variables
            elif not issubclass(type(value), asyncio.AbstractEventLoop):  # a loop leads to every task
                pending += filter(gc.is_tracked, gc.get_referents(value))
        named = (each[name] for each in namespaces.values() for name in names & each.keys())
        pending = [each for each in named if id(each) not in seen]
    return wanted & seen
