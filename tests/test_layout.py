"""Rules for the layout of the source. The import layers are in pyproject.toml, for import-linter."""

import ast
from collections import Counter
from pathlib import Path

import pytest

import wetware

pytestmark = pytest.mark.slow

SRC = Path(__file__).parent.parent / "src" / "wetware"

TESTS = Path(__file__).parent
MODULES = {str(path.relative_to(SRC)): path for path in sorted(SRC.rglob("*.py"))}

FORBIDDEN = {"time", "random", "secrets", "socket", "asyncio", "threading", "os", "subprocess", "ctypes"}


def tree_of(name: str) -> ast.Module:
    return ast.parse(MODULES[name].read_text())


def imports_at_run_time(tree: ast.Module) -> set[str]:
    """Return the top-level names of a module's imports, excluding type-checking imports."""
    found, pending = set(), list(ast.iter_child_nodes(tree))
    while pending:
        node = pending.pop()
        if isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING":
            pending += node.orelse
            continue
        if isinstance(node, ast.Import):
            found |= {alias.name.split(".")[0] for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            found.add(node.module.split(".")[0])
        pending += ast.iter_child_nodes(node)
    return found


def test_only_commands_import_public_names_from_the_root_package():
    """The root package loads these names dynamically, so import-linter does not see the dependency."""
    wrong = [
        f"{name}: {alias.name}"
        for name in MODULES
        if not name.startswith("cli/") and "from wetware import" in MODULES[name].read_text()
        for node in ast.walk(tree_of(name))
        if isinstance(node, ast.ImportFrom) and node.module == "wetware"
        for alias in node.names
        if alias.name in wetware.__all__ and alias.name != "__version__"
    ]
    assert not wrong, "import these names from the modules that define them"


def test_core_modules_do_not_import_io_clock_or_random_modules():
    """Cores do not read clocks, use randomness, or open anything."""
    wrong = {}
    for name in MODULES:
        # every folder named `core` is free of I/O, and so is the whole package `process`
        is_core = {"core", "process"} & set(name.split("/")[:-1])
        if is_core and (found := imports_at_run_time(tree_of(name)) & FORBIDDEN):
            wrong[name] = sorted(found)
    assert not wrong, "these are cores"


def test_file_names_are_unique():
    """Otherwise pytest confuses the files, and runs neither."""
    names = Counter(path.name for path in TESTS.rglob("test_*.py"))
    assert not [name for name, count in names.items() if count > 1]
