"""The logs of background nodes: `logs/PEER.log` in the data directory, with `PEER.names` next to it.

Invariants:

1. A log that reaches `MAX_LOG_BYTES` is renamed to `PEER.log.1`, replacing the previous one.
2. Only the logs of the last `MAX_LOGS` nodes are retained.
3. Only this user can read the directory and the files, because they contain peer ids and addresses.
"""

from __future__ import annotations

import contextlib
import os
import sys
import time
from typing import TYPE_CHECKING, Final

from wetware.admin.command_error import CommandError
from wetware.admin.nodes import PEER_ID_PREFIX
from wetware.cli.exit_codes import ExitCode
from wetware.cli.streams import escape_filter_for, write_and_flush

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

__all__ = ["MAX_LOGS", "MAX_LOG_BYTES", "NodeLog", "find_log", "log_directory", "show_file"]

MAX_LOG_BYTES: Final = 4 << 20
MAX_LOGS: Final = 20
_POLL_INTERVAL_SECONDS: Final = 0.2
"""How often to check a followed log for new lines."""


def log_directory() -> Path:
    """Return the log directory, which may not exist yet."""
    from wetware.cluster.keys.key_paths import data_path

    return data_path() / "logs"


class NodeLog:
    """The log file of this process's node, to which stdout and stderr are redirected.

    Attributes:
        path: the path of the log.
    """

    def __init__(self, peer: str, names: Iterable[str] = ()) -> None:
        """Open the log for appending, and remove the oldest logs.

        Args:
            peer: the node's peer id.
            names: the values of the node's `name` metadata.

        Raises:
            LocalError: the directory cannot be created, or other users can access it.
        """
        from wetware.base.system.private_directory import private_directory

        directory = private_directory(log_directory(), variable="WW_DATA", readable=False)
        self.path = directory / f"{peer}.log"
        self._open()
        if said := "\n".join(names):
            _node_names_path(self.path).touch(mode=0o600)
            _node_names_path(self.path).write_text(said, encoding="utf-8")
        for old in _list_logs_newest_first(directory)[MAX_LOGS:]:
            for path in (old, _rotated_path(old), _node_names_path(old)):
                path.unlink(missing_ok=True)

    def _open(self) -> None:
        descriptor = os.open(self.path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o600)
        for standard in (1, 2):
            os.dup2(descriptor, standard)
        os.close(descriptor)

    def rotate(self) -> None:
        """Start a new file if this one is full."""
        with contextlib.suppress(OSError):  # a full disk must not stop the node
            if os.fstat(2).st_size >= MAX_LOG_BYTES:
                self.path.replace(_rotated_path(self.path))
                self._open()


def find_log(name: str) -> Path:
    """Find a log by node name, or by a prefix of the peer id, whose leading `12D3KooW` is optional.

    If several nodes have the same name, the newest log is used.

    Raises:
        CommandError: no log matches (127), or several do.
    """
    directory = log_directory()
    known = _list_logs_newest_first(directory)
    paths = [path for path in known if path.stem.startswith((name, PEER_ID_PREFIX + name))]
    for path in known:
        with contextlib.suppress(OSError):  # earlier versions wrote no names file
            if name in _node_names_path(path).read_text(encoding="utf-8").split("\n"):
                return path
    if len(paths) > 1:
        raise CommandError(
            f"{name!r} matches {len(paths)} nodes: {', '.join(path.stem for path in paths)}",
            exit_code=ExitCode.USAGE,
        )
    if not paths:
        there = f"the latest log in {directory} is from {known[0].stem}" if known else f"{directory} has none"
        raise CommandError(
            f"there is no log for the node {name!r}",
            exit_code=ExitCode.NOT_FOUND,
            hint=f"only nodes started with `ww start --detach` write a log; {there}",
        )
    return paths[0]


def show_file(path: Path, *, follow: bool, raw: bool) -> None:
    """Copy a log to stdout.

    Args:
        path: the path of the log.
        follow: whether to keep printing new lines until Ctrl-C.
        raw: whether escape sequences reach a terminal.
    """
    stream = sys.stdout.buffer
    clean = None if raw else escape_filter_for(stream)
    while True:
        with path.open("rb") as file:
            while True:
                if content := file.read(1 << 16):
                    write_and_flush(stream, content if clean is None else clean.feed(content))
                    continue
                if not follow:
                    return
                if path.exists() and path.stat().st_ino != os.fstat(file.fileno()).st_ino:
                    break  # the log was rotated: open the new file
                time.sleep(_POLL_INTERVAL_SECONDS)


def _rotated_path(path: Path) -> Path:
    return path.with_name(path.name + ".1")


def _node_names_path(path: Path) -> Path:
    return path.with_suffix(".names")


def _list_logs_newest_first(directory: Path) -> list[Path]:
    found = []
    for path in directory.glob("*.log") if directory.is_dir() else ():
        with contextlib.suppress(OSError):  # another node has just removed it
            found.append((path.stat().st_mtime, path))
    return [path for _, path in sorted(found, reverse=True)]
