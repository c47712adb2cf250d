"""Protects a read-only grant inside a writable one, through which the kernel would allow any change.

Invariants:

1. The nearest granted directory at or above a folder decides whether it is read-only. Directories are
   recognized by device and inode, so neither a path's spelling nor its links matter.
2. The directories that lead to such a grant cannot be renamed, or a guest could put another in its place.
3. A directory that is granted both ways is writable.
4. A check that cannot be completed raises `OSError`, and so refuses the change.
"""

from __future__ import annotations

import contextlib
import errno
import os
import stat
from functools import cached_property
from typing import TYPE_CHECKING, Final, TypeAlias

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Container, Sequence

    from wetware.wasm.runtime.wasi_setup import OpenDirectory

__all__ = ["NestedGrants"]

_MAX_DEPTH: Final = 2048
"""The most parents that one check visits. With renames, a guest can build a tree of any depth."""
_Identity: TypeAlias = tuple[int, int]


def _identity(found: os.stat_result) -> _Identity:
    return found.st_dev, found.st_ino


def _ancestry(folder: int, until: Container[_Identity]) -> list[_Identity]:
    """Return an open folder and its parents, up to one in `until` or else the root."""
    chain, current = [_identity(os.fstat(folder))], os.dup(folder)
    try:
        while chain[-1] not in until and chain[-3:-1] != chain[-1:] * 2:  # the root is its own parent
            if len(chain) > _MAX_DEPTH:
                raise PermissionError(errno.EPERM, "the directory is nested too deeply")
            child, current = current, os.open("..", os.O_PATH, dir_fd=current)
            os.close(child)
            chain.append(_identity(os.fstat(current)))
    finally:
        os.close(current)
    return chain


def _skip_unreadable(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError | PermissionError):
        raise error


class NestedGrants:
    """The read-only grants of a process that are inside its writable ones. Raises `LocalError`.

    Attributes:
        protected: Those grants, by device and inode.
    """

    def __init__(self, directories: Sequence[OpenDirectory]) -> None:
        self.protected: dict[_Identity, OpenDirectory] = {}
        self._immovable: set[_Identity] = set()
        self._writable = {_identity(os.fstat(each.descriptor)) for each in directories if each.writable}
        for grant in (each for each in directories if self._writable and not each.writable):
            try:
                chain = _ancestry(grant.descriptor, ())
            except OSError as error:
                raise LocalError(
                    f"the directory granted as {grant.guest} or one of its parents cannot be opened: "
                    f"{error.strerror}; check their permissions and `ulimit -n`"
                ) from None
            if chain[0] not in self._writable and self._writable.intersection(chain):
                self.protected[chain[0]] = grant
                self._immovable.update(chain)
        self._grants = {*self._writable, *self.protected}

    def protects_entry(self, folder: int, name: bytes, *, content: bool, place: bool) -> bool:
        """Return whether an entry of an open folder must not change. It need not exist.

        Args:
            folder: The host's descriptor.
            name: The entry's name. A link is not followed.
            content: Whether the change affects the file's content or metadata, or gives it another name.
            place: Whether it removes or replaces the entry.
        """
        if self._protects_folder(folder):
            return True
        try:
            found = os.lstat(name, dir_fd=folder)
        except FileNotFoundError:
            return False
        return (place and _identity(found) in self._immovable) or (content and self._protects_inode(found))

    def protects_open_file(self, descriptor: int) -> bool:
        """Return whether the metadata of an open file or folder must not change."""
        found = os.fstat(descriptor)
        if stat.S_ISDIR(found.st_mode):
            return self._protects_folder(descriptor)
        if found.st_nlink != 1:
            return self._protects_inode(found)
        path = os.readlink(f"/proc/self/fd/{descriptor}", dir_fd=descriptor)  # workers have only `readlinkat`
        if path.endswith(" (deleted)"):  # its remaining name could be anywhere
            return True
        folder = os.open(path.rpartition("/")[0], os.O_PATH | os.O_DIRECTORY)
        try:
            return self._protects_folder(folder)
        finally:
            os.close(folder)

    def _protects_folder(self, folder: int) -> bool:
        return _ancestry(folder, self._grants)[-1] in self.protected

    def _protects_inode(self, found: os.stat_result) -> bool:
        if stat.S_ISDIR(found.st_mode):
            return _identity(found) in self.protected
        return found.st_nlink > 1 and _identity(found) in self._linked_files

    @cached_property
    def _linked_files(self) -> set[_Identity]:
        """The protected files that have several names. The guest cannot add to them."""
        files = set()
        for grant in self.protected.values():
            for _, folders, names, folder in os.fwalk(dir_fd=grant.descriptor, onerror=_skip_unreadable):
                if _identity(os.fstat(folder)) in self._writable:
                    folders.clear()
                    continue
                for name in names:
                    with contextlib.suppress(FileNotFoundError):
                        if (found := os.lstat(name, dir_fd=folder)).st_nlink > 1:
                            files.add(_identity(found))
        return files
