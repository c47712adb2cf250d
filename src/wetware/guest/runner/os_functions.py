"""Emulates `os` functions that WASI lacks, but that packages such as numpy and pytest call."""

from __future__ import annotations

import errno
import importlib
import operator
import os
import stat
import sys
import warnings
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.guest import host
from wetware.guest.runner import command_view, datagrams, library_path, listings
from wetware.guest.runner.file_control import open_descriptor_by_command, run_command

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import ModuleType

__all__ = ["MODULE_PATCHES", "install", "restore_umask", "user_id"]

_COMMAND_USER_ID: Final = 1000
"""The user of the shell's commands (`native/shell/layer.h`)."""
_OPEN_MAX: Final = 1024
_wasi_sysconf: Final = os.sysconf
_wasi_confstr: Final = os.confstr
_DEFAULT_PATH: Final = "/usr/local/bin:/usr/bin:/bin"
"""Where a snippet, which has no `PATH`, finds programs. libc's default lacks those that pip installs."""
_BLOCK_BYTES: Final = 512
_DEFAULT_UMASK: Final = 0o022
_C_LOCALES: Final = frozenset({"c", "posix", "c.utf-8", "c.utf8"})
_wasi_open, _wasi_mkdir, _wasi_access, _wasi_set_blocking = os.open, os.mkdir, os.access, os.set_blocking


def user_id() -> int:
    """Return the id of the process's user and group, which own all of its files."""
    return _COMMAND_USER_ID if command_view.is_enabled() else 0


def getlogin() -> str:
    """Return the name of the process's user."""
    import pwd

    return pwd.getpwuid(user_id()).pw_name


def chown(path: Any, uid: int, gid: int, *, dir_fd: int | None = None, follow_symlinks: bool = True) -> None:
    """Emulate `os.chown` for a system with only one user.

    When run as root, `tarfile` calls `os.chown` for each member that it extracts.
    """
    os.stat(path, dir_fd=dir_fd, follow_symlinks=follow_symlinks)
    if {operator.index(uid), operator.index(gid)} - {own := user_id(), -1}:
        raise PermissionError(errno.EPERM, f"a guest has only user {own} and group {own}", path)


# --- permission bits
_mask = _DEFAULT_UMASK


def umask(mask: int, /) -> int:
    """Set the umask (the permission bits that are cleared on new files), and return the previous umask."""
    global _mask
    run_command("/", "umask", mask := operator.index(mask) & 0o777)
    before, _mask = _mask, mask
    return before


def restore_umask() -> None:
    """Send the umask to the host of a resumed session."""
    if _mask != _DEFAULT_UMASK:
        umask(_mask)


def chmod(path: Any, mode: int, *, dir_fd: int | None = None, follow_symlinks: bool = True) -> None:
    """Change the permission bits of a file, given as a path or a descriptor."""
    if not follow_symlinks and stat.S_ISLNK(os.lstat(path, dir_fd=dir_fd).st_mode):
        raise NotImplementedError("chmod: follow_symlinks unavailable on this platform")
    run_command(path, "chmod", operator.index(mode) & 0o7777, dir_fd=dir_fd)


