"""The files of a Python program, in the forms that its processes need."""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, Final

from wetware.wasm.files.file_nodes import Node, folder_of
from wetware.wasm.python.bundle import MAIN_FILE_NAME
from wetware.wasm.python.command_files import command_folder

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

__all__ = ["MAX_LOADED_SOURCE_BYTES", "ProgramFiles"]

MAX_LOADED_SOURCE_BYTES: Final = 128 << 10
"""The maximum size of the sources that are passed to `load`, apart from the main module."""

_SOURCE_PLACEHOLDER: Final = b"\0"
"""Stands for a source that the guest must request, by its path with a leading slash (`guest.wit`)."""


class ProgramFiles:
    """The files that all processes of a program share. Each form is made on first use.

    Attributes:
        encoded: The names and contents of the files, encoded as text for the engine.
    """

    def __init__(self, encoded: Sequence[tuple[bytes, bytes]]) -> None:
        self.encoded = encoded

    @staticmethod
    def of(files: Mapping[str, bytes]) -> ProgramFiles:
        """Encode files. Bytes are passed as text with one character per byte (`guest.wit`)."""
        return ProgramFiles(
            [(name.encode(), content.decode("latin-1").encode()) for name, content in files.items()]
        )

    @cached_property
    def folder(self) -> Node:
        """The files as a read-only folder."""
        return folder_of((name.decode(), packed) for name, packed in self.encoded)

    @cached_property
    def commands(self) -> Node:
        """The folder `/usr/bin`, with the commands of the program's packages."""
        return command_folder(self.folder)

    @cached_property
    def to_load(self) -> list[tuple[bytes, bytes]]:
        """The files to pass to the guest at startup.

        All are listed, but only the main module and the smallest source files come with their content. The
        guest reads data files through its file system.
        """
        passed, space = {}, MAX_LOADED_SOURCE_BYTES
        for name, content in sorted(self.encoded, key=lambda file: len(file[1])):
            if name == MAIN_FILE_NAME.encode():
                passed[name] = content
            elif name.endswith(b".py"):
                space -= len(content)
                passed[name] = content if space >= 0 else _SOURCE_PLACEHOLDER
        return [(name, passed.get(name, b"")) for name, _ in self.encoded]

    @cached_property
    def _by_name(self) -> dict[bytes, bytes]:
        return dict(self.encoded)

    def read(self, path: str) -> bytes:
        """Return the content of a file, or b"" if there is none."""
        return self._by_name.get(path.encode(errors="replace"), b"").decode().encode("latin-1")
