"""Protects a read-only grant inside a writable one, through which the kernel would allow any change.

Invariants:

1. The nearest granted directory at or above a folder decides whether it is read-only. Directories are
   recognized by device and inode, so neither a path's spelling nor its links matter.
2. The directories that lead to such a grant cannot be renamed, or a guest could put another in its place.
3. A directory that is granted both ways is writable.
4. A check that cannot be completed raises `OSError`, and so refuses the change.
5. The host's code (`runtime/host_code.py`) is protected likewise. Where that is a file, a link or a path that
   does not exist, its name is reserved in the deepest folder that exists. If the host creates it later,
   the next check protects it. The name `__init__.*` stands for all its suffixes.
"""

from __future__ import annotations

import contextlib
import enum
import errno
import os
import stat
from functools import cached_property
from typing import TYPE_CHECKING, Final, TypeAlias

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Container, Sequence

    from wetware.wasm.runtime.wasi_setup import OpenDirectory

__all__ = ["NestedGrants", "Protection"]

_MAX_DEPTH: Final = 2048
"""The most parents that one check visits. With renames, a guest can build a tree of any depth."""
_Identity: TypeAlias = tuple[int, int]


class Protection(enum.Enum):
    """The reason why something in a writable grant must not change."""

    READ_ONLY_GRANT = enum.auto()
    HOST_CODE = enum.auto()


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


def _open_deepest_folder(path: str) -> tuple[int, str]:
    """Open the deepest folder of a real path. Also return the path one step further, if any, or ""."""
    entry = ""
    while True:
        try:
            return os.open(path or "/", os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW), entry
        except FileNotFoundError, NotADirectoryError, PermissionError:
            if not path:
                raise
            path, entry = path.rpartition("/")[0], path


def _reserved_form(name: bytes) -> bytes:
    name = name.lower()  # a file system may ignore the case
    return b"__init__.*" if name.startswith(b"__init__.") else name


def _skip_unreadable(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError | PermissionError):
        raise error


class NestedGrants:
    """The read-only grants of a process that are inside its writable ones. Raises `LocalError`.

    Attributes:
        protects_any: Whether there is such a grant, or a writable one contains code of the host.
    """

    def __init__(self, directories: Sequence[OpenDirectory]) -> None:
        self._protected: dict[_Identity, Protection] = {}
        self._immovable: dict[_Identity, Protection] = {}
        self._reserved: set[tuple[_Identity, bytes]] = set()
        self._awaited: dict[str, str] = {}  # the reserved entry of each path that is no folder yet
        self._trees: list[tuple[str, int, Protection]] = []  # each protected folder's path and start
        self._any_folder = directories[0].descriptor if directories else -1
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
                self._protected[chain[0]] = Protection.READ_ONLY_GRANT
                self._immovable |= dict.fromkeys(chain, Protection.READ_ONLY_GRANT)
                self._trees.append((".", grant.descriptor, Protection.READ_ONLY_GRANT))
        for grant in directories:
            try:
                for path in grant.host_code:
                    self._protect_host_code(path)
            except OSError as error:
                raise LocalError(
                    f"the host's modules in the directory granted as {grant.guest} cannot be protected: "
                    f"{error.strerror}; check their permissions and `ulimit -n`"
                ) from None
        self._grants = {*self._writable, *self._protected}
        self.protects_any = bool(self._immovable)

    def _protect_host_code(self, path: str) -> None:
        folder, entry = _open_deepest_folder(path)
        try:
            chain = _ancestry(folder, ())
        finally:
            os.close(folder)
        self._immovable = dict.fromkeys(chain, Protection.HOST_CODE) | self._immovable
        self._awaited.pop(path, None)
        if entry:
            self._reserved.add((chain[0], _reserved_form(os.fsencode(entry.rpartition("/")[2]))))
            self._awaited[path] = entry
        elif chain[0] not in self._protected:
            self._protected[chain[0]] = Protection.HOST_CODE
            # The path is absolute, but without a start, libc may use a call that workers lack.
            self._trees.append((path, self._any_folder, Protection.HOST_CODE))

    def _protect_new_folders(self, folder: int) -> None:
        for path, entry in list(self._awaited.items()):
            try:  # the path is absolute, but without `dir_fd`, libc may use a call that workers lack
                mode = os.lstat(entry, dir_fd=folder).st_mode
            except FileNotFoundError, NotADirectoryError, PermissionError:
                continue
            if stat.S_ISDIR(mode):
                self._protect_host_code(path)
                self._grants.update(self._protected)
                vars(self).pop("_linked_files", None)

    def protects_entry(self, folder: int, name: bytes, *, content: bool, place: bool) -> Protection | None:
        """Return why an entry of an open folder must not change, or else None. It need not exist.

        Args:
            folder: The host's descriptor.
            name: The entry's name. A link is not followed.
            content: Whether the change affects the file's content or metadata, or gives it another name.
            place: Whether it removes or replaces the entry.
        """
        if protection := self._protects_folder(folder):
            return protection
        if self._reserved and (_identity(os.fstat(folder)), _reserved_form(name)) in self._reserved:
            return Protection.HOST_CODE
        try:
            found = os.lstat(name, dir_fd=folder)
        except FileNotFoundError:
            return None
        if place and _identity(found) in self._immovable:
            return self._immovable[_identity(found)]
        return self._protects_inode(found) if content else None

    def protects_open_file(self, descriptor: int) -> Protection | None:
        """Return why the metadata of an open file or folder must not change, or else None."""
        found = os.fstat(descriptor)
        if stat.S_ISDIR(found.st_mode):
            return self._protects_folder(descriptor)
        if found.st_nlink != 1:
            return self._protects_inode(found)
        path = os.readlink(f"/proc/self/fd/{descriptor}", dir_fd=descriptor)  # workers have only `readlinkat`
        if path.endswith(" (deleted)"):  # its remaining name could be anywhere
            return Protection.READ_ONLY_GRANT
        parent, name = os.path.split(os.fsencode(path))
        folder = os.open(parent, os.O_PATH | os.O_DIRECTORY)
        try:
            return self.protects_entry(folder, name, content=False, place=False)
        finally:
            os.close(folder)

    def _protects_folder(self, folder: int) -> Protection | None:
        self._protect_new_folders(folder)
        return self._protected.get(_ancestry(folder, self._grants)[-1])

    def _protects_inode(self, found: os.stat_result) -> Protection | None:
        if stat.S_ISDIR(found.st_mode):
            return self._protected.get(_identity(found))
        return self._linked_files.get(_identity(found)) if found.st_nlink > 1 else None

    @cached_property
    def _linked_files(self) -> dict[_Identity, Protection]:
        """The protected files that have several names. The guest cannot add to them."""
        files = {}
        for top, start, protection in self._trees:
            for _, folders, names, folder in os.fwalk(top, dir_fd=start, onerror=_skip_unreadable):
                if _identity(os.fstat(folder)) in self._writable:
                    folders.clear()
                    continue
                for name in names:
                    with contextlib.suppress(FileNotFoundError):
                        if (found := os.lstat(name, dir_fd=folder)).st_nlink > 1:
                            files[_identity(found)] = protection
        return files
