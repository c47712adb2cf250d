"""Reduces the user's modules to what some classes refer to, so that those can run in another process.

Invariants:

1. Only imports, definitions and constants that the classes reach are sent. Any other value is refused, and
   the error names it and its user.
2. Each definition keeps its module's name and its line numbers.
3. Equal source and equal constants give equal files.
4. A constant is refused if the definitions would do something else with its current value than they did here.

Tests: `tests/spawn/test_class_source.py`.
"""

from __future__ import annotations

import ast
import inspect
import math
import sys
from collections import defaultdict
from collections.abc import Mapping
from importlib.util import resolve_name
from typing import TYPE_CHECKING, Final

from wetware.base.in_guest import IS_GUEST
from wetware.errors import LocalError
from wetware.spawn.calls.distributions import is_installed, package_of
from wetware.spawn.sent_source.module_source import DEFINITIONS, own_codes, statements_of
from wetware.spawn.sent_source.newer_python import newer_feature
from wetware.spawn.sent_source.stale_constants import ConstantHistory

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from wetware.spawn.sent_source.module_source import Statement

__all__ = ["NO_PACKAGES_IN_GUESTS", "files_for_classes"]

NO_PACKAGES_IN_GUESTS: Final = (
    "a sandboxed program cannot give an actor packages, so start a copy of the whole program with "
    "`host.spawn` (docs/guides/supervision.md#children-that-need-packages)"
)
_CONSTANT_CLASSES: Final = frozenset({"decimal.Decimal", "datetime.date", "datetime.timedelta"})
_STATELESS_MODULES: Final = frozenset({"typing", "typing_extensions"})
_STATELESS_CLASSES: Final = frozenset(
    {"logging.Logger", "logging.RootLogger", "re.Pattern", "types.GenericAlias", "types.UnionType"}
    | {"collections.abc._CallableGenericAlias"}
)
"""The assignment of such a value is sent as it is written."""
_FIRST_LINE: Final = (0, 1)


def files_for_classes(classes: Sequence[type], *, has_packages: bool) -> dict[str, bytes]:
    """Return the files that define these classes, by their paths in a program. Raises `LocalError`.

    Args:
        classes: Classes that are defined at the top level of their modules. The package of the first one
            counts as the user's own, even if it is installed.
        has_packages: Whether the program will have installed packages, which these files can import.
    """
    selection = _Selection(package_of(classes[0].__module__), has_packages=has_packages)
    for kind in classes:
        if selection.is_own(kind.__module__, kind.__name__, "the actor"):
            selection.add(kind.__module__, kind.__name__, "the actor")
    selection.check_constants()
    return selection.files()