def _open(path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
    """Open a file, and return its descriptor. WASI's own function ignores `mode`."""
    descriptor = _wasi_open(path, flags, mode, dir_fd=dir_fd)
    if flags & os.O_CREAT and mode != 0o666:
        run_command(descriptor, "created", mode & 0o7777)
    return descriptor


def mkdir(path: Any, mode: int = 0o777, *, dir_fd: int | None = None) -> None:
    """Create a directory. WASI's own function ignores `mode`."""
    _wasi_mkdir(path, mode, dir_fd=dir_fd)
    if mode != 0o777:
        run_command(path, "created", mode & 0o1777, dir_fd=dir_fd)


def access(path: Any, mode: int, *, dir_fd: int | None = None, **options: bool) -> bool:
    """Return whether a file may be accessed. Even root can execute only files with an execute bit."""
    if not _wasi_access(path, mode, dir_fd=dir_fd, **options):
        return False
    needed = (mode & (os.R_OK | os.W_OK)) << 6 if host.IN_SUBPROCESS else 0  # `files/tree_permissions.py`
    if not (needed or mode & (os.W_OK | os.X_OK)):
        return True
    found = os.stat(path, dir_fd=dir_fd, follow_symlinks=options.get("follow_symlinks", True)).st_mode
    if mode & os.W_OK and (stat.S_ISREG(found) or stat.S_ISDIR(found)):
        try:
            run_command(path, "check-mount", dir_fd=dir_fd)
        except OSError as error:
            if error.errno == errno.EROFS:
                return False
    return not needed & ~found and (not mode & os.X_OK or stat.S_ISDIR(found) or bool(found & 0o111))


# --- pipes
def pipe() -> tuple[int, int]:
    """Create a pipe, and return its read end and its write end."""
    # O_APPEND makes `lseek` check for a pipe (`wasm/python/patches/libc_corrections.py`).
    reader = open_descriptor_by_command("pipe", os.O_RDONLY | os.O_APPEND)
    try:
        return reader, open_descriptor_by_command("write-end", os.O_WRONLY | os.O_APPEND, reader)
    except OSError:
        os.close(reader)
        raise


def mkfifo(path: Any, mode: int = 0o666, *, dir_fd: int | None = None) -> None:
    """Create a named pipe."""
    run_command(path, "mkfifo", operator.index(mode) & 0o7777, dir_fd=dir_fd)


def set_blocking(fd: int, blocking: bool, /) -> None:
    """Set a descriptor's blocking mode.

    The host must be told, because libc applies the mode only to sockets.
    """
    _wasi_set_blocking(fd, blocking)
    if stat.S_ISFIFO(os.fstat(fd).st_mode):
        run_command(fd, "blocking", bool(blocking))


def sysconf(name: str | int, /) -> int:
    """Return a limit of the system. libc knows no limit on open files."""
    return _OPEN_MAX if name == "SC_OPEN_MAX" else _wasi_sysconf(name)


def confstr(name: str | int, /) -> str | None:
    """Return a text of the system's configuration. `shutil.which` asks for "CS_PATH"."""
    return _DEFAULT_PATH if name == "CS_PATH" else _wasi_confstr(name)


def _statvfs(path: str | bytes | os.PathLike[str]) -> os.statvfs_result:
    """Emulate `os.statvfs` for a granted directory's disk, or for the in-memory files."""
    sizes = host.disk_space(os.path.realpath(os.fsdecode(path), strict=True))
    if sizes is None:
        raise OSError(errno.ENOTSUP, "disk usage statistics are not available for this directory", path)
    total, free = (size // _BLOCK_BYTES for size in sizes)
    return os.statvfs_result((_BLOCK_BYTES, _BLOCK_BYTES, total, free, free, 0, 0, 0, 0, 255))


def _warn_about_locales(module: Any) -> None:
    """Make `locale.setlocale` warn if libc accepts a locale name for which it has no locale data."""
    set_locale = module._setlocale  # noqa: SLF001 - the function that `setlocale` wraps

    def setlocale(category: int, name: str | None = None, /) -> Any:
        result = set_locale(category, name)
        if name and category != module.LC_CTYPE and set(name.lower().split(";")) - _C_LOCALES:
            message = f"a guest has only the C locale: numbers, dates and sorting will not follow {name!r}"
            warnings.warn(f"{message}; the package babel has other locales", RuntimeWarning, stacklevel=3)
        return result

    module._setlocale = setlocale  # noqa: SLF001 - as above


MODULE_PATCHES: Final[dict[str, Callable[[ModuleType], None]]] = {
    "asyncio.selector_events": datagrams.patch_event_loop,
    "inspect": library_path.patch_inspect,
    "locale": _warn_about_locales,
    "socket": datagrams.patch_socket,
    "sysconfig": library_path.patch_sysconfig,
}
"""Changes to standard modules that are applied when they are imported, by module name."""


def install() -> None:
    """Add this module's emulated functions to the `os` module."""
    system: Any = os
    system.getuid = system.geteuid = system.getgid = system.getegid = user_id
    system.getlogin, system.getgroups = getlogin, lambda: [user_id()]
    vars(errno)["errorcode"][errno.EPIPE] = "EPIPE"  # instead of ESHUTDOWN, which has the same number
    system.statvfs, system.mkfifo, system.sysconf = _statvfs, mkfifo, sysconf
    system.umask, system.pipe, system.set_blocking = umask, pipe, set_blocking
    system.open, system.mkdir, system.access = _open, mkdir, access
    system.scandir = listings.scandir
    system.defpath = system.path.defpath = _DEFAULT_PATH
    system.confstr = confstr
    system.chmod = system.fchmod = chmod
    system.chown = system.fchown = chown
    system.lchown = partial(chown, follow_symlinks=False)
    # `shutil.rmtree` looks here to decide whether it can protect itself against symbolic links.
    os.supports_dir_fd.update((_open, mkdir, access, chmod, chown))
    os.supports_fd.update((chmod, chown))
    for supported in (os.supports_effective_ids, os.supports_follow_symlinks):
        supported.update([access] if _wasi_access in supported else [])
    if "shutil" in sys.modules:  # it defines `disk_usage` only if it finds `os.statvfs` at its import
        importlib.reload(sys.modules["shutil"])
    for name, adapt in MODULE_PATCHES.items():
        if name in sys.modules:
            adapt(sys.modules[name])
