"""The capnp package has no direct or indirect import cycles at run time."""

import ast
import subprocess
import sys
from pathlib import Path

import pytest

import wetware.capnp

ROOM = Path(wetware.capnp.__file__).parent
MODULES = {
    ".".join(("wetware", "capnp", *path.relative_to(ROOM).with_suffix("").parts)).removesuffix(
        ".__init__"
    ): path
    for path in ROOM.rglob("*.py")
}


def imported(tree):
    """Return the package modules that a module imports at run time, excluding type-checking imports."""
    todo = [tree]
    while todo:
        node = todo.pop()
        if isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING":
            todo += node.orelse
            continue
        todo += ast.iter_child_nodes(node)
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names if alias.name in MODULES)
        elif isinstance(node, ast.ImportFrom):
            for alias in node.names:
                name = f"{node.module}.{alias.name}"
                yield name if name in MODULES else node.module


def circles(links):
    """Return the groups of modules that form import cycles."""

    def reached(start):
        seen, todo = set(), [start]
        while todo:
            for one in links.get(todo.pop(), ()):
                if one not in seen:
                    seen.add(one)
                    todo.append(one)
        return seen

    reach = {name: reached(name) for name in links}
    return {frozenset(other for other in reach[name] if name in reach.get(other, ())) for name in links} - {
        frozenset()
    }


def test_cycle_detector_finds_cycles():
    assert circles({"a": {"b"}, "b": {"c"}, "c": {"b"}, "d": {"a"}}) == {frozenset("bc")}


@pytest.mark.slow
def test_package_has_no_import_cycles():
    links = {
        name: set(imported(ast.parse(path.read_text()))) & set(MODULES) for name, path in MODULES.items()
    }
    assert len(links["wetware.capnp.runtime"]) > 5
    assert not circles(links)


@pytest.mark.slow
def test_all_public_names_are_loaded_lazily():
    code = (
        "import sys, wetware.capnp as c; before = set(sys.modules); "
        "assert not any(m.startswith('wetware.capnp.') for m in before), before; "
        "assert all(getattr(c, name) is not None for name in c.__all__); "
        "from wetware.capnp import Vat, Membrane, CallError, vat; assert vat.Vat is Vat"
    )
    subprocess.run([sys.executable, "-c", code], check=True, env={"PYTHONPATH": str(ROOM.parent.parent)})
    assert sorted(wetware.capnp.__all__) == sorted(wetware.capnp._LAZY_EXPORTS)
