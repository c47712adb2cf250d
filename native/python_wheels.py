"""Packs the wheels of pip and the build back ends for the shell package (`shipped_wheels.py`).

Each wheel is there twice: as it is, for pip to install, and unpacked with bytecode, to be imported in place.
"""

from __future__ import annotations

import _imp
import posixpath
import tempfile
import zipfile
from pathlib import Path
from typing import TYPE_CHECKING

from builder.precompile import bytecode_of

from wetware.wasm.python.module_code import _CacheEntry, _source_key
from wetware.wasm.python.shipped_wheels import encode_pack

if TYPE_CHECKING:
    from collections.abc import Iterable

    from builder.workspace import Workspace

MAGIC_BYTES = 4
HASH_BASED = b"\3\0\0\0"
"""The flags of a .pyc file that has the hash of its source (PEP 552)."""


def as_pyc(code: bytes, source: bytes) -> bytes:
    """Return the .pyc file for the guest's compiled code, which starts with the guest's magic number."""
    magic = code[:MAGIC_BYTES]
    digest = _imp.source_hash(int.from_bytes(magic, "little"), source)
    return magic + HASH_BASED + digest + code[MAGIC_BYTES:]


def pack_of(wheels: Iterable[Path], workspace: Workspace) -> bytes:
    """Return the pack of these wheels."""
    files = {}
    for path in wheels:
        files[path.name] = path.read_bytes()
        with tempfile.NamedTemporaryFile() as file:
            Path(file.name).write_bytes(bytecode_of(path, workspace))
            compiled = _CacheEntry(Path(file.name))
        with zipfile.ZipFile(path) as wheel:
            for name in wheel.namelist():
                if name.endswith(("/", ".exe")):
                    continue
                content = files[f"{path.stem}/{name}"] = wheel.read(name)
                code = name.endswith(".py") and compiled.get(_source_key(content.decode("latin-1").encode()))
                if code:
                    folder, module = posixpath.split(f"{path.stem}/{name.removesuffix('.py')}")
                    files[f"{folder}/__pycache__/{module}.cpython-314.pyc"] = as_pyc(code, content)
    return encode_pack(files)
