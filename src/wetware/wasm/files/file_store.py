"""A sandbox's access to its granted directories, with the same interface as its files in memory.

Invariants:

1. Every path is resolved by `confined_paths.py`, below a folder that was opened in a granted directory.
2. Subprocesses share the store, so every caller holds `lock`. Each use of a descriptor checks that. If
   another thread closed it meanwhile, its number could refer to another sandbox's file.
3. Every change by path passes `_changing`, and every change of metadata by descriptor `_check_changeable`.
4. One call transfers at most `MAX_TRANSFER_BYTES`, or reads at most `MAX_LISTING_BYTES` bytes of directory
   entries.
"""

from __future__ import annotations

import contextlib
import os
import stat
import threading
import time
from typing import TYPE_CHECKING, Final

from wetware.base.system.linux import append_to_file
from wetware.errors import InternalError, LocalError
from wetware.wasm.common import abi
from wetware.wasm.files.confined_paths import encode_path, open_beneath, split_entry
from wetware.wasm.files.delayed_closes import DELAYED_CLOSES
from wetware.wasm.files.file_types import (
    CREATE,
    DEFAULT_UMASK,
    DIRECTORY,
    EXCLUSIVE,
    GRANTED_DEVICE,
    MAX_TRANSFER_BYTES,
    TRUNCATE,
    FileError,
    FileUser,
    OutsideLinkError,
    as_file_error,
    file_error,
)
from wetware.wasm.files.guest_locks import GuestLocks
from wetware.wasm.files.host_files import HostFiles, stat_beneath
from wetware.wasm.files.host_modes import HostModes, clear_set_id_bits
from wetware.wasm.files.kernel_stat import file_number, guest_stat, read_entries
from wetware.wasm.files.listing import MAX_LISTING_BYTES
from wetware.wasm.files.lock_directories import LockDirectories
from wetware.wasm.files.nested_grants import NestedGrants, Protection
from wetware.wasm.files.tree_paths import MAX_LINKS
from wetware.wasm.runtime.deferred_warnings import replace_warning

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.files.host_files import HostFile
    from wetware.wasm.runtime.wasi_setup import OpenDirectory

__all__ = ["FIRST_DIRECTORY_FD", "OPEN_STORE", "FileStore"]

_HOST_FLAGS: Final = (os.O_CREAT, os.O_DIRECTORY, os.O_EXCL, os.O_TRUNC)
_HOST_FLAGS_BY_OFLAGS: Final = tuple(
    sum(flag for bit, flag in enumerate(_HOST_FLAGS) if oflags >> bit & 1) for oflags in range(16)
)
_GIVEN_TIME, _CURRENT_TIME = 1, 2  # WASI's flags for the time of access; those for modification follow
FIRST_DIRECTORY_FD: Final = 3  # the descriptor of the first granted directory
_HOST_CODE_SUBJECT: Final = -1  # of a warning; the others are numbers of files
_HOST_CODE_IS_READ_ONLY: Final = (
    "the host imports modules from there (`sys.path` or `sys.prefix`), so that place is read-only, and the "
    'folders above it cannot be moved; write elsewhere, or grant the directory with writable="all" (:rw-all)'
)


