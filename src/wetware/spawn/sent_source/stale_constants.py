"""Finds constants whose current value would give a definition another meaning than it has here.

An actor gets the current values of constants, and then runs the definitions again. That is wrong if a
definition has computed something from an earlier value, or has itself changed the constant. This module
follows calls of the user's functions by their names, so it misses changes through other references.

Tests: `tests/spawn/test_class_source.py`.
"""

from __future__ import annotations

import ast
import contextlib
import inspect
import sys
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from wetware.spawn.sent_source.module_source import DEFINITIONS

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from wetware.spawn.sent_source.module_source import Statement

__all__ = ["ConstantHistory"]

_Global = tuple[str, str]
"""A module's name, and a name in that module."""

_FUNCTIONS: Final = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)
_CONSTRUCTORS: Final = frozenset({"__new__", "__init__", "__post_init__", "__set_name__", "__call__"})
_SUBCLASS_HOOKS: Final = frozenset({"__init_subclass__"})
_MUTATORS: Final = frozenset(
    {"add", "append", "clear", "discard", "extend", "insert", "pop", "popitem", "remove", "reverse"}
    | {"setdefault", "sort", "update"}
)


@dataclass
class _Effects:
    """What a statement does with global names while it runs, including the functions that it calls.

    Attributes:
        read: The names that it reads.
        computed: Those that it does not merely bind to another name.
        rebound: The names that it assigns.
        mutated: The names whose collections it changes.
        followed: The calls whose effects are included, and whether each changes an argument.
    """

    read: set[_Global] = field(default_factory=set)
    computed: set[_Global] = field(default_factory=set)
    rebound: set[_Global] = field(default_factory=set)
    mutated: set[_Global] = field(default_factory=set)
    followed: dict[tuple[int, int, frozenset[str]], bool] = field(default_factory=dict)

    def changes(self, name: _Global) -> bool:
        return name in self.rebound or name in self.mutated


class ConstantHistory:
    """Tells how the statements of some modules have used their constants."""

    def __init__(self, statements: Mapping[str, Sequence[Statement]]) -> None:
        self._statements = statements
        self._effects: dict[int, _Effects] = {}

    def problem(self, module: str, statement: Statement, constant: _Global) -> str | None:
        """Return why a statement cannot run again with a constant's current value, or None if it can."""
        own = self._effects_of(module, statement)
        if own.changes(constant):
            return "a definition changes it, and would do so again: change it in the constructor"
        if constant in own.read and self._has_changed_since(statement, constant, own):
            return "it has changed since a definition read it: read it in a method, or pass it as an argument"
        return None

    def _has_changed_since(self, statement: Statement, constant: _Global, own: _Effects) -> bool:
        module, name = constant
        value = vars(sys.modules[module])[name]
        statements = self._statements[module]
        position = next((at for at, each in enumerate(statements) if each is statement), len(statements))
        earlier = [each for each in statements[:position] if self._effects_of(module, each).changes(constant)]
        later = [self._effects_of(module, each) for each in statements[position + 1 :]]
        is_alias = constant not in own.computed and isinstance(value, list | dict | set)
        if is_alias and not any(constant in each.rebound for each in later):
            return False  # both names have seen every change
        if earlier and earlier[-1].assigns(name) and not earlier[-1].node.col_offset:
            match earlier[-1].node:
                case ast.Assign(value=written) | ast.AnnAssign(value=ast.expr() as written):
                    with contextlib.suppress(ValueError, TypeError):  # it is not a literal
                        return bool(ast.literal_eval(written) != value)
        return any(each.changes(constant) for each in later)

    def _effects_of(self, module: str, statement: Statement) -> _Effects:
        if id(statement) not in self._effects:
            self._effects[id(statement)] = effects = _Effects()
            self._record(effects, module, statement, [*_running_nodes(statement.node, 0, frozenset())])
        return self._effects[id(statement)]

    def _record(self, effects: _Effects, module: str, statement: Statement, nodes: list[ast.AST]) -> bool:
        """Add the effects of a statement's running nodes. Return whether they change an argument."""
        declared = {name for node in nodes if isinstance(node, ast.Global) for name in node.names}
        known = statement.names_read() | declared
        aliases = {id(each) for node in nodes for each in _bound_as_is(node)}
        mutated = {name for node in nodes if (name := _mutated_name(node))}
        for node in nodes:
            if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load):
                if node.id in declared or not isinstance(statement.node, DEFINITIONS):
                    effects.rebound.add((module, node.id))
            elif isinstance(node, ast.Name) and node.id in known:
                effects.read.add((module, node.id))
                if id(node) not in aliases:
                    effects.computed.add((module, node.id))
            for callee, depth, methods in _calls_of(node):
                if callee in known and self._follow(effects, (module, callee), depth, methods):
                    mutated |= _collections_passed(node, module)
        effects.mutated |= {(module, name) for name in mutated & known}
        return any(isinstance(node, ast.arg) and node.arg in mutated - {"self", "cls"} for node in nodes)

    def _follow(self, effects: _Effects, callee: _Global, depth: int, methods: frozenset[str]) -> bool:
        """Add the effects of a call, if it runs the user's code. Return whether it changes an argument."""
        value = vars(sys.modules[callee[0]]).get(callee[1])
        if not (isinstance(value, type) or inspect.isfunction(value)):
            return False
        key = (id(value), depth, methods)
        if key not in effects.followed:
            effects.followed[key] = False
            module = value.__module__
            for each in self._statements.get(module, ()):
                if (
                    isinstance(each.node, DEFINITIONS)
                    and each.assigns(value.__name__)
                    and each.has_code_of(value)
                ):
                    nodes = [*_running_nodes(each.node, depth, methods, is_called=True)]
                    effects.followed[key] = self._record(effects, module, each, nodes)
        return effects.followed[key]


