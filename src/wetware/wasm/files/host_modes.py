"""The permission bits of files in granted directories, which WASI does not have.

Invariants:

1. A guest cannot set the setuid or setgid bit, give write permission to the group or others, or change the
   granted directory itself. The node's user keeps the access that it needs to read and remove the files.
   A file that a guest changes loses those two bits, and a directory keeps its sticky bit.
2. A file that replaces another can take over its write permissions, if they apply to the same users.
   The guest could also have overwritten that one, and given it any name.
3. A mode that is not set in full gives a warning. An error would stop `tar`, `cp -p` and `shutil.copytree`.
"""

from __future__ import annotations

import errno
import os
import stat
import struct
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import FileError, as_file_error, file_error
from wetware.wasm.files.kernel_stat import VISIBLE_MODE_BITS

if TYPE_CHECKING:
    from collections.abc import Callable, Container

    from wetware.wasm.files.host_files import HostFile

__all__ = ["MAY_HAVE_FSETID", "HostModes", "clear_set_id_bits"]

_SET_ID_BITS: Final = stat.S_ISUID | stat.S_ISGID
_SHARED_WRITE_BITS: Final = stat.S_IWGRP | stat.S_IWOTH
_MAX_WITHHELD_MODES: Final = 32
_ACL_ENTRY: Final = struct.Struct("<HHI")  # tag, permissions, id
_ACL_MASKED_TAGS: Final = (2, 4, 8)  # a named user, the file's group, a named group
_IS_ROOT: Final = os.geteuid() == 0
MAY_HAVE_FSETID: Final = [_IS_ROOT]
"""Whether this operating-system process may have `CAP_FSETID`. A worker drops it."""


def _access_list(descriptor: int) -> list[tuple[int, ...]]:
    """Return the entries of a file's ACL that its mode does not show. Raises `OSError`."""
    try:
        entries = _ACL_ENTRY.iter_unpack(os.getxattr(descriptor, "system.posix_acl_access")[4:])
    except OSError as error:
        if error.errno in (errno.ENODATA, errno.EOPNOTSUPP):
            return []
        raise
    return [each for each in entries if each[0] in _ACL_MASKED_TAGS]


def clear_set_id_bits(file: HostFile) -> None:
    """Clear the setuid and setgid bits of a file whose content changes. Raises `FileError`."""
    # Linux does so too, except with CAP_FSETID. Then the bits could have been set since the last change.
    if file.is_changed and not MAY_HAVE_FSETID[0]:
        return
    try:
        mode = os.fstat(file.descriptor).st_mode
        if mode & _SET_ID_BITS:
            os.fchmod(file.descriptor, stat.S_IMODE(mode) & ~_SET_ID_BITS)
    except OSError as error:
        if _IS_ROOT:  # other users may write to files whose modes they cannot change
            raise file_error(error) from None
    file.is_changed = True


class HostModes:
    """Changes the modes of one sandbox's files.

    Args:
        roots: The `file_number` of each granted directory.
        warn: Works like `deferred_warnings.replace_warning`.

    Attributes:
        withheld: The write permissions that the latest changes of modes left out, by `file_number`.
    """

    __slots__ = ("_roots", "_warn", "withheld")

    def __init__(self, roots: Container[int], warn: Callable[[int, str | None], None]) -> None:
        self._roots, self._warn = roots, warn
        self.withheld: dict[int, int] = {}

    def set_mode(self, file: HostFile, mode: int) -> int:
        """Change a file's permission bits, except for changes that are unsafe for the host.

        See invariant 1 in the module docstring. Return the bits that the file then has. Raises `FileError`.
        """
        if mode & _SET_ID_BITS:
            raise FileError(abi.EPERM)
        with as_file_error():
            before = os.fstat(file.descriptor).st_mode
            # No error, because `shutil.copytree` sets the mode of its destination.
            if file.number in self._roots:
                return before & VISIBLE_MODE_BITS
            self.withheld.pop(file.number, None)
            if (withheld := mode & ~before & _SHARED_WRITE_BITS) and stat.S_ISREG(before):
                if len(self.withheld) >= _MAX_WITHHELD_MODES:
                    del self.withheld[next(iter(self.withheld))]
                self.withheld[file.number] = withheld
            mode &= ~withheld
            mode |= stat.S_IRWXU if stat.S_ISDIR(before) else stat.S_IRUSR
            # On a directory, the setgid bit only selects the group of new files. Shared volumes rely on it.
            # Without the sticky bit, the host's users could remove each other's files.
            kept = stat.S_ISGID | stat.S_ISVTX if stat.S_ISDIR(before) else 0
            os.fchmod(file.descriptor, mode | before & kept)
            return (mode | before & kept) & VISIBLE_MODE_BITS

    def check_mode(self, file: HostFile, result: int, expected: int | None, path: str) -> None:
        """Warn the calling process if it expects another mode than `set_mode` has set (invariant 3)."""
        if expected in (None, result):
            self._warn(file.number, None)
        else:
            self._warn(
                file.number,
                f"{path!r:.200} got the mode {result:03o} instead of {expected:03o}, because it is in a "
                "granted directory; set such a mode on the host, or use a file in memory",
            )

    def take_over_write_bits(self, file: HostFile, replaced: HostFile) -> None:
        """Give a file the `withheld` permissions that the file which it has replaced had (invariant 2).

        Editors such as `sed -i` write a new file, copy the mode, and rename it. Raises `FileError`.
        """
        with as_file_error():
            found, old = os.fstat(file.descriptor), os.fstat(replaced.descriptor)
            bits = (withheld := self.withheld.pop(file.number, 0)) & old.st_mode
            # The names may have led elsewhere by the time that they were opened, even to a directory.
            if not (bits and stat.S_ISREG(found.st_mode) and stat.S_ISREG(old.st_mode)):
                return
            # With other names or another group, more files or more users would be affected than before.
            if (found.st_nlink, old.st_nlink, found.st_gid) != (1, 0, old.st_gid):
                return
            # With an ACL, the group's bits are a mask for the users and groups that it lists.
            if _access_list(file.descriptor) != _access_list(replaced.descriptor):
                bits &= ~stat.S_IWGRP
            os.fchmod(file.descriptor, found.st_mode & 0o777 | bits)
            if bits == withheld:
                self._warn(file.number, None)
