"""Reads the program of a queue or a service, with the packages that it declares. Only clients do this."""

from __future__ import annotations

import asyncio
import logging
from pathlib import Path
from typing import Final

from wetware.base.text import strip_bom

__all__ = ["read_program"]

_log: Final = logging.getLogger("wetware.jobs")


async def read_program(program: str | Path | bytes, *, fetch: bool) -> bytes:
    """Return a script, a project folder or a built program as a node runs it. Raises `WetwareError`."""
    from wetware.wasm.loading.loader import program_bytes  # imported late, since it loads the engine

    content = await program_bytes(program)
    if isinstance(program, bytes) or not fetch:
        return content
    return await asyncio.to_thread(_with_packages, Path(program)) or content


def _with_packages(path: Path) -> bytes | None:
    """Bundle a program with the packages that it declares. Return None if it declares none."""
    from wetware.sandbox.packages import script_with_packages
    from wetware.wasm.python.build import build
    from wetware.wasm.python.declared import read_dependencies

    if path.is_dir():
        needed = read_dependencies(path)
        for line in needed.ignored:
            _log.warning("%s: %s", path.name, line)
        if needed.source or needed.wheels:
            return build(path, say=_log.debug, warn=_log.warning).content
    elif path.suffix == ".py" and b"///" in (source := strip_bom(path.read_bytes())):
        return script_with_packages(source, _log.debug)
    return None
