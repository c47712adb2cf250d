"""A process's descriptors: small numbers that each hold a reference to a description."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.open_files import Descriptor
from wetware.wasm.posix.descriptions import access_flags, describe

if TYPE_CHECKING:
    from wetware.wasm.posix.descriptions import Description
    from wetware.wasm.posix.sandbox_files import SandboxFiles

__all__ = ["MAX_DESCRIPTORS", "DescriptorTable"]

MAX_DESCRIPTORS: Final = 1024


class DescriptorTable:
    """The base of `ProcessFiles` that holds its descriptors. Methods raise `FileError`."""

    __slots__ = ("_table", "sandbox")

    def __init__(self, sandbox: SandboxFiles) -> None:
        self.sandbox = sandbox
        self._table: dict[int, tuple[Description, bool]] = {}  # True: close on exec

    def numbers(self) -> list[int]:
        with self.sandbox.lock:
            return sorted(self._table)

    def _entry(self, number: int) -> tuple[Description, bool]:
        if (entry := self._table.get(number)) is None:
            raise FileError(abi.EBADF)
        return entry

    def get(self, number: int) -> Description:
        """Return a descriptor's description, without adding a reference."""
        return (self._table.get(number) or self._entry(number))[0]

    def add(self, description: Description, minimum: int = 0, *, cloexec: bool = False) -> int:
        """Like `put`, at the lowest free number from `minimum` on."""
        with self.sandbox.lock:
            number, table = minimum, self._table
            while number in table:
                number += 1
            if not 0 <= minimum < MAX_DESCRIPTORS:
                errno = abi.EINVAL
            elif description.node is not None and not self.sandbox.charge_open_files():
                errno = abi.ENOMEM
            elif number >= MAX_DESCRIPTORS:
                errno = abi.EMFILE
            else:
                table[number] = description, cloexec
                return number
            description.release()
            raise FileError(errno)

    def put(self, number: int, description: Description, *, cloexec: bool = False) -> None:
        """Set or replace a descriptor. This takes over the caller's reference, even if it fails."""
        with self.sandbox.lock:
            if not 0 <= number < MAX_DESCRIPTORS:
                description.release()
                raise FileError(abi.EBADF)
            if number in self._table:
                self.close(number)
            self._table[number] = description, cloexec

    def close(self, number: int) -> int:
        """Close a descriptor, and return `Description.close_errno`."""
        with self.sandbox.lock:
            if (entry := self._table.pop(number, None)) is None:
                raise FileError(abi.EBADF)
            entry[0].release()
            if entry[0].node is not None:
                self.sandbox.charge_open_files()
            return entry[0].close_errno

    def dup(self, number: int, minimum: int = 0, *, cloexec: bool = False) -> int:
        with self.sandbox.lock:
            return self.add(self.get(number).retain(), minimum, cloexec=cloexec)

    def dup2(self, number: int, new: int, *, cloexec: bool = False) -> None:
        with self.sandbox.lock:
            description = self.get(number)
            if new != number:
                self.put(new, description.retain(), cloexec=cloexec)

    def cloexec(self, number: int) -> bool:
        return self._entry(number)[1]

    def set_cloexec(self, number: int, cloexec: bool) -> None:
        with self.sandbox.lock:
            self._table[number] = self.get(number), cloexec

    def exec(self) -> None:
        """Close the descriptors that a new program does not inherit."""
        with self.sandbox.lock:
            for number in filter(self.cloexec, self.numbers()):
                self.close(number)

    def pipe(self, *, cloexec: bool = False) -> tuple[int, int]:
        """Create a pipe, and return its read end and its write end."""
        tree = self.sandbox.tree
        with self.sandbox.lock:
            if len(self._table) + 2 > MAX_DESCRIPTORS:
                raise FileError(abi.EMFILE)
            first = self.sandbox.open_pipe()
            with describe(Descriptor(tree, first, access_flags(read=True, write=False))) as reader:
                writer = describe(
                    Descriptor(tree, tree.open_pipe(first), access_flags(read=False, write=True))
                )
                return self.add(reader.retain(), cloexec=cloexec), self.add(writer, cloexec=cloexec)