class _Selection:
    """The statements that have been selected so far."""

    def __init__(self, own_package: str, *, has_packages: bool) -> None:
        self._own_package = own_package
        self._has_packages = has_packages
        self._seen: set[tuple[str, str]] = set()
        self._statements: dict[str, list[Statement]] = {}
        self._constants: list[tuple[str, str]] = []
        self._definitions: list[tuple[str, str, Statement]] = []
        self._texts: defaultdict[str, defaultdict[tuple[int, int], set[str]]] = defaultdict(
            lambda: defaultdict(set)
        )
        """For each module, the selected source by the position of its statement, and its line."""

    def is_own(self, module: str, name: str, user: str) -> bool:
        """Return whether a module must be sent. Raises `LocalError` for a package that will be missing."""
        package = package_of(module)
        if package == "wetware" or package in sys.stdlib_module_names:
            return False
        if package in (self._own_package, "__main__") or not is_installed(module):
            return True
        if not self._has_packages:
            remedy = NO_PACKAGES_IN_GUESTS if IS_GUEST else "name its distribution in `packages`"
            raise _refusal(name, user, f"it needs the package {package!r}: {remedy}")
        return False

    def add(self, module: str, name: str, user: str) -> None:
        """Select what binds a global name, and all that this refers to."""
        variables = vars(sys.modules[module])
        is_special = name in ("__name__", "__file__", "__doc__", "__annotations__", "__package__")
        if (module, name) in self._seen or name not in variables or is_special:
            return
        self._seen.add((module, name))
        if module not in self._statements:
            self._statements[module] = statements_of(sys.modules[module])
        try:
            value = getattr(sys.modules[module], name)  # which performs a lazy import
        except ImportError as error:
            raise _refusal(
                name, user, f"its lazy import fails ({error}): import it inside a method"
            ) from None
        if (literal := _literal_or_none(value)) is not None:
            self._constants.append((module, name))
        if self._add_imports(module, name, value, user):
            return
        if literal is not None:
            self._texts[module][_FIRST_LINE].add(f"{name} = {literal}")
        else:
            for statement in self._definition(module, name, value, user):
                self._select(module, statement, statement.text)
                self._definitions.append((module, name, statement))
                names = statement.names_read()
                if problem := newer_feature(statement.node, names - variables.keys()):
                    raise _refusal(name, user, problem)
                for used in sorted(names):
                    self.add(module, used, name)

    def check_constants(self) -> None:
        """Raise `LocalError` if a selected definition cannot run again with the current constants."""
        history = ConstantHistory(self._statements)
        for module, user, statement in self._definitions:
            for constant in self._constants:
                if problem := history.problem(module, statement, constant):
                    raise _refusal(constant[1], user, problem)

    def _add_imports(self, module: str, name: str, value: object, user: str) -> bool:
        """Select the imports that have given a name its value. Return whether there are any."""
        is_imported = False
        for statement in self._statements[module]:
            for source, member, text in _imports_of(statement.node, module, name, value):
                is_imported = True
                self._select(module, statement, text)
                if inspect.ismodule(value) and self.is_own(vars(value)["__name__"], name, user):
                    raise _refusal(name, user, "it is a whole module: use `from ... import` for its parts")
                if self.is_own(source, name, user):  # also for a module that it has imported
                    self.add(source, member, user)
        return is_imported

    def _definition(self, module: str, name: str, value: object, user: str) -> list[Statement]:
        """Return the statement that has created a value, and later ones such as `parse = cache(parse)`."""
        chains: list[list[Statement]] = []
        for each in self._statements[module]:
            if chains and each.amends(name):
                chains[-1].append(each)
            elif each.assigns(name):
                chains.append([each])
        found = [chain for chain in chains if chain[0].has_code_of(value)]
        if chains and not found and any(code.co_qualname.split(".")[0] == name for code in own_codes(value)):
            raise _refusal(name, user, "its source differs from the loaded code: restart this program")
        found = found or chains
        is_stateless = (
            isinstance(value, type)
            or inspect.isfunction(value)
            or type(value).__module__ in _STATELESS_MODULES
            or _class_name(value) in _STATELESS_CLASSES
        )
        if found and (is_stateless or isinstance(found[-1][0].node, DEFINITIONS)):
            uncertain = found[-1] if len(found) > 1 else found[-1][1:]
            if any(each.node.col_offset for each in uncertain):
                raise _refusal(name, user, "a block changes it, and may not have run: define it only once")
            return found[-1]
        if is_stateless:
            raise _refusal(name, user, "its source cannot be found: define it at the top level of a file")
        if type(value).__name__ == "sentinel" and (newer := newer_feature(ast.Pass(), ["sentinel"])):
            raise _refusal(name, user, newer)
        problem = f"a {type(value).__name__} is not a plain constant"
        raise _refusal(name, user, f"{problem}: create it in the class, or pass it as an argument")

    def _select(self, module: str, statement: Statement, text: str) -> None:
        position = next(at for at, each in enumerate(self._statements[module], 1) if each is statement)
        is_wrapped = text.startswith("if True:\n")
        self._texts[module][position, statement.first_line - is_wrapped].add(text)

    def files(self) -> dict[str, bytes]:
        """Return the reduced modules, by path."""
        files = {}
        for module, texts in self._texts.items():
            lines: list[str] = []
            for (_, first_line), alike in sorted(texts.items()):
                lines += [""] * (first_line - 1 - len(lines))
                lines += "; ".join(sorted(alike)).split("\n")
            if any(map(_postpones_hints, self._statements[module])):
                is_free = not lines[0] or _FIRST_LINE in texts
                lines[0] = "from __future__ import annotations" + ("; " if is_free else "\n") + lines[0]
            path = module.replace(".", "/") + ("/__init__" if "__path__" in vars(sys.modules[module]) else "")
            files[f"{path}.py"] = "\n".join([*lines, ""]).encode()
        return files


