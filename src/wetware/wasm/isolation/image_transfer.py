"""Transfers a memory image with preloaded modules from the worker that has imported them to the node.

Invariants:

1. The worker writes its report and its memory to a file of fixed size that the node has given it.
2. The node validates the report, and copies the memory to a sealed file that the worker never had. It does
   not interpret the memory: only confined workers run it.
"""

from __future__ import annotations

import errno
import os
import struct
from typing import TYPE_CHECKING, Final

from wetware.base.system.linux import memfd_create, seal_content, seal_size
from wetware.errors import LocalError
from wetware.wasm.binary.types import PAGE_SIZE
from wetware.wasm.memory.dirty_pages import OwnedFile
from wetware.wasm.python.import_inputs import MAX_NAME_BYTES, ImportInputs
from wetware.wasm.python.preloader import PreloaderProgram
from wetware.wasm.runtime.image_memory import idle_memory_of
from wetware.wasm.unsafe.memory import write_to_file

if TYPE_CHECKING:
    from wetware.wasm.python.program import PythonProgram
    from wetware.wasm.runtime.caller import Guest

__all__ = ["ImageTransfer", "IsolatedPreloader", "StartImage", "copy_bytes", "sealed_image"]

_REPORT: Final = struct.Struct("<2Q")
"""The sizes of the memory and of `ImportInputs.names`. It ends the file, and the names precede it."""


# --- in the worker
class IsolatedPreloader(PreloaderProgram):
    """Imports a program's modules, and writes its memory to the file at `path`, of an `ImageTransfer`."""

    __slots__ = ("_end", "_file")

    def __init__(self, program: PythonProgram, imports: bytes, home: str, path: str) -> None:
        super().__init__(program, imports, self._write, home)
        self._file = OwnedFile(os.open(path, os.O_WRONLY | os.O_CLOEXEC))
        self._end = os.fstat(self._file.descriptor).st_size - _REPORT.size

    def _write(self, fiber: Guest) -> bool:
        names = self.input_names
        memory = idle_memory_of(fiber)
        write_to_file(self._file.descriptor, [(memory.mapping, 0, memory.size)])
        os.pwrite(
            self._file.descriptor, names + _REPORT.pack(memory.size, len(names)), self._end - len(names)
        )
        return True


# --- in the node
class StartImage(OwnedFile):
    """A sealed file with the whole memory of a process that has imported a program's modules.

    Attributes:
        size: Its size in bytes.
        inputs: What the imports have depended on.
    """

    def __init__(self, path: str, size: int, inputs: ImportInputs) -> None:
        super().__init__(path)
        self.size = size
        self.inputs = inputs


class ImageTransfer:
    """The `file` to which a worker writes a memory of `min_bytes` to `max_bytes`. Raises `OSError`."""

    def __init__(self, min_bytes: int, max_bytes: int) -> None:
        self.file = OwnedFile(memfd_create("ww-imported", sealable=True))
        self._sizes = range(min_bytes, max_bytes + 1)
        self._end = max_bytes + MAX_NAME_BYTES
        os.ftruncate(self.file.descriptor, self._end + _REPORT.size)
        seal_size(self.file.descriptor)

    def read_report(self) -> tuple[int, bytes]:
        """Return the size of the memory, and `ImportInputs.names`. Raises `LocalError`."""
        size, count = _REPORT.unpack(os.pread(self.file.descriptor, _REPORT.size, self._end))
        if size not in self._sizes or size % PAGE_SIZE or count > MAX_NAME_BYTES:
            raise LocalError("the preloading process left no valid memory image")
        return size, os.pread(self.file.descriptor, count, self._end - count)

    def copy_image(self, size: int, inputs: ImportInputs) -> StartImage:
        """Copy the memory out of the worker's reach. Blocks, and raises `OSError`."""
        return sealed_image(self.file, 0, size, inputs)


def sealed_image(source: OwnedFile, offset: int, size: int, inputs: ImportInputs) -> StartImage:
    """Return a sealed copy of a memory in a file. Blocks, and raises `OSError`."""
    copy = OwnedFile(memfd_create("ww-start.image", sealable=True))
    copy_bytes(source, offset, size, copy.descriptor)
    seal_content(copy.descriptor)
    # Before Linux 6.7, a sealed file can be mapped as shared only through a read-only descriptor.
    return StartImage(f"/proc/self/fd/{copy.descriptor}", size, inputs)


def copy_bytes(source: OwnedFile, offset: int, size: int, target: int) -> None:
    """Write a part of a file to a descriptor. Blocks, and raises `OSError`."""
    end = offset + size
    while offset < end:
        if not (count := os.sendfile(target, source.descriptor, offset, end - offset)):
            raise OSError(errno.EIO, "the memory image is cut short")
        offset += count
