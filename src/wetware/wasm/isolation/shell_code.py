"""Finds the shell package's programs for workers, which cannot load them once they are confined.

Loading them all takes a tenth of a first sandbox's time, and only shows that this engine accepts their code.
So the outcome is cached, and later nodes merely open the files.

Invariants:

1. Only a list of installed code is cached. Code that this machine has compiled needs the cache's own check.
2. The list is used only with the same engine, parsers and installed files.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
import pickle
from pathlib import Path
from typing import IO, TYPE_CHECKING

from wetware.errors import WetwareError
from wetware.wasm.binary.cid import Cid
from wetware.wasm.compiling.child_calls import code_version
from wetware.wasm.python.command_files import shell_commands

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.compiling.compiler import Compiler
    from wetware.wasm.posix.command_loader import CommandLoader

__all__ = ["shell_programs"]

_log = logging.getLogger(__name__)


async def shell_programs(compiler: Compiler, commands: Callable[[], CommandLoader]) -> dict[bytes, IO[bytes]]:
    """Return the file of native code for each program, by its pickled name and recipe."""
    paths = sorted(set(shell_commands().values()))
    cache = compiler.cache if paths else None
    key = compiler.cache_key(Cid.of(f"shell {code_version()} {[*map(_identity, paths)]}".encode()))
    if cache is not None and (kept := await asyncio.to_thread(cache.load, key, _open_listed)):
        return kept
    found: dict[bytes, IO[bytes]] = {}
    listed = []
    for path in paths:
        try:
            recipe, file = await commands().for_worker(path)
        except (WetwareError, OSError) as error:  # Python programs still run
            _log.warning("isolated processes cannot run %s: %s", path.name, error)
            continue
        pickled = pickle.dumps((path.name, recipe))
        found[pickled] = file
        if (code := commands().packaged_code.get(Cid(recipe.cid))) is not None:
            listed.append([pickled.hex(), str(code), _identity(code)])
    if cache is not None and len(listed) == len(paths):
        await asyncio.to_thread(cache.store, key, json.dumps(listed).encode() + b"\n")
    return found


def _identity(path: Path) -> str:
    """Return a text that changes when a file is replaced, changed or removed."""
    try:
        status = path.stat()
    except OSError:
        return ""
    return f"{str(path)!a} {status.st_size} {status.st_mtime_ns}"


def _open_listed(entry: Path) -> dict[bytes, IO[bytes]]:
    """Open the files in a cached list. Return none if any has changed."""
    listed = json.loads(entry.read_bytes().partition(b"\n")[0])  # the MAC follows
    if any(_identity(Path(code)) != identity for _, code, identity in listed):
        return {}
    with contextlib.ExitStack() as cleanup:
        found: dict[bytes, IO[bytes]] = {
            bytes.fromhex(pickled): cleanup.enter_context(Path(code).open("rb"))
            for pickled, code, _ in listed
        }
        cleanup.pop_all()
    return found