def _running_nodes(
    node: ast.AST, depth: int, methods: frozenset[str], *, is_called: bool = False
) -> Iterator[ast.AST]:
    """Yield the nodes that run with a node, entering `depth` levels of functions.

    If `is_called`, the node is a definition that has run before: of a class, only `methods` run.
    """
    if is_called and isinstance(node, ast.ClassDef):
        for member in node.body:
            if isinstance(member, ast.FunctionDef) and member.name in methods:
                yield from _running_nodes(member, 1, methods, is_called=True)
    elif isinstance(node, _FUNCTIONS):
        body = node.body if isinstance(node.body, list) else [node.body]
        if is_called:
            yield from (each for each in ast.walk(node.args) if isinstance(each, ast.arg))
        else:
            yield node
        for child in ast.iter_child_nodes(node):
            if child not in body and not is_called:
                yield from _running_nodes(child, 0, methods)
            elif child in body and depth:
                yield from _running_nodes(child, depth - 1, methods)
    else:
        yield node
        for child in ast.iter_child_nodes(node):
            yield from _running_nodes(child, depth, methods)


def _calls_of(node: ast.AST) -> Iterator[tuple[str, int, frozenset[str]]]:
    """Yield the names that a node calls, how many levels of functions run, and which methods of a class."""
    called = [node.func] if isinstance(node, ast.Call) else []
    if isinstance(node, DEFINITIONS):
        called = [*node.decorator_list]
    if isinstance(node, ast.ClassDef):
        called += [each.value for each in node.keywords if each.arg == "metaclass"]
        yield from ((base.id, 1, _SUBCLASS_HOOKS) for base in node.bases if isinstance(base, ast.Name))
    for each in called:
        match each:
            case ast.Name(name):
                yield name, 1, _CONSTRUCTORS
            case ast.Call(ast.Name(name)):
                yield name, 2, _CONSTRUCTORS
            case ast.Attribute(ast.Name(name), method) | ast.Call(ast.Attribute(ast.Name(name), method)):
                yield name, 1, frozenset({method})


def _bound_as_is(node: ast.AST) -> Sequence[ast.expr | None]:
    if isinstance(node, ast.arguments):
        return [*node.defaults, *node.kw_defaults]
    return [node.value] if isinstance(node, ast.Assign | ast.AnnAssign) else []


def _mutated_name(node: ast.AST) -> str | None:
    """Return the name at the root of an expression such as `NAMES.append(…)` or `LIMITS[…] = …`."""
    match node:
        case ast.Call(ast.Attribute(root, method)) if method in _MUTATORS:
            pass
        case ast.Subscript(root, _, ast.Store() | ast.Del()):
            pass
        case _:
            return None
    while True:
        match root:
            case ast.Subscript(inner) | ast.Call(ast.Attribute(inner, "get" | "setdefault")):
                root = inner
            case _:
                return root.id if isinstance(root, ast.Name) else None


def _collections_passed(node: ast.AST, module: str) -> set[str]:
    """Return the names of the mutable collections that are arguments of a call, or of decorators."""
    parts = node.decorator_list if isinstance(node, DEFINITIONS) else [node]
    calls = [each for each in parts if isinstance(each, ast.Call)]
    arguments = [each for call in calls for each in (*call.args, *(named.value for named in call.keywords))]
    names = {each.id for each in arguments if isinstance(each, ast.Name)}
    return {name for name in names if isinstance(vars(sys.modules[module]).get(name), list | dict | set)}
