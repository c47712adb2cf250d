"""Packages for snippets: a list of requirements becomes one program, once, and is kept in the user's cache.

Rules that hold here:

1. Requirements are the caller's, never the snippet's. They are resolved as those of `ww build`: wheels in
   pure Python, of which nothing is run on the host.
2. The same list gives the same program until the cache is emptied, even if the index has a newer version.
   A change of wheels in the caller's directories makes the program anew.
3. Modules that are to be imported ahead are named in the program (`wasm/python/preloading.py`).
4. The modules of a large package may take longer to compile than a run may last. So a separate run, without
   any capabilities, imports and thereby compiles them before the first run.
"""

from __future__ import annotations

import asyncio
import json
import tempfile
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from blake3 import blake3

from wetware.base.locks import one_at_a_time
from wetware.base.private_directory import cache_root, private_directory
from wetware.base.text import decoded
from wetware.capnp.rpc.exceptions import OverloadedError
from wetware.errors import LocalError
from wetware.wasm.limits import Limits
from wetware.wasm.python.bundle import MAIN, BundleError, pack, unbundle
from wetware.wasm.python.declared import is_of_index, script_requirements
from wetware.wasm.python.preloading import IMPORTS, imports_file
from wetware.wasm.python.program import RUN_SNIPPETS
from wetware.wasm.python.wheels import PYTHON

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

__all__ = ["compile_modules", "program_with", "script_with_packages"]

LARGE: Final = 64 << 10
"""The size of a program, in bytes, from which on its modules are compiled before the first run."""
_IMPORTING: Final = Limits(memory="1GiB", deadline="5m")
_IMPORT_ALL: Final = """
import importlib, os, sys
for name in sorted({file.removesuffix(".py") for file in os.listdir(sys.path[-1])}):
    if name.isidentifier() and not name.startswith(("__", "test")):
        try:
            importlib.import_module(name)
        except BaseException:
            pass
"""

_known: Final[dict[tuple[object, ...], Path]] = {}
"""Paths of programs by requirements and imports; none made of the caller's wheels, which may change."""
_MOST_KNOWN: Final = 100


async def program_with(
    packages: Iterable[str | Path], imports: Iterable[str] = (), *, node: Any = None
) -> Path:
    """The program that runs snippets with these packages.

    Args:
        packages: requirements as pip reads them, such as "jinja2>=3"; and directories of wheels. With such a
            directory, no package comes from the index.
        imports: the names of the modules that are to be imported before a snippet begins.
        node: the `Node` or `RemoteNode` that compiles the modules if the program is made now.

    Raises:
        LocalError: a package does not exist, or has native code that cannot be linked in.
        BrokenError: the package index is out of reach.
    """
    if isinstance(packages, str | Path):
        raise LocalError(f'packages is a list: ["{packages}"]')
    given = list(packages)
    requirements = sorted({each for each in given if isinstance(each, str)})
    links = sorted({each for each in given if isinstance(each, Path)})
    if len(requirements) + len(links) < len(set(given)):
        raise LocalError("a package is named by text; a directory of wheels is a Path")
    for requirement in requirements:
        if not is_of_index(requirement):  # pip would take other texts for options, files or addresses
            raise LocalError(f'{requirement[:80]!r} is no requirement: name a package, such as "jinja2>=3"')
    modules = imports_file(imports)
    key = *requirements, modules
    known = None if links else _known.get(key)
    if known is not None and known.is_file():
        return known
    path, made = await asyncio.to_thread(_obtain, requirements, links, modules)
    if made and node is not None and not modules and path.stat().st_size >= LARGE:
        await compile_modules(node, given)
    if not links:
        if len(_known) >= _MOST_KNOWN:
            _known.clear()
        _known[key] = path
    return path


def script_with_packages(source: bytes, say: Callable[[str], object]) -> bytes | None:
    """A program of a Python file and the packages that its head names (PEP 723); None if it names none.

    Args:
        source: the content of the file.
        say: called with each message for the user about the packages.

    Raises:
        BundleError: the file's head cannot be read, or names something else than packages of an index.
        BrokenError: the package index is out of reach.
    """
    try:
        requirements = script_requirements(decoded(source, "it", python=True))
    except (ValueError, LocalError) as error:
        raise BundleError(f"its head cannot be read: {error}; mend it") from None
    for requirement in requirements:
        if not is_of_index(requirement):
            raise BundleError(
                f"its head names {requirement[:80]!r}, which is no package of an index: "
                "`ww build` takes wheels from elsewhere, too"
            )
    if not requirements:
        return None
    path, _ = _obtain(sorted(set(requirements)), [], b"", say)
    return pack({**unbundle(path.read_bytes()), MAIN: source})


async def compile_modules(node: Any, packages: Iterable[str | Path]) -> None:
    """Compile the packages' modules on a `Node` or `RemoteNode`, which keeps the code for later runs."""
    packages = list(packages)
    try:
        await node.run(_IMPORT_ALL, packages=packages, limits=_IMPORTING)
    except OverloadedError:
        # A remote node's policy may allow less. The caller never asked for these limits, so they must not
        # be the reason that its run is refused.
        await node.run(_IMPORT_ALL, packages=packages)


def _obtain(
    requirements: list[str],
    links: list[Path],
    imports: bytes,
    say: Callable[[str], object] = lambda _line: None,
) -> tuple[Path, bool]:
    """The program's path in the cache, and whether the program was made now."""
    wheels = [(str(wheel), wheel.stat().st_size, wheel.stat().st_mtime_ns) for wheel in _wheels(links)]
    made_of = [PYTHON, RUN_SNIPPETS.decode(), requirements, wheels, *([imports.decode()] if imports else [])]
    key = blake3(json.dumps(made_of).encode()).hexdigest()
    path = private_directory(cache_root() / "packages") / f"{key}.pyz"
    with one_at_a_time(path.parent):  # others who want the same program wait, and find it made
        made = not path.is_file()
        if made:
            path.parent.joinpath(f"{key}.new").write_bytes(_build(requirements, links, imports, say))
            path.parent.joinpath(f"{key}.new").replace(path)
    return path, made


def _wheels(links: list[Path]) -> list[Path]:
    return sorted(wheel.resolve() for link in links for wheel in link.glob("*.whl"))


def _build(requirements: list[str], links: list[Path], imports: bytes, say: Callable[[str], object]) -> bytes:
    from wetware.wasm.python.build import build

    more = {IMPORTS: imports} if imports else {}
    if not requirements and not links:
        return pack({MAIN: RUN_SNIPPETS, **more})
    # where only directories are named, all of their wheels are meant
    named = requirements or sorted({wheel.name.partition("-")[0] for wheel in _wheels(links)})
    if not named:
        raise LocalError(f"there are no wheels in {', '.join(map(str, links))}")
    with tempfile.TemporaryDirectory(prefix="ww-packages-") as scratch:
        program = Path(scratch, MAIN)
        declared = f"# /// script\n# dependencies = {json.dumps(named)}\n# ///\n"
        program.write_bytes(declared.encode() + RUN_SNIPPETS)
        return build(program, links=links, say=say, more=more, index_only=True).content
