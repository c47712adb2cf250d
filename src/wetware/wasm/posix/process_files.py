"""A process's access to its sandbox's files by path, with the results and errors of Linux.

A path is absolute, or relative to the descriptor `at`, or without one to the working directory. Both are
remembered by their paths, so they need not follow a folder that is renamed.

The owner's permission bits apply. They are not a boundary, because every process can change them.
"""

from __future__ import annotations

import stat
from typing import TYPE_CHECKING, Final, Unpack

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import (
    CREATE,
    DEFAULT_UMASK,
    DIRECTORY,
    ENXIO,
    EXCLUSIVE,
    TRUNCATE,
    FileError,
    FileUser,
    Stat,
    refusing_outside_links,
)
from wetware.wasm.files.granted_inputs import (
    discard_hidden,
    follow_rename,
    place_for_file,
    place_for_folder,
    place_for_new_name,
    places_for_link,
    places_for_rename,
)
from wetware.wasm.files.listing import entries
from wetware.wasm.files.mounts import MAX_PLAIN_CHARACTERS, Place, check_path, check_permission
from wetware.wasm.files.open_files import Descriptor
from wetware.wasm.files.tree_storage import check_writable
from wetware.wasm.posix.descriptions import Description, PipeEnd, access_flags, describe
from wetware.wasm.posix.descriptor_table import MAX_DESCRIPTORS, DescriptorTable
from wetware.wasm.posix.tool_settings import normalized

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.wasm.posix.calls.invocation import OpenOptions
    from wetware.wasm.posix.sandbox_files import SandboxFiles
    from wetware.wasm.streams.waker import Waker

__all__ = ["CREATE", "DIRECTORY", "EXCLUSIVE", "MAX_DESCRIPTORS", "TRUNCATE", "ProcessFiles"]

_FILE_MODE: Final = 0o666
_FOLDER_MODE: Final = 0o777
_MODE_BITS: Final = 0o7777


