"""The constants of WASI preview 1: error codes, file types, rights, and every function's signature.

Source: the witx files of `wasi_snapshot_preview1`.
"""

from __future__ import annotations

from typing import Final

MODULE_NAME: Final = "wasi_snapshot_preview1"

# errno
SUCCESS: Final = 0
E2BIG: Final = 1
EACCES: Final = 2
EAGAIN: Final = 6
EBADF: Final = 8
EBUSY: Final = 10
EEXIST: Final = 20
EFAULT: Final = 21
EFBIG: Final = 22
EINVAL: Final = 28
EIO: Final = 29
EISDIR: Final = 31
ELOOP: Final = 32
EMFILE: Final = 33
ENAMETOOLONG: Final = 37
ENOENT: Final = 44
ENOMEM: Final = 48
ENOSPC: Final = 51
ENOSYS: Final = 52
ENOTCONN: Final = 53
ENOTDIR: Final = 54
ENOTEMPTY: Final = 55
ENOTSOCK: Final = 57
ENOTSUP: Final = 58
EPERM: Final = 63
EPIPE: Final = 64
EROFS: Final = 69
ESPIPE: Final = 70
EXDEV: Final = 75

# filetype
FILETYPE_UNKNOWN: Final = 0
FILETYPE_CHARACTER_DEVICE: Final = 2
FILETYPE_DIRECTORY: Final = 3
FILETYPE_REGULAR: Final = 4
FILETYPE_SOCKET_STREAM: Final = 6
FILETYPE_SYMBOLIC_LINK: Final = 7

# fdflags
FDFLAGS_APPEND: Final = 1
FDFLAGS_DSYNC: Final = 2
FDFLAGS_NONBLOCK: Final = 4
FDFLAGS_SYNC: Final = 16

# rights
RIGHT_FD_READ: Final = 1 << 1
RIGHT_FD_FDSTAT_SET_FLAGS: Final = 1 << 3
RIGHT_FD_WRITE: Final = 1 << 6
RIGHT_FD_FILESTAT_GET: Final = 1 << 21
RIGHT_POLL_FD_READWRITE: Final = 1 << 27
RIGHT_SOCK_SHUTDOWN: Final = 1 << 28
RIGHT_SOCK_ACCEPT: Final = 1 << 29

# sock_shutdown
SDFLAGS_RD: Final = 1
SDFLAGS_WR: Final = 2

# fd_prestat_get
PREOPENTYPE_DIR: Final = 0

# poll_oneoff
EVENTTYPE_CLOCK: Final = 0
EVENTTYPE_FD_READ: Final = 1
EVENTTYPE_FD_WRITE: Final = 2
SUBCLOCK_ABSTIME: Final = 1
CLOCK_REALTIME: Final = 0
CLOCK_MONOTONIC: Final = 1
EVENT_HANGUP: Final = 1

# The table of host functions for core modules. "wide" is an i64, and every other kind of parameter an i32.
# All functions but proc_exit return an errno. A pointer and a length are checked against the memory at each
# access.
_TABLE: Final = {
    "args_get": "pointer pointer",
    "args_sizes_get": "pointer pointer",
    "environ_get": "pointer pointer",
    "environ_sizes_get": "pointer pointer",
    "clock_res_get": "number pointer",
    "clock_time_get": "number wide pointer",
    "fd_advise": "fd wide wide number",
    "fd_allocate": "fd wide wide",
    "fd_close": "fd",
    "fd_datasync": "fd",
    "fd_fdstat_get": "fd pointer",
    "fd_fdstat_set_flags": "fd number",
    "fd_fdstat_set_rights": "fd wide wide",
    "fd_filestat_get": "fd pointer",
    "fd_filestat_set_size": "fd wide",
    "fd_filestat_set_times": "fd wide wide number",
    "fd_pread": "fd vectors vector_count wide pointer",
    "fd_prestat_get": "fd pointer",
    "fd_prestat_dir_name": "fd pointer length",
    "fd_pwrite": "fd vectors vector_count wide pointer",
    "fd_read": "fd vectors vector_count pointer",
    "fd_readdir": "fd pointer length wide pointer",
    "fd_renumber": "fd fd",
    "fd_seek": "fd wide number pointer",
    "fd_sync": "fd",
    "fd_tell": "fd pointer",
    "fd_write": "fd vectors vector_count pointer",
    "path_create_directory": "fd path length",
    "path_filestat_get": "fd number path length pointer",
    "path_filestat_set_times": "fd number path length wide wide number",
    "path_link": "fd number path length fd path length",
    "path_open": "fd number path length number wide wide number pointer",
    "path_readlink": "fd path length pointer length pointer",
    "path_remove_directory": "fd path length",
    "path_rename": "fd path length fd path length",
    "path_symlink": "path length fd path length",
    "path_unlink_file": "fd path length",
    "poll_oneoff": "subscriptions pointer subscription_count pointer",
    "proc_exit": "number",
    "proc_raise": "number",
    "random_get": "pointer length",
    "sched_yield": "",
    "sock_accept": "fd number pointer",
    "sock_recv": "fd vectors vector_count number pointer pointer",
    "sock_send": "fd vectors vector_count number pointer",
    "sock_shutdown": "fd number",
}
PARAMETERS: Final = {name: tuple(kinds.split()) for name, kinds in _TABLE.items()}


def signature(kinds: tuple[str, ...]) -> str:
    """Return the WebAssembly type of each parameter: "i" for i32 and "l" for i64."""
    return "".join("l" if kind == "wide" else "i" for kind in kinds)


SIGNATURES: Final = {name: signature(kinds) for name, kinds in PARAMETERS.items()}

MAX_TRANSFER_BYTES: Final = 256 * 1024
"""The maximum number of bytes per read or write of a stream. The guest's libc calls again for the rest."""
MAX_SUBSCRIPTIONS: Final = 1024
LIMITS: Final = {"vector_count": 1024, "subscription_count": MAX_SUBSCRIPTIONS + 1}
"""The value to which a larger argument of a kind is reduced. `poll_oneoff` refuses the reduced count."""

# descriptors: the standard streams, then the channel to the host, if any, and the connection accepted there
CHANNEL_DESCRIPTOR: Final = 3
REQUEST_STREAM_KEY: Final = -1
"""The key of a web application's request stream. The guest has no descriptor for it."""
ACCEPTED_CONNECTION: Final = 1 << 20

# The functions that wasmtime implements natively. None of them blocks, or reaches outside the store.
FUNCTIONS_PROVIDED_BY_WASMTIME: Final = frozenset(
    {
        "args_get",
        "args_sizes_get",
        "environ_get",
        "environ_sizes_get",
        "clock_res_get",
        "clock_time_get",
    }
)
