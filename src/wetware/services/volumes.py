"""Volumes: a node's directories, as capabilities that can be given to programs on that node.

Invariants:

1. Volumes are configured when the node starts. A holder never learns the host path, and can access the files
   only through programs (test_files_persist_between_programs).
2. A directory has one writer or many readers. While a process can write to it, no other process gets it, its
   ancestors or its descendants, even if the process's holder has lost contact with it
   (test_volume_allows_one_writer_or_many_readers). A running node locks its volumes against other nodes
   (test_second_node_cannot_use_the_same_volume_directory).
3. Symbolic links are not followed when resolving a directory in a volume, because programs can create them
   (test_symlinks_are_not_followed).
4. A volume cannot contain anything that the node relies on, such as keys or compiled code
   (test_unsafe_or_non_directory_path_is_rejected).
5. Revoking an account revokes the volumes that it was given, also those that other accounts hold or mount
   (test_revocation_reaches_volumes_that_another_account_holds).

The named tests are in `tests/services/test_volumes.py`.
"""

from __future__ import annotations

import contextlib
import os
import re
import weakref
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Final, Generic, Protocol, TypeVar

from wetware.base.system.host_paths import open_without_links, resolve_host_path
from wetware.base.system.private_paths import check_grantable
from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.rpc.vat import local
from wetware.errors import LimitError, LocalError
from wetware.schema.core_capnp import Volume_Server

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable, Iterator, Sequence

    from wetware.wasm.runtime.wasi_setup import Directory

__all__ = [
    "MAX_DIRECTORIES",
    "AccountVolumes",
    "DirectoriesInUse",
    "Revocable",
    "VolumeServer",
    "local_volume_of",
    "local_volumes",
    "reserve_volume",
]

MAX_DIRECTORIES: Final = 16
"""The maximum number of directories per process."""
MAX_DEPTH: Final = 16
MAX_NAME_BYTES: Final = 255
_VOLUME_NAME_PATTERN: Final = re.compile(r"[A-Za-z0-9_.-]{1,64}")


class Revocable(Protocol):
    """An account's access to a volume. `revoked` is the reason for its revocation, or empty."""

    revoked: str


class VolumeServer(Volume_Server):
    """A directory in a volume, or the whole volume.

    Args:
        root: the volume's directory, with symbolic links resolved.
        inside: the path components of this directory, relative to `root`.
        writable: whether programs may write to it.
        access: the access that this volume, and every volume derived from it, depends on.
    """

    __slots__ = ("_root", "_subpath", "_writable", "access")

    KEEP_UNTIL_PROCESS_EXITS: ClassVar[bool] = False
    """Whether releasing this object deletes the directory.

    If so, each process that mounts it must hold it.
    """

    def __init__(
        self,
        root: Path,
        inside: tuple[str, ...] = (),
        *,
        writable: bool = True,
        access: Revocable | None = None,
    ) -> None:
        self._root = root
        self._subpath = inside
        self._writable = writable
        self.access = access

    def _check_access(self) -> None:
        if self.access is not None and self.access.revoked:
            raise FailedError(self.access.revoked)

    async def directory(self, *, name: str, context: Any) -> Any:
        self._check_access()
        if not name or name in (".", "..") or "/" in name or "\0" in name:
            raise LocalError(f"invalid directory name {name[:60]!r} in a volume")
        if len(os.fsencode(name)) > MAX_NAME_BYTES or len(self._subpath) >= MAX_DEPTH:
            raise LimitError("the directory name is too long, or the path is nested too deeply", limit="path")
        return {"volume": self.narrowed((*self._subpath, name), writable=self._writable)}

    async def read_only(self, *, context: Any) -> Any:
        self._check_access()
        return {"volume": self.narrowed(self._subpath, writable=False)}

    async def writable(self, *, context: Any) -> Any:
        self._check_access()
        return {"writable": self._writable}

    def narrowed(self, inside: tuple[str, ...], *, writable: bool) -> VolumeServer:
        """Return a volume for a subdirectory of the same root."""
        return VolumeServer(self._root, inside, writable=writable, access=self.access)

    def open_directory(self, path: str) -> Directory:
        """Return the directory mounted at the guest path `path`, creating it if it is writable.

        Raises:
            LocalError: the directory does not exist.
            FailedError: the volume was revoked.
        """
        from wetware.wasm.runtime.host_code import check_holder_may_write  # clients need neither
        from wetware.wasm.runtime.wasi_setup import resolved_directory

        self._check_access()
        if self._writable:
            check_holder_may_write(self._root, self._subpath)
        at = self._root
        for name in (".", *self._subpath):
            try:
                _require_subdirectory(at, name, create=self._writable)
            except OSError as error:  # its text has the host path, which the holder must not learn
                raise LocalError(
                    f"{name!r} is not a directory in the volume ({error.strerror}); use another directory"
                ) from None
            at /= name
        return resolved_directory(at, path, writable=self._writable)

    @property
    def host_location(self) -> tuple[Path, bool]:
        """The path of the directory on this machine, and whether programs may write to it."""
        return self._root.joinpath(*self._subpath), self._writable


class _Access:
    revoked = ""


