"""Keeps the images that all accounts share in the disk cache, so that a restarted node need not make them.

Invariants:

1. An entry's name hashes all that went into its image: the program, the interpreter and `HOME`. No name is
   that of native code, and an image from here runs only in confined workers, like a new one.
2. An entry is used only if its MAC matches (`compiling/compiled_cache.py`), and only as a sealed copy.
"""

from __future__ import annotations

import logging
import os
import struct
from typing import TYPE_CHECKING, Final

from wetware.wasm.compiling.compiled_cache import entry_key
from wetware.wasm.isolation.image_transfer import copy_bytes, sealed_image
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python.import_inputs import ImportInputs

if TYPE_CHECKING:
    from wetware.wasm.compiling.compiled_cache import CompiledCache
    from wetware.wasm.isolation.image_transfer import StartImage
    from wetware.wasm.python.program import PythonProgram

__all__ = ["StoredImage"]

_FORMAT: Final = "start-image-1"
_HEADER: Final = struct.Struct("<2Q")
"""The sizes of `ImportInputs.names` and of the memory, which follow in this order."""
_log = logging.getLogger(__name__)


class StoredImage:
    """The cache entry for a program's image with this `HOME`. The methods block on disk I/O."""

    def __init__(self, cache: CompiledCache, program: PythonProgram, home: str) -> None:
        self._cache = cache
        self._program = program
        self._home = home
        parts = program.runner.parts
        # Two builds from the same sources have one CID, but may differ in their code and addresses.
        build = [program.runner.cid, parts.code, *parts.modules.values(), parts.landmarks]
        engine = " ".join(map(str, build))
        self._key = entry_key(program.cid.digest, engine=engine, configuration=_FORMAT, target=home)

    def load(self) -> StartImage | None:
        """Return the image, or None if the cache has no intact one. Raises `OSError`."""
        # The cache would discard an intact entry if copying it failed there, for lack of memory.
        file = self._cache.load(self._key, OwnedFile)
        if file is None:
            return None
        count, size = _HEADER.unpack(os.pread(file.descriptor, _HEADER.size, 0))
        names = os.pread(file.descriptor, count, _HEADER.size)
        inputs = ImportInputs(names, self._home, self._program.native_variables)
        return sealed_image(file, _HEADER.size + count, size, inputs)

    def store(self, image: StartImage) -> None:
        """Store the image. A failure is only logged."""
        try:
            scratch = self._cache.create_scratch_file()
            try:
                with scratch.open("wb") as file:
                    file.write(_HEADER.pack(len(image.inputs.names), image.size) + image.inputs.names)
                    file.flush()
                    copy_bytes(image, 0, image.size, file.fileno())
                self._cache.store_scratch_file(self._key, scratch)
            finally:
                scratch.unlink(missing_ok=True)
        except OSError as error:
            _log.warning("cannot cache preloaded imports: %s", error.strerror or error)