class FileStore:
    """The open files of a process and its subprocesses. Methods raise `FileError`.

    Args:
        limit: The maximum number of descriptors, including the three standard streams.
        directories: The granted directories. Raises `LocalError` if one cannot be opened.
        warn: Takes the place of `replace_warning`.

    Attributes:
        device: The `Stat.device` of its files.
        roots: The descriptors of the granted directories, in order.
        folders: The other descriptors that are directories.
        user: The process for which files are opened and created. The node's own umask also applies.
    """

    __slots__ = (
        *("_files", "_host", "_lock_directories", "_locks", "_modes", "_nested", "_next", "_paths"),
        *("_warn", "folders", "lock", "roots", "user"),
    )
    device = GRANTED_DEVICE

    def __init__(
        self,
        limit: int,
        directories: Sequence[OpenDirectory],
        warn: Callable[[int, str | None], None] = replace_warning,
    ) -> None:
        DELAYED_CLOSES.close_unlocked()
        self._warn = warn
        self.user = FileUser()
        self.lock = threading.RLock()
        self.folders: set[int] = set()
        self.roots = range(FIRST_DIRECTORY_FD, FIRST_DIRECTORY_FD + len(directories))
        self._next = self.roots.stop
        self._nested = NestedGrants(directories)
        self._host = HostFiles(limit - FIRST_DIRECTORY_FD)
        self._files: dict[int, HostFile] = {}
        self._paths: dict[int, tuple[int, str]] = {}  # of open files: directory and path
        self._locks = GuestLocks()
        self._lock_directories = LockDirectories(self._paths)
        for root, grant in zip(self.roots, directories, strict=True):
            try:
                self._files[root] = self._host.open_grant(grant)
            except OSError:
                with self.lock:
                    self.release()
                raise LocalError(
                    f"the directory granted as {grant.guest} cannot be opened; check its permissions and "
                    "`ulimit -n`"
                ) from None
        self._modes = HostModes({each.number for each in self._files.values()}, warn)

    @property
    def refused(self) -> int:
        """The number of opens that failed because of the descriptor limit."""
        return self._host.refused

    @property
    def free(self) -> int:
        """The number of descriptors that the limit still allows."""
        return self._host.free

    def _check_locked(self) -> None:
        if not self.lock._is_owned():  # type: ignore[attr-defined]  # noqa: SLF001 - it has no public form
            raise InternalError("a file store was used without its lock")

    def _file(self, descriptor: int) -> HostFile:
        self._check_locked()
        file = self._files.get(descriptor)
        if file is None:  # a subprocess can make a last call after the store has been released
            raise FileError(abi.EIO)
        return file

    def host_file(self, descriptor: int) -> HostFile:
        """Return the host's side of an open file."""
        return self._file(descriptor)

    # --- the right to make changes
    @contextlib.contextmanager
    def _changing(
        self, directory: int, path: str, *, follow: bool = False, content: bool = False, place: bool = False
    ) -> Iterator[tuple[int, bytes]]:
        """Refuse a change that the grants forbid, or else yield the entry to which to apply it.

        That is the open folder that was checked, and a name that must not be followed. If the path were
        resolved again, another sandbox could replace a link in between. `content` and `place` are those of
        `NestedGrants.protects_entry`.
        """
        start = self._file(directory)
        if not start.grant.writable:
            raise FileError(abi.EPERM)
        encoded = encode_path(path)
        if follow:
            encoded = _without_last_link(start.descriptor, encoded)
        with _entry(start.descriptor, encoded) as (folder, name):
            if self._nested.protects_any:
                self._refuse(self._nested.protects_entry(folder, name, content=content, place=place), path)
            yield folder, name

    def _check_changeable(self, file: HostFile) -> None:
        """Refuse a change to a protected file's metadata, for which it need not be open for writing."""
        if not file.grant.writable:
            raise FileError(abi.EPERM)
        if self._nested.protects_any:
            with as_file_error():
                self._refuse(self._nested.protects_open_file(file.descriptor), None)

    def _refuse(self, protection: Protection | None, path: str | None) -> None:
        """Raise `FileError` if a file is protected. An errno cannot tell a reason, so a warning does."""
        if protection is Protection.HOST_CODE:
            name = "a file" if path is None else f"{path!r:.200}"
            self._warn(_HOST_CODE_SUBJECT, f"{name} was not changed: {_HOST_CODE_IS_READ_ONLY}")
        if protection is not None:
            raise FileError(abi.EPERM)

    def is_writable(self, root: int) -> bool:
        """Return whether a directory was granted for writing."""
        return self._file(root).grant.writable

    def check_writable(self, root: int, path: str) -> None:
        """Raise `FileError` unless the grants allow changes to the file at a path in a granted directory."""
        if not self.is_writable(root):
            raise FileError(abi.EROFS)
        if self._nested.protects_any:
            start = self._file(root).descriptor
            with _entry(start, _without_last_link(start, encode_path(path))) as (folder, name):
                if self._nested.protects_entry(folder, name, content=True, place=False):
                    raise FileError(abi.EPERM)  # this is only a question, so it needs no warning

    # --- descriptors
    def open(self, directory: int, lookup: int, path: str, flags: int, *, read: bool, write: bool) -> int:
        """Open a file or directory by its path below an open directory; the flags are WASI's `oflags`."""
        start = self._file(directory)
        if self._host.free <= 0:
            self._host.check_free()
        if flags & DIRECTORY and flags != DIRECTORY:
            raise FileError(abi.EINVAL)
        if not flags & CREATE:
            flags &= ~EXCLUSIVE
        follow = bool(lookup) and not flags & EXCLUSIVE
        how = _HOST_FLAGS_BY_OFLAGS[flags] | (0 if follow else os.O_NOFOLLOW)
        if write:
            how |= os.O_RDWR if read else os.O_WRONLY
        if not (write or flags & (CREATE | TRUNCATE)) or (
            start.grant.writable and not self._nested.protects_any
        ):
            file = self._host.open(start.descriptor, start.grant, encode_path(path), how)
        else:
            with self._changing(directory, path, follow=follow, content=True) as (folder, name):
                if path.endswith("/"):
                    raise FileError(abi.EISDIR if flags & CREATE or _is_folder(folder, name) else abi.ENOTDIR)
                file = self._host.open(folder, start.grant, name, how | os.O_NOFOLLOW)
        file.reads = read or not write
        file.writes = write
        file.user = self.user
        number = self._next
        self._next += 1
        self._files[number] = file
        self._paths[number] = directory, path
        if stat.S_ISDIR(file.mode):
            self.folders.add(number)
        if file.created:
            if self.user.umask != DEFAULT_UMASK:
                self.set_creation_mode(number, 0o666)
        elif flags & TRUNCATE:
            with contextlib.suppress(FileError):  # the first write tries again
                clear_set_id_bits(file)
        return number

    def close(self, descriptor: int) -> None:
        self._check_locked()
        if descriptor not in self.roots and (file := self._files.pop(descriptor, None)) is not None:
            del self._paths[descriptor]
            self.folders.discard(descriptor)
            self._locks.unlock(file)
            self._host.close(file)

    def stat(self, descriptor: int) -> Stat:
        try:
            return guest_stat(os.fstat(self._file(descriptor).descriptor))
        except OSError as error:
            raise file_error(error) from None

    def stat_at(self, directory: int, lookup: int, path: str) -> Stat:
        return guest_stat(
            stat_beneath(self._file(directory).descriptor, encode_path(path), follow=bool(lookup))
        )

    # --- content
    def read(self, descriptor: int, length: int, offset: int) -> bytes:
        """Read at most `length` bytes at an offset. Return b"" at EOF."""
        file = self._file(descriptor)
        if not file.reads:
            raise FileError(abi.EBADF)
        try:
            return os.pread(file.descriptor, min(length, MAX_TRANSFER_BYTES), offset)
        except (OSError, OverflowError) as error:
            raise file_error(error) from None

    def _file_to_change(self, descriptor: int) -> HostFile:
        file = self._file(descriptor)
        if not file.writes:
            raise FileError(abi.EBADF)
        self.prepare_change(descriptor)
        return file

    def prepare_change(self, descriptor: int) -> None:
        """Clear the setuid and setgid bits of a file that is open for writing."""
        if (file := self._file(descriptor)).writes:
            clear_set_id_bits(file)

    def write(self, descriptor: int, content: bytes, offset: int) -> int:
        """Write at an offset, and return the number of bytes written."""
        file = self._file_to_change(descriptor)
        try:
            count = os.pwrite(file.descriptor, content[:MAX_TRANSFER_BYTES], offset)
            if file.syncs_writes:
                self.sync(descriptor, data_only=False)
        except (OSError, OverflowError) as error:
            raise file_error(error) from None
        return count

    def append(self, descriptor: int, content: bytes) -> int:
        """Like `write`, but at the file's end, even with concurrent writers."""
        file = self._file_to_change(descriptor)
        try:
            count = append_to_file(file.descriptor, content[:MAX_TRANSFER_BYTES])
            if file.syncs_writes:
                self.sync(descriptor, data_only=False)
        except OSError as error:
            raise file_error(error) from None
        return count

    def set_size(self, descriptor: int, size: int) -> None:
        if not self._file(descriptor).writes:
            raise FileError(abi.EINVAL)
        with as_file_error():
            os.ftruncate(self._file_to_change(descriptor).descriptor, size)

    def sync(self, descriptor: int, *, data_only: bool) -> None:
        with as_file_error():
            (os.fdatasync if data_only else os.fsync)(self._file(descriptor).descriptor)

    def disk_space(self, descriptor: int) -> tuple[int, int]:
        """Return the total and the free bytes of an open file's disk."""
        with as_file_error():
            usage = os.fstatvfs(self._file(descriptor).descriptor)
        return usage.f_blocks * usage.f_frsize, usage.f_bavail * usage.f_frsize

    def sync_writes(self, descriptor: int) -> None:
        """Make each write to an open file wait for the disk, as `O_SYNC` does."""
        self._file(descriptor).syncs_writes = True

    # --- times
    def set_times(self, descriptor: int, accessed: int, modified: int, flags: int) -> None:
        file = self._file(descriptor)
        self._check_changeable(file)
        with as_file_error():
            times = _new_times(os.fstat(file.descriptor), accessed, modified, flags)
            if times is None:
                os.utime(file.descriptor)
            else:
                os.utime(file.descriptor, ns=times)

    def set_times_at(
        self, directory: int, lookup: int, path: str, accessed: int, modified: int, flags: int
    ) -> None:
        has_slash = path.endswith("/")
        with self._changing(directory, path, follow=bool(lookup) or has_slash, content=True) as (
            folder,
            name,
        ):
            found = os.lstat(name, dir_fd=folder)
            if has_slash and not stat.S_ISDIR(found.st_mode):
                raise FileError(abi.ENOTDIR)
            if stat.S_IFMT(found.st_mode) not in (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK):
                raise FileError(abi.EACCES)
            times = _new_times(found, accessed, modified, flags)
            if times is None:
                os.utime(name, dir_fd=folder, follow_symlinks=False)
            else:
                os.utime(name, ns=times, dir_fd=folder, follow_symlinks=False)

    # --- modes (`host_modes.py`)
    @contextlib.contextmanager
    def _opened(self, start: HostFile, path: str | None) -> Iterator[HostFile]:
        """Open the file at a path for the duration of one call. Without a path, yield `start` itself."""
        if path is None:
            yield start
            return
        file = self._host.open(start.descriptor, start.grant, encode_path(path), 0)
        try:
            yield file
        finally:
            self._host.close(file)

    def set_mode(self, descriptor: int, mode: int, path: str | None = None) -> None:
        """Change the permission bits of an open file, or of a file at a path relative to it."""
        with self._opened(self._file(descriptor), path) as file:
            self._set_mode(file, mode, mode, path or self._paths.get(descriptor, (0, "."))[1])

    def set_creation_mode(self, descriptor: int, mode: int, path: str | None = None) -> None:
        """Set the mode of a file that `open` has just created. With `path`, set that of a new directory."""
        start = self._file(descriptor)
        if path is None and not start.created:
            return
        name = path or self._paths[descriptor][1]
        # As on Linux, creating a file succeeds on a file system without permission bits.
        with contextlib.suppress(OSError), self._opened(start, path) as file:
            allowed = os.fstat(file.descriptor).st_mode & 0o1777  # what the node's umask left of 666 or 777
            allowed |= (allowed & 0o444) >> 2
            if self.user.umask == DEFAULT_UMASK:
                self._set_mode(file, mode & allowed, None, name)
            else:  # `tar -p` and `mkdir -m` clear the umask, and then rely on the mode
                wanted = mode & ~self.user.umask
                self._set_mode(file, wanted & allowed, wanted, name)

    def _set_mode(self, file: HostFile, mode: int, expected: int | None, path: str) -> None:
        self._check_changeable(file)
        self._modes.check_mode(file, self._modes.set_mode(file, mode), expected, path)

    # --- locks (`guest_locks.py`)
    def lock_file(self, descriptor: int, kind: int) -> None:
        """Take or release a lock like `flock`, without waiting."""
        self._locks.lock_file(self._file(descriptor), kind)

    def lock_range(self, descriptor: int, kind: int, start: int, length: int) -> None:
        """Lock or unlock bytes like `F_SETLK`."""
        # This SQLite makes no lock directories, so any directory with such a name is the program's own.
        self._lock_directories.disable(self)
        self.lock_host_range(descriptor, kind, start, length)

    def lock_host_range(self, descriptor: int, kind: int, start: int, length: int) -> None:
        """Like `lock_range`, for a lock that the host takes on the program's behalf."""
        self._locks.lock_range(self._file(descriptor), kind, start, length)

    def conflicting_lock(self, descriptor: int, kind: int, start: int, length: int) -> int:
        """Return the kind of another process's conflicting lock, or `UNLOCKED`."""
        return self._locks.conflicting_lock(self._file(descriptor), kind, start, length)

    # --- directories
    def entries(self, descriptor: int, cookie: int) -> tuple[bytes, bool]:
        """Return a directory's entries starting at `cookie` (`listing.py`).

        Also return whether the entries reach the end of the directory.
        """
        with as_file_error():
            raw = read_entries(self._file(descriptor).descriptor, cookie, MAX_LISTING_BYTES)
        return raw, len(raw) < MAX_LISTING_BYTES

    def create_or_remove(self, name: str, directory: int, path: str) -> None:
        """Perform `path_create_directory`, `path_remove_directory` or `path_unlink_file`."""
        creates = name == "path_create_directory"
        with self._changing(directory, path, place=not creates) as (folder, entry):
            if creates:
                os.mkdir(entry, dir_fd=folder)
            elif name == "path_remove_directory":
                os.rmdir(entry, dir_fd=folder)
            elif path.endswith("/"):
                raise FileError(abi.EISDIR if _is_folder(folder, entry) else abi.ENOTDIR)
            else:
                os.unlink(entry, dir_fd=folder)
        locks = self._lock_directories
        locks.release(self, directory, path)
        if not creates:
            return
        database = locks.database_of(self, directory, path) if directory in self.roots else None
        if database is not None:
            if not locks.acquire(self, directory, path, database):
                self.create_or_remove("path_remove_directory", directory, path)
                raise FileError(abi.EEXIST)
        elif self.user.umask != DEFAULT_UMASK:
            self.set_creation_mode(directory, 0o777, path)

    def read_link(self, directory: int, path: str) -> str:
        """Return a link's text, even if that is a path of the host."""
        start = self._file(directory).descriptor
        encoded = encode_path(path)
        if path.endswith("/"):  # it can only name a folder
            stat_beneath(start, encoded, follow=True)
            raise FileError(abi.EINVAL)
        with _entry(start, encoded) as (folder, name):
            return os.readlink(name, dir_fd=folder).decode(errors="surrogateescape")

    def link(self, directory: int, lookup: int, path: str, other: int, new: str) -> None:
        has_slash = path.endswith("/")
        with (
            self._changing(directory, path, follow=has_slash, content=True) as (source, old_name),
            self._changing(other, new) as (target, new_name),
        ):
            if lookup:  # the link's target has not been checked
                raise FileError(abi.EINVAL)
            if has_slash and not _is_folder(source, old_name):
                raise FileError(abi.ENOTDIR)
            _check_no_slash(target, new_name, new)
            os.link(old_name, new_name, src_dir_fd=source, dst_dir_fd=target, follow_symlinks=False)

    def rename(self, directory: int, path: str, other: int, new: str) -> None:
        with (
            self._changing(directory, path, content=True, place=True) as (source, old_name),
            self._changing(other, new, place=True) as (target, new_name),
            contextlib.ExitStack() as stack,
        ):
            if "/" in (path[-1:], new[-1:]) and not _is_folder(source, old_name):
                raise FileError(abi.ENOTDIR)
            files: list[HostFile] = []
            if (
                self._modes.withheld
                and file_number(os.lstat(old_name, dir_fd=source)) in self._modes.withheld
            ):
                with contextlib.suppress(FileError):
                    for start, folder, name in (directory, source, old_name), (other, target, new_name):
                        files.append(self._host.open(folder, self._file(start).grant, name, os.O_NOFOLLOW))
                        stack.callback(self._host.close, files[-1])
            os.rename(old_name, new_name, src_dir_fd=source, dst_dir_fd=target)
            if len(files) == 2:  # the file can take over the write permissions of the one that it replaces
                with contextlib.suppress(FileError):  # the rename has succeeded
                    self._check_changeable(files[0])
                    self._modes.take_over_write_bits(*files)

    def symlink(self, target: str, directory: int, path: str) -> None:
        if target.startswith("/"):  # it would mislead the host's programs
            raise FileError(abi.EPERM)
        with self._changing(directory, path) as (folder, name):
            _check_no_slash(folder, name, path)
            os.symlink(encode_path(target), name, dir_fd=folder)

    def make_named_pipe(self, _directory: int, _path: str, _mode: int) -> None:
        """Refuse, because a pipe on disk would block the host's programs that read the directory."""
        raise FileError(abi.EPERM)

    def release(self) -> None:
        """Close all files, because the process has ended."""
        self._check_locked()
        held = self._lock_directories.held
        while held:  # or a process that ends in a transaction would leave its database locked
            with contextlib.suppress(FileError):
                self.create_or_remove("path_remove_directory", *held.popitem()[0])
        self._paths.clear()
        while self._files:
            file = self._files.popitem()[1]
            self._locks.unlock(file)
            with contextlib.suppress(FileError):  # as on Linux, an exit reports no such error
                self._host.close(file)
        self._host.release()