class AccountVolumes:
    """Gives each account its own copies of a node's volumes, so that it can be revoked alone."""

    def __init__(self) -> None:
        self._access: weakref.WeakValueDictionary[Hashable, _Access] = weakref.WeakValueDictionary()

    def copy_for(self, volume: VolumeServer, account: Hashable) -> VolumeServer:
        """Return a copy of a whole volume, which works until the account is next revoked."""
        root, writable = volume.host_location
        return VolumeServer(root, writable=writable, access=self._access.setdefault(account, _Access()))

    def revoke(self, account: Hashable, reason: str) -> None:
        """Revoke the copies that an account has received so far."""
        if (access := self._access.pop(account, None)) is not None:
            access.revoked = reason


def _require_subdirectory(parent: Path, name: str, *, create: bool) -> None:
    """Raise `OSError` unless a directory can be reached without following a link."""
    if create:
        descriptor = open_without_links(parent)
        try:
            with contextlib.suppress(FileExistsError):
                os.mkdir(name, 0o700, dir_fd=descriptor)
        finally:
            os.close(descriptor)
    os.close(open_without_links(parent / name))


class MountingProcess(Protocol):
    """A process that uses directories. `reason` is its exit reason, or None until the process exits."""

    @property
    def pid(self) -> int: ...

    @property
    def reason(self) -> object: ...


P = TypeVar("P", bound=MountingProcess)
_Mount = tuple["Directory", Revocable | None]


class DirectoriesInUse(Generic[P]):
    """Tracks the directories in use by a node's live processes."""

    def __init__(self) -> None:
        self._mounts: dict[P, Sequence[_Mount]] = {}

    def check_no_write_conflict(self, volumes: Iterable[VolumeServer]) -> None:
        """Raise `FailedError` if a directory would be shared by several mounts, one of which is writable."""
        taken = [
            (directory.host, directory.writable, f"process {process.pid}")
            for process, mounts in self._live_mounts()
            for directory, _ in mounts
        ]
        itself = "the same process"
        for volume in volumes:
            place, writable = volume.host_location
            for other, written, who in taken:
                if (writable or written) and (place.is_relative_to(other) or other.is_relative_to(place)):
                    raise FailedError(
                        f"the directory is already in use by {who}, and cannot be shared if either use is "
                        "writable: grant it read-only, as NAME:ro, or give each use its own directory"
                    ).with_code("" if who == itself else "directory-busy")
            taken.append((place, writable, itself))

    def record_mounts(
        self, process: P, directories: Sequence[Directory], volumes: Iterable[VolumeServer]
    ) -> None:
        """Record that a process was given these directories, one for each volume."""
        self._mounts = dict(self._live_mounts())
        if directories:
            self._mounts[process] = list(zip(directories, (each.access for each in volumes), strict=True))

    def written_by(self, process: P) -> list[Path]:
        """Return the directories that a live process can write to."""
        return [directory.host for directory, _ in self._mounts.get(process, ()) if directory.writable]

    def with_revoked_volumes(self) -> list[P]:
        """Return the live processes that have mounted a volume that is now revoked."""
        return [
            process
            for process, mounts in self._live_mounts()
            if any(access is not None and access.revoked for _, access in mounts)
        ]

    def _live_mounts(self) -> Iterator[tuple[P, Sequence[_Mount]]]:
        return ((process, given) for process, given in self._mounts.items() if process.reason is None)


async def local_volumes(directories: Sequence[tuple[str, Any]]) -> list[tuple[str, VolumeServer]]:
    """Resolve the (guest path, volume capability) pairs of a spawn request to this node's volumes.

    Raises:
        LocalError: a capability is not a volume of this node.
        LimitError: there are too many.
    """
    if len(directories) > MAX_DIRECTORIES:
        raise LimitError(
            f"too many directories for one process (maximum {MAX_DIRECTORIES})", limit="directories"
        )
    return [(path, await local_volume_of(volume)) for path, volume in directories]


async def local_volume_of(capability: Any) -> VolumeServer:
    """Return the volume that a capability refers to. Raises `LocalError` if it is not a local volume."""
    server = local(capability) if capability else None
    if server is None and capability:
        await capability.writable()  # a completed call guarantees that a promise has resolved
        server = local(capability)
    if not isinstance(server, VolumeServer):
        raise LocalError("a program can only be given volumes of the node that it runs on")
    return server


@contextlib.contextmanager
def reserve_volume(name: str, path: Path | str) -> Iterator[VolumeServer]:
    """Yield a volume for a local directory, and lock the directory so that no other node can use it.

    Args:
        name: the name of the volume.
        path: the directory.

    Raises:
        LocalError: the directory does not exist, or cannot be a volume.
    """
    from wetware.base.system.locks import CAN_LOCK, lock

    if not _VOLUME_NAME_PATTERN.fullmatch(name):
        raise LocalError(f"invalid volume name {name[:60]!r}: use 1 to 64 letters, digits, '_', '-' or '.'")
    root = resolve_host_path(path)
    if not root.is_dir():
        raise LocalError(f"cannot use {path} for the volume {name}: it is not a directory")
    check_grantable([root])
    if not CAN_LOCK:  # pragma: no cover - not on this system
        yield VolumeServer(root)
        return
    descriptor = os.open(root, os.O_RDONLY)
    try:
        if not lock(descriptor):
            raise LocalError(
                f"another node already uses {path} as a volume; give each node its own directory"
            )
        yield VolumeServer(root)
    finally:
        os.close(descriptor)