class ProcessFiles(DescriptorTable):
    """The descriptors, working directory and umask of one process. Methods raise `FileError`."""

    __slots__ = ("_opening", "cwd", "reported", "settings", "user")

    def __init__(self, sandbox: SandboxFiles, cwd: str = "/", umask: int = DEFAULT_UMASK) -> None:
        super().__init__(sandbox)
        self.cwd = cwd
        self.reported: set[str] = set()  # see `files/limit_reports.py`
        self.settings: frozenset[str] = frozenset()  # see `tool_settings.py`
        self.user = FileUser(umask & _FOLDER_MODE)
        self._opening: PipeEnd | None = None

    @property
    def umask(self) -> int:
        return self.user.umask

    @umask.setter
    def umask(self, mask: int) -> None:
        self.user.umask = mask & _FOLDER_MODE

    def fork(self) -> ProcessFiles:
        """Return a copy for a child process."""
        child = ProcessFiles(self.sandbox, self.cwd, self.umask)
        child.settings = self.settings
        with self.sandbox.lock:
            child._table = dict(self._table)
            for description, _ in self._table.values():
                description.retain()
        return child

    def close_all(self) -> None:
        with self.sandbox.lock:
            self.cancel_open()
            for number in self.numbers():
                self.close(number)

    def _locate(self, path: str, at: int | None, *, follow: bool = False, physical: bool = False) -> Place:
        if path and path[0] != "/":
            start = self.cwd
            if at is not None:
                folder = self.get(at)
                if folder.filetype != abi.FILETYPE_DIRECTORY or not (start := folder.path):
                    raise FileError(abi.ENOTDIR)
            path = f"/{path}" if start == "/" else f"{start}/{path}"
        place = self.sandbox.mounts.locate(path, follow=follow, physical=physical)
        place.files.user = self.user
        return place

    def _find(self, path: str, at: int | None, *, follow: bool, physical: bool = False) -> Place:
        """Like `_locate`, for a call that creates nothing."""
        place = self._locate(path, at, follow=follow, physical=physical)
        if self.settings and place.node and place.node.data_only and normalized(path) in self.settings:
            raise FileError(abi.ENOENT)
        return self.sandbox.mounts.existing(place, follow=follow) if place.absolute == "/bin" else place

    def _plain_folder(self, name: str, at: int | None) -> Description | None:
        """Return the folder `at` if a path is one of its names, as when a tool walks a tree."""
        if at is None or "/" in name or name in ("", ".", ".."):
            return None
        folder = self.get(at)
        if folder.is_plain is None:
            is_folder = folder.filetype == abi.FILETYPE_DIRECTORY and bool(folder.path)
            folder.is_plain = is_folder and self.sandbox.mounts.is_plain_folder(folder.path)
        if not folder.is_plain or len(folder.path) + len(name) > MAX_PLAIN_CHARACTERS:
            return None
        folder.descriptor.files.user = self.user
        return folder

    def _named_description(self, number: int) -> Description:
        if number not in self._table:
            raise FileError(abi.ENOENT)
        return self.get(number)

    # --- opening
    @refusing_outside_links
    def open(
        self,
        path: str,
        oflags: int = 0,
        *,
        at: int | None = None,
        read: bool = True,
        write: bool = False,
        append: bool = False,
        blocking: bool = True,
        follow: bool = True,
        mode: int = _FILE_MODE,
    ) -> Description:
        """Open a file, without waiting for the peer of a named pipe. `/dev/fd/N` is opened like `dup`."""
        if oflags & ~(CREATE | DIRECTORY | EXCLUSIVE | TRUNCATE):
            raise FileError(abi.EINVAL)
        exclusive = oflags & CREATE and oflags & EXCLUSIVE
        follow = not oflags & CREATE if path.endswith("/") else follow and not exclusive
        with self.sandbox.lock:
            folder = self._plain_folder(path, at) if read and not (write or oflags & ~DIRECTORY) else None
            if folder is not None and (new := folder.open_plain_entry(path, folder=bool(oflags))) is not None:
                new.append, new.blocking = append, blocking
                return new
            place = (self._locate if oflags & CREATE else self._find)(path, at, follow=follow)
            if exclusive:
                place = place_for_new_name(self.sandbox.mounts, place)
            elif oflags & CREATE or (oflags & TRUNCATE and place.node is not None):  # `cp` only truncates
                place = place_for_file(self.sandbox.mounts, place, truncates=bool(oflags & TRUNCATE))
            files, directory, inside, absolute, node, _, named = place
            if named is not None:
                if oflags & DIRECTORY and self._named_description(named).filetype != abi.FILETYPE_DIRECTORY:
                    raise FileError(abi.ENOTDIR)
                return self._named_description(named).retain()
            if node is None and oflags & CREATE:
                check_permission(place.folder, stat.S_IWUSR)
            elif not exclusive:
                check_permission(node, stat.S_IRUSR * read | stat.S_IWUSR * bool(write or oflags & TRUNCATE))
            number = files.open(directory, follow, inside, oflags, read=read, write=write)
            new = describe(Descriptor(files, number, access_flags(read=read, write=write)), absolute)
            try:
                if oflags & CREATE and mode != _FILE_MODE:
                    files.set_creation_mode(number, mode & _MODE_BITS)
                if isinstance(new, PipeEnd) and new.opened.awaits_peer and write and not blocking:
                    raise FileError(ENXIO)
            except BaseException:
                new.release()
                raise
            new.append, new.blocking = append, blocking
            return new

    def open_descriptor(
        self, waker: Waker, path: str, oflags: int = 0, **options: Unpack[OpenOptions]
    ) -> int | None:
        """Open a file as a new descriptor.

        Return None while a named pipe has no peer. The caller then repeats the call, or calls `cancel_open`.
        """
        with self.sandbox.lock:
            new, self._opening = self._opening or self.open(path, oflags, **options), None
            if isinstance(new, PipeEnd) and new.opened.awaits_peer and new.blocking:
                self._opening = new
                self.sandbox.tree.pipes.wait(waker, new.opened.node)
                return None
            return self.add(new)

    def cancel_open(self) -> None:
        with self.sandbox.lock:
            opening, self._opening = self._opening, None
            if opening is not None:
                opening.release()

    def open_executable(self, path: str) -> Description:
        """Open a file that may be run as a program."""
        check_path(path)
        with self.sandbox.lock:
            found = self.stat(path)  # first, because opening a named pipe would release its waiting writer
            if found.filetype != abi.FILETYPE_REGULAR or not (found.mode or 0) & 0o111:
                raise FileError(abi.EACCES)
            with self.open(path) as description:
                if description.node is not None and description.node.data_only:
                    raise FileError(abi.EACCES)
                return description.retain()

    # --- metadata
    def stat(self, path: str, *, at: int | None = None, follow: bool = True) -> Stat:
        follow = follow or path.endswith("/")
        with self.sandbox.lock:
            if (folder := self._plain_folder(path, at)) and (found := folder.stat_plain_entry(path)):
                return found
            place = self._find(path, at, follow=follow)
            if place.descriptor is not None:
                return self._named_description(place.descriptor).stat()
            if place.node is not None and place.path[-1] not in "/.":  # or the tree checks for a folder
                return place.node.stat()
            return place.files.stat_at(place.directory, follow, place.path)

    def check_mount(self, path: str, *, at: int | None = None) -> None:
        """Raise `FileError` if a file or folder is on a read-only mount."""
        with self.sandbox.lock:
            place, store = self._find(path, at, follow=True), self.sandbox.store
            if store is not None and store is place.files:
                store.check_writable(place.directory, place.path)
            elif place.node is not None and place.descriptor is None:
                check_writable(place.node)

    def chmod(self, path: str, mode: int, *, at: int | None = None) -> None:
        with self.sandbox.lock:
            place = self._locate(path, at, follow=True)
            place.files.set_mode(place.directory, mode & _MODE_BITS, place.path)

    def set_times(
        self,
        path: str,
        accessed: int,
        modified: int,
        flags: int,
        *,
        at: int | None = None,
        follow: bool = True,
    ) -> None:
        with self.sandbox.lock:
            place = self._locate(path, at, follow=follow)
            place.files.set_times_at(place.directory, follow, place.path, accessed, modified, flags)

    def readlink(self, path: str, *, at: int | None = None) -> str:
        with self.sandbox.lock:
            place = self._find(path, at, follow=path.endswith("/"))
            return place.files.read_link(place.directory, place.path)

    def realpath(self, path: str, *, at: int | None = None) -> str:
        """Return the absolute path without links. Its last component need not exist."""
        with self.sandbox.lock:
            return self._find(path, at, follow=True, physical=True).absolute

    def chdir(self, path: str, *, at: int | None = None) -> None:
        with self.sandbox.lock:
            if self.stat(path, at=at).filetype != abi.FILETYPE_DIRECTORY:
                raise FileError(abi.ENOTDIR)
            self.cwd = self.realpath(path, at=at)

    # --- names
    def mount_points(self, folder: Description) -> dict[bytes, Stat]:
        """Return the entries that commands see in an in-memory folder, in addition to its own."""
        if folder.node is None:
            return {}
        with self.sandbox.lock:
            return self.sandbox.mounts.points_in(folder.path)

    def list_folder(self, path: str) -> Iterator[tuple[str, int]]:
        """Yield the name and type of each entry of a folder. Links among them are not followed."""
        with self.open(path, DIRECTORY) as folder:
            cookie, complete = 0, False
            while not complete:
                raw, complete = folder.entries(cookie)
                for following, kind, begin, end in entries(raw):
                    cookie, name = following, raw[begin:end].decode(errors="replace")
                    if name not in (".", ".."):
                        yield name, kind

    def mkdir(self, path: str, mode: int = _FOLDER_MODE, *, at: int | None = None) -> None:
        with self.sandbox.lock:
            place = place_for_folder(self.sandbox.mounts, self._locate(path, at))
            try:
                check_permission(place.folder, stat.S_IWUSR)
                place.files.create_or_remove("path_create_directory", place.directory, place.path)
            except FileError as error:
                # `mkdir -p` must be able to pass through a read-only grant.
                raise FileError(abi.EEXIST if _exists(place) else error.number) from None
            if mode != _FOLDER_MODE:
                place.files.set_creation_mode(place.directory, mode & _MODE_BITS, place.path)

    def mkfifo(self, path: str, mode: int = _FILE_MODE, *, at: int | None = None) -> None:
        with self.sandbox.lock:
            place = self._locate_new(path, at)
            place.files.make_named_pipe(place.directory, place.path, mode & _MODE_BITS)

    def rmdir(self, path: str, *, at: int | None = None) -> None:
        with self.sandbox.lock:
            place = self._locate(path, at)
            check_permission(place.node and place.folder, stat.S_IWUSR)
            place.files.create_or_remove("path_remove_directory", place.directory, place.path)
            discard_hidden(self.sandbox.mounts, place)

    def unlink(self, path: str, *, at: int | None = None) -> None:
        with self.sandbox.lock:
            place = self._locate(path, at)
            if path.endswith("/"):  # a store on disk would follow a link
                raise FileError(abi.EISDIR if _type_of(place) == abi.FILETYPE_DIRECTORY else abi.ENOTDIR)
            check_permission(place.node and place.folder, stat.S_IWUSR)
            place.files.create_or_remove("path_unlink_file", place.directory, place.path)
            discard_hidden(self.sandbox.mounts, place)

    def rename(self, old: str, new: str, *, at: int | None = None, new_at: int | None = None) -> None:
        with self.sandbox.lock:
            # Linux reports a bad folder of the source before one of the target.
            source, target = self._locate(old, at, physical=".." in new), self._locate(new, new_at)
            source, target = places_for_rename(self.sandbox.mounts, source, target)
            if source.node is not None:
                check_permission(source.folder, stat.S_IWUSR)
                check_permission(target.folder, stat.S_IWUSR)
            source.files.rename(source.directory, source.path, target.directory, target.path)
            follow_rename(self.sandbox.mounts, source, target)

    def link(
        self, old: str, new: str, *, at: int | None = None, new_at: int | None = None, follow: bool = False
    ) -> None:
        with self.sandbox.lock:
            self.stat(old, at=at, follow=follow)  # Linux reports a missing source first
            source = self._locate(old, at, follow=follow, physical=follow)
            source, target = places_for_link(self.sandbox.mounts, source, self._locate_new(new, new_at))
            source.files.link(source.directory, 0, source.path, target.directory, target.path)

    def symlink(self, target: str, path: str, *, at: int | None = None) -> None:
        with self.sandbox.lock:
            place = place_for_new_name(self.sandbox.mounts, self._locate_new(path, at))
            if place.files is self.sandbox.tree:
                check_path(target)
            place.files.symlink(target, place.directory, place.path)

    def _locate_new(self, path: str, at: int | None) -> Place:
        """Locate a new entry that is not a folder, and whose name therefore cannot end with a slash."""
        place = self._locate(path, at)
        if path.endswith("/"):
            _type_of(place)
            raise FileError(abi.EEXIST)
        if place.node is None:
            check_permission(place.folder, stat.S_IWUSR)
        return place


def _type_of(place: Place) -> int:
    return int(place.files.stat_at(place.directory, 0, place.path.rstrip("/")).filetype)


def _exists(place: Place) -> bool:
    try:
        _type_of(place)
    except FileError:
        return False
    return True