OPEN_STORE: Final[list[Callable[[int, Sequence[OpenDirectory]], FileStore]]] = [FileStore]
"""Opens the store of a guest in this operating-system process. A worker with a file helper replaces it."""


@contextlib.contextmanager
def _entry(start: int, path: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield the open folder and the name of a path's last component. Convert the errors of their use."""
    parent, name = split_entry(path)
    folder = open_beneath(start, parent, os.O_PATH | os.O_DIRECTORY) if parent else start
    try:
        yield folder, name
    except (OSError, OverflowError) as error:
        raise file_error(error) from None
    finally:
        if parent:
            os.close(folder)


def _without_last_link(start: int, path: bytes) -> bytes:
    """Return a path to the same place whose last component is not a link."""
    for followed in range(MAX_LINKS + 1):
        try:
            with _entry(start, path) as (folder, name):
                try:
                    target = os.readlink(name, dir_fd=folder)
                except OSError:  # it is not a link, or its use will fail likewise
                    return path
        except FileError as error:
            if followed and error.number == abi.EPERM:
                raise OutsideLinkError from None
            raise
        path = target if target.startswith(b"/") else split_entry(path)[0] + target
    raise FileError(abi.ELOOP)


def _is_folder(folder: int, name: bytes) -> bool:
    return stat.S_ISDIR(os.lstat(name, dir_fd=folder).st_mode)


def _check_no_slash(folder: int, name: bytes, path: str) -> None:
    """Refuse the path of a new link if it ends with a slash, with the error of Linux."""
    if path.endswith("/"):
        os.lstat(name, dir_fd=folder)
        raise FileError(abi.EEXIST)


def _new_times(old: os.stat_result, accessed: int, modified: int, flags: int) -> tuple[int, int] | None:
    """Return a file's new times, or None if both become the current time, which needs no ownership."""
    if flags == _CURRENT_TIME | _CURRENT_TIME << 2:
        return None
    return _new_time(flags, accessed, old.st_atime_ns), _new_time(flags >> 2, modified, old.st_mtime_ns)


def _new_time(flags: int, given: int, old: int) -> int:
    if flags & _GIVEN_TIME and flags & _CURRENT_TIME:
        raise FileError(abi.EINVAL)
    return given if flags & _GIVEN_TIME else time.time_ns() if flags & _CURRENT_TIME else old
