"""Reads the program of durable work, with the packages that it declares. Only clients do this."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.base.text import to_utf8
from wetware.errors import BrokenError, LocalError, NotRunnableError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from wetware.spawn.options import Options
    from wetware.work.access import Access

__all__ = [
    "check_packages_and_imports",
    "packages_with_header",
    "read_program",
    "warn_about_imports",
]

_log: Final = logging.getLogger("wetware.jobs")


async def read_program(program: str | Path | bytes, *, fetch: bool) -> bytes:
    """Return a script, a project folder or a built program as a node runs it. Raises `WetwareError`."""
    from wetware.wasm.loading.loader import program_bytes  # imported late, since it loads the engine

    content = await program_bytes(program)
    if isinstance(program, bytes) or not fetch:
        return content
    with _naming_the_remedy():
        return await asyncio.to_thread(_with_packages, Path(program)) or content


def check_packages_and_imports(options: Options) -> None:
    """Raise `LocalError` for a name with which every run would fail, before it replaces working code."""
    if options.packages or options.imports:
        from wetware.packages.index_wheels import check_requirements
        from wetware.wasm.python.preloading import encode_imports_file

        check_requirements([*map(str, options.packages or ())])
        encode_imports_file(options.imports or ())


async def packages_with_header(source: str, given: Sequence[str], access: Access) -> list[str] | None:
    """Return `given` and the other packages in the header of source code, or None if it adds none.

    Raises `LocalError` or `LimitError` if the header is invalid, or its packages are unavailable or refused.
    """
    if "///" not in source:
        return None
    from wetware.packages.declared import header_requirements
    from wetware.sandbox.packages import program_with_packages
    from wetware.wasm.python.data_package import package_name_of

    present = {"wetware", *map(package_name_of, given)}  # two versions of one package would conflict
    with _naming_the_remedy():
        added = [each for each in header_requirements(source) if package_name_of(each) not in present]
        if not added:
            return None
        packages = [*given, *added]
        refusal = await access.refusal_reason({"packages": packages})
        if refusal and not await access.refusal_reason({"packages": [*given]}):
            raise LocalError(f"the node refuses the packages that the program declares: {refusal}")
        # A node that cannot build the list would fail all the work, even if it imports none of them.
        with contextlib.suppress(BrokenError):  # the nodes may still reach the index
            await program_with_packages(packages)
    return packages


def warn_about_imports(options: Options) -> None:
    """Report a wrong name in `imports`. This is not an error: isolated work runs without that module.

    With `packages`, only the node that fetches them knows their modules.
    """
    if options.imports and not options.packages:
        from wetware.sandbox.packages import check_modules_in
        from wetware.wasm.python.preloading import encode_imports_file

        try:
            check_modules_in((), encode_imports_file(options.imports))
        except NotRunnableError as error:
            _log.warning("the option `imports` has a wrong name: %s", error)


@contextlib.contextmanager
def _naming_the_remedy() -> Iterator[None]:
    """Add a hint to an error about declared packages, which a program may list only for the host."""
    try:
        yield
    except WetwareError as error:
        error.args = (
            f"{error}; to deploy without the declared packages, pass fetch_packages=False (--no-fetch)",
        )
        raise


def _with_packages(path: Path) -> bytes | None:
    """Bundle a program with the packages that it declares. Return None if it declares none."""
    from wetware.packages.build import build
    from wetware.packages.declared import read_dependencies
    from wetware.sandbox.packages import script_with_packages

    if path.is_dir():
        needed = read_dependencies(path)
        for line in needed.ignored:
            _log.warning("%s: %s", path.name, line)
        if needed.source or needed.wheels:
            return build(path, say=_log.debug, warn=_log.warning).content
    elif path.suffix == ".py" and b"///" in (source := to_utf8(path.read_bytes())):
        return script_with_packages(source, _log.debug)
    return None
