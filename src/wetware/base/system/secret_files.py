"""Files that contain a secret: written atomically, and readable only by their owner.

`cluster/keys/key_file.py` describes what that means for a node's key, and lists the tests.
"""

from __future__ import annotations

import contextlib
import os
import secrets
import shlex
import stat
from typing import TYPE_CHECKING, Final

from wetware.base.system.locks import directory_lock
from wetware.base.system.private_directory import in_private_volume, private_directory
from wetware.errors import LocalError

if TYPE_CHECKING:
    from pathlib import Path

__all__ = ["load_or_create_secret", "private_directory", "read_file_head", "read_private", "write_private"]

_SECRET_BYTES: Final = 32


def read_file_head(path: Path, most: int, *, called: str = "") -> bytes:
    """Read up to `most` bytes of a file that only its owner may read.

    Raises:
        LocalError: the file cannot be read, or other users can access it. For an unreadable file, the message
            uses `called` as the file's name.
    """
    try:
        with os.fdopen(os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK), "rb") as file:
            _check_private(path, os.fstat(file.fileno()))
            return file.read(most)
    except OSError as error:
        raise LocalError(f"cannot read {called or path}: {error.strerror}") from error


def read_private(path: Path, largest: int = 65_536) -> bytes:
    """Read a file that only its owner may read.

    Raises:
        LocalError: it cannot be read, others can access it, or it is too large.
    """
    content = read_file_head(path, largest + 1)
    if len(content) > largest:
        raise LocalError(f"{path} is too large: it exceeds {largest} bytes")
    return content


def write_private(path: Path, content: bytes, *, replace: bool, called: str = "") -> bool:
    """Atomically write a file with mode 0600. Return False if the file exists and `replace` is false.

    Raises:
        LocalError: it cannot be written.
    """
    draft = path.with_name(f".{path.name}.{secrets.token_hex(8)}")
    try:
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC
        descriptor = os.open(draft, flags, 0o600)
        try:
            with os.fdopen(descriptor, "wb") as file:
                with contextlib.suppress(OSError, AttributeError):
                    os.fchmod(descriptor, 0o600)  # the umask may have removed the owner's permissions
                file.write(content)
                file.flush()
                os.fsync(descriptor)
            if replace:
                draft.replace(path)
                return True
            return _link_if_absent(draft, path)
        finally:
            draft.unlink(missing_ok=True)
    except OSError as error:
        raise LocalError(f"cannot write {called or path}: {error.strerror}") from error


def _link_if_absent(draft: Path, path: Path) -> bool:
    """Give the temporary file `draft` the name `path`, unless `path` exists. Return True on success."""
    try:
        # Unlike a rename, a link never replaces a file that another process created in the meantime.
        os.link(draft, path)
    except FileExistsError:
        return False
    except OSError:  # a file system without hard links
        with directory_lock(path.parent):
            if path.exists():
                return False
            draft.replace(path)
    return True


def load_or_create_secret(path: Path) -> bytes:
    """Return the 32 random bytes in a file, and create the file first if it does not exist.

    Concurrent callers get the same bytes.
    """
    with contextlib.suppress(FileNotFoundError):
        path.stat()
        return _read_secret(path)
    write_private(path, secrets.token_bytes(_SECRET_BYTES), replace=False)
    return _read_secret(path)


def _read_secret(path: Path) -> bytes:
    content = read_private(path)
    if len(content) != _SECRET_BYTES:
        raise LocalError(f"{path} is damaged: remove it, and restart the nodes on this machine")
    return content


def _check_private(path: Path, found: os.stat_result) -> None:
    """Check that an open file is a regular file that only its owner can access.

    Raises:
        LocalError: the file is not a regular file, or other users can access it.
    """
    if not stat.S_ISREG(found.st_mode):
        raise LocalError(f"{path} is not a regular file")
    _check_owner_and_mode(path, found)


def _check_owner_and_mode(path: Path, found: os.stat_result) -> None:
    getuid = getattr(os, "getuid", None)  # missing on platforms without Unix permissions
    if getuid is None:
        return
    if found.st_uid != getuid():
        raise LocalError(f"{path} belongs to another user (uid {found.st_uid}): use a directory of your own")
    if found.st_mode & 0o077 and not in_private_volume(path):
        mode, place = found.st_mode & 0o777, shlex.quote(str(path))
        raise LocalError(f"{path} is open to other users (mode {mode:o}): chmod 600 {place}")
