"""Passes a process's arguments, environment and granted directories to wasmtime's WASI."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from wetware.base.records import record
from wetware.errors import LocalError

if TYPE_CHECKING:
    from wetware.wasm.unsafe.store import Store

__all__ = ["Directory", "WasiSetup", "normalize_granted_directories"]


@record(frozen=True, slots=True)
class Directory:
    """A host directory that a process may use. Its parents and siblings remain inaccessible.

    Attributes:
        host: The directory's path on the host.
        guest: The directory's path in the guest; by default the host path.
        writable: Whether the guest may modify its content.
    """

    host: Path
    guest: str
    writable: bool = False

    def __init__(self, host: str | Path, guest: str | None = None, *, writable: bool = False) -> None:
        path = Path(host)
        if not path.is_dir():
            raise LocalError(f"{path} is not a directory, and only directories can be granted")
        seen = guest if guest is not None else str(host)
        resolved = path.resolve()
        _check_wasi_text(str(resolved), "path of a granted directory")
        _check_wasi_text(seen, "path of a granted directory")
        object.__setattr__(self, "host", resolved)
        object.__setattr__(self, "guest", seen)
        object.__setattr__(self, "writable", writable)


def normalize_granted_directories(
    dirs: Sequence[Directory] | Mapping[str, Any] | None,
) -> Sequence[Directory]:
    """Normalize a spawn's `dirs`, which is a sequence or a mapping keyed by guest path.

    Raises:
        LocalError: A value is not a local directory.
    """
    if not dirs:  # the common case; the mapping check takes ten times as long
        return ()
    if not isinstance(dirs, Mapping):
        return dirs
    found = []
    for path, given in dirs.items():
        if isinstance(given, Directory):
            found.append(Directory(given.host, path, writable=given.writable))
        elif isinstance(given, Path):
            found.append(Directory(given, path))
        else:
            raise LocalError(
                f"cannot grant {given!r} as the directory {path}: for a local process, pass a Dir, or a "
                "Path for read-only access"
            )
    return found


class WasiSetup:
    """The validated arguments, environment and directories of a process, ready to apply to its store."""

    __slots__ = ("_argv", "_env", "directories")

    def __init__(
        self, argv: Sequence[str], env: Mapping[str, str] | None = None, directories: Sequence[Directory] = ()
    ) -> None:
        self._argv = [_check_wasi_text(argument, "argument") for argument in argv]
        self._env = [
            (_check_wasi_text(name, "environment variable"), _check_wasi_text(value, "environment variable"))
            for name, value in (env or {}).items()
        ]
        for name in env or ():
            if not name or "=" in name:
                raise LocalError(f"invalid environment variable name {name!r}: it is empty or contains '='")
        self.directories = tuple(directories)
        for directory in self.directories:
            if not directory.host.is_dir():
                raise LocalError(f"{directory.host} no longer exists; grant another directory")

    def set_pid_arguments(self, pid: int, ppid: int) -> None:
        """Replace the first two arguments by the process's pid and its parent's pid."""
        self._argv[:2] = [str(pid).encode(), str(ppid).encode()]

    def has_only_program_name(self, name: str) -> bool:
        """Return whether `name` is the only argument, and there is no environment and no directory."""
        return self._argv == [name.encode()] and not self._env and not self.directories

    @property
    def arguments(self) -> list[str]:
        """All arguments, the program's own name first."""
        return [argument.decode() for argument in self._argv]

    @property
    def environment(self) -> list[tuple[str, str]]:
        """The names and values of the environment variables."""
        return [(name.decode(), value.decode()) for name, value in self._env]

    def apply(self, store: Store, *, reserved: int = 0) -> None:
        """Set a store's WASI state. Raises `LocalError` if a directory cannot be opened.

        Args:
            store: The store.
            reserved: The number of descriptors, starting at 3, that belong to host streams. Wasmtime also
                assigns descriptors to directories starting at 3, so the first directory is opened that many
                extra times. If a call with a reserved descriptor reaches wasmtime, it then accesses only a
                directory that the guest was granted anyway.
        """
        opened = (*self.directories[:1] * reserved, *self.directories)
        paths = [(str(each.host).encode(), each.guest.encode(), each.writable) for each in opened]
        if (failed := store.set_wasi(self._argv, self._env, paths)) is not None:
            raise LocalError(
                f"{opened[failed].host} cannot be opened; it was moved or became inaccessible after the grant"
            )


def _check_wasi_text(value: str, what: str) -> bytes:
    if "\0" in value:
        raise LocalError(f"the {what} {value!r} contains a NUL character, which WASI cannot pass")
    try:
        return value.encode()
    except UnicodeEncodeError:
        raise LocalError(f"the {what} {value!r} is not valid Unicode; WASI passes UTF-8 only") from None
