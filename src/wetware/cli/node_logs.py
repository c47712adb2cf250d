"""The logs of nodes in the background: `logs/PEER.log` in the data directory, and `PEER.names` beside it.

Rules that hold here:

1. A full log, of `LARGEST` bytes, becomes `PEER.log.1`, in place of the one before.
2. The logs of the last `KEPT` nodes are kept.
3. Only this user can read the directory and the files: they name peers and addresses.
"""

from __future__ import annotations

import contextlib
import os
import sys
import time
from typing import TYPE_CHECKING, Final

from wetware.cli.command_error import CommandError
from wetware.cli.exit_codes import ExitCode
from wetware.cli.nodes import COMMON
from wetware.cli.streams import filtered, put

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

__all__ = ["KEPT", "LARGEST", "NodeLog", "find_log", "log_directory", "show_file"]

LARGEST: Final = 4 << 20
KEPT: Final = 20
_LOOK: Final = 0.2
"""Seconds between two looks whether a log has grown."""


def log_directory() -> Path:
    """The directory of the logs, which may not exist yet."""
    from wetware.cluster.keys.key_paths import data_path

    return data_path() / "logs"


class NodeLog:
    """The log of this process's node, which takes the place of stdout and stderr.

    Attributes:
        path: the path of the log.
    """

    def __init__(self, peer: str, names: Iterable[str] = ()) -> None:
        """Open the log for appending, and remove the oldest logs.

        Args:
            peer: the peer id of the node.
            names: the names of the node, from its metadata `name`.

        Raises:
            LocalError: the directory cannot be made, or is open to others.
        """
        from wetware.base.private_directory import private_directory

        directory = private_directory(log_directory(), variable="WW_DATA", readable=False)
        self.path = directory / f"{peer}.log"
        self._open()
        if said := "\n".join(names):
            _names(self.path).touch(mode=0o600)
            _names(self.path).write_text(said, encoding="utf-8")
        for old in _newest_first(directory)[KEPT:]:
            for path in (old, _before(old), _names(old)):
                path.unlink(missing_ok=True)

    def _open(self) -> None:
        descriptor = os.open(self.path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o600)
        for standard in (1, 2):
            os.dup2(descriptor, standard)
        os.close(descriptor)

    def rotate(self) -> None:
        """Begin a new file if this one is full."""
        with contextlib.suppress(OSError):  # a full disk is no reason to end a node
            if os.fstat(2).st_size >= LARGEST:
                self.path.replace(_before(self.path))
                self._open()


def find_log(name: str) -> Path:
    """Find a log by the node's name, or by the beginning of its peer id, with or without 12D3KooW.

    Of several nodes with the same name, the latest log counts.

    Raises:
        CommandError: there is no such log (127), or there are several.
    """
    directory = log_directory()
    known = _newest_first(directory)
    paths = [path for path in known if path.stem.startswith((name, COMMON + name))]
    for path in known:
        with contextlib.suppress(OSError):  # an earlier version has kept no names
            if name in _names(path).read_text(encoding="utf-8").split("\n"):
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
    """Write a log to stdout; with `follow`, go on with new lines until Ctrl-C.

    Args:
        path: the path of the log.
        follow: whether to wait for new lines.
        raw: whether escape sequences reach a terminal.
    """
    stream = sys.stdout.buffer
    clean = None if raw else filtered(stream)
    while True:
        with path.open("rb") as file:
            while True:
                if content := file.read(1 << 16):
                    put(stream, content if clean is None else clean.feed(content))
                    continue
                if not follow:
                    return
                if path.exists() and path.stat().st_ino != os.fstat(file.fileno()).st_ino:
                    break  # the file was full, and the log goes on in a new one
                time.sleep(_LOOK)


def _before(path: Path) -> Path:
    return path.with_name(path.name + ".1")


def _names(path: Path) -> Path:
    return path.with_suffix(".names")


def _newest_first(directory: Path) -> list[Path]:
    found = []
    for path in directory.glob("*.log") if directory.is_dir() else ():
        with contextlib.suppress(OSError):  # another node has just removed it
            found.append((path.stat().st_mtime, path))
    return [path for _, path in sorted(found, reverse=True)]