def _refusal(name: str, user: str, problem: str) -> LocalError:
    return LocalError(f"cannot send {name!r}, which {user} uses, because {problem}")


def _postpones_hints(statement: Statement) -> bool:
    node = statement.node
    is_future = isinstance(node, ast.ImportFrom) and node.module == "__future__"
    return is_future and "annotations" in statement.text


def _imports_of(node: ast.stmt, module: str, name: str, value: object) -> Iterator[tuple[str, str, str]]:
    """Yield the module, the member and the source of each part of a statement that has imported a value."""
    if isinstance(node, ast.Import):
        lazy = vars(sys.modules[module]).get("__lazy_modules__", ())
        for alias in node.names:
            bound = alias.name if alias.asname else package_of(alias.name)
            # A lazy import of a submodule waits until that is used.
            is_loaded = alias.name in sys.modules or getattr(node, "is_lazy", False) or alias.name in lazy
            if (alias.asname or bound) == name and is_loaded and sys.modules.get(bound) is value:
                yield alias.name, "", ast.unparse(ast.Import([alias]))
    elif isinstance(node, ast.ImportFrom):
        package = vars(sys.modules[module]).get("__package__")
        source = "." * node.level + (node.module or "")
        source = resolve_name(source, package) if package else source
        for alias in node.names:
            member = name if alias.name == "*" else alias.name
            is_bound = (alias.asname or member) == name and source in sys.modules
            # Not `is`: each read of a bound method, such as a class method, gives a new one.
            found = getattr(sys.modules[source], member, None) if is_bound else None
            if is_bound and (found is value or (inspect.ismethod(value) and value == found)):
                yield source, member, f"from {source} import {member} as {name}"


def _class_name(value: object) -> str:
    return f"{type(value).__module__}.{type(value).__name__}"


def _literal_or_none(value: object) -> str | None:
    try:
        return _literal(value)
    except TypeError, ValueError, RecursionError:
        return None


def _key_literal(value: object) -> str:
    text = _literal(value)
    if "{" in text and any(isinstance(node, ast.Dict) for node in ast.walk(ast.parse(text))):
        raise TypeError(type(value))  # a `frozendict` becomes a `dict`, which has no hash
    return text


def _literal(value: object) -> str:
    """Return an expression for a plain constant. Raises `TypeError` for any other value."""
    kind = type(value)
    if kind is float and isinstance(value, float) and not math.isfinite(value):
        return f"float('{value}')"
    if kind in (type(None), bool, int, float, str, bytes, range):
        return repr(value)
    if _class_name(value) in _CONSTANT_CLASSES:
        return f"__import__({kind.__module__!r}).{repr(value).removeprefix('datetime.')}"
    if (kind is dict or _class_name(value) == "builtins.frozendict") and isinstance(value, Mapping):
        return "{" + "".join(f"{_key_literal(key)}: {_literal(item)}, " for key, item in value.items()) + "}"
    if kind in (list, tuple) and isinstance(value, list | tuple):
        items = "".join(f"{_literal(item)}, " for item in value)
        return f"[{items}]" if kind is list else f"({items})"
    if kind in (set, frozenset) and isinstance(value, set | frozenset):
        return f"{kind.__name__}([{', '.join(sorted(map(_key_literal, value)))}])"
    raise TypeError(kind)
