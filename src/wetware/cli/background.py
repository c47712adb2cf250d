"""`ww start --detach`: fork a node, and exit once it has started or failed.

Invariants:

1. The node is forked after the options are parsed, and before any thread or event loop exists: neither would
   survive the fork.
2. Until the node has started, its output goes to this command's stderr, and its exit code becomes this
   command's. After that, the node writes to its log file.
3. Ctrl-C kills a node that has not started yet.
"""

from __future__ import annotations

import json
import os
import signal
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.cli.node_logs import NodeLog
from wetware.cli.results import Block, Text

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["BackgroundNode", "DetachedNode", "detach"]


@dataclass(frozen=True, slots=True)
class DetachedNode:
    """A node that has started in the background.

    Attributes:
        fields: the node's peer id, address, pid and log.
    """

    fields: dict[str, Any]
    exit_code: int = 0
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def output_blocks(self) -> list[Block]:
        """Return only the peer id, for use in scripts."""
        return [Text(self.fields["peer"])]

    def to_json(self) -> dict[str, object]:
        """Return the peer id, address, pid and log path."""
        return self.fields


class BackgroundNode:
    """The node process after forking into the background. It tells the parent when startup is complete."""

    def __init__(self, ready_fd: int) -> None:
        self._ready_fd = ready_fd
        self._log: NodeLog | None = None

    def report_started(self, peer: str, address: str, names: Iterable[str]) -> None:
        """Redirect output to the log file, and let the parent command exit."""
        self._log = NodeLog(peer, names)
        fields = {"peer": peer, "address": address, "pid": os.getpid(), "log": str(self._log.path)}
        os.write(self._ready_fd, json.dumps(fields).encode())
        os.close(self._ready_fd)

    def rotate_log_if_full(self) -> None:
        """Rotate the log file if it is full. Called after each line."""
        if self._log is not None:
            self._log.rotate()


def detach() -> BackgroundNode | DetachedNode:
    """Fork the node. Return a `BackgroundNode` in the child, or a `DetachedNode` in the parent.

    Raises:
        click.exceptions.Exit: the node could not start, and has printed the reason.
    """
    if not hasattr(os, "fork"):
        raise CommandError("background processes are not supported on this system: omit --detach")
    output_fd, output_write = os.pipe()
    ready_fd, ready_write = os.pipe()
    sys.stdout.flush()
    sys.stderr.flush()
    node = os.fork()
    if node == 0:
        os.setsid()
        nothing = os.open(os.devnull, os.O_RDONLY)
        for descriptor, standard in ((nothing, 0), (output_write, 1), (output_write, 2)):
            os.dup2(descriptor, standard)
        for descriptor in (nothing, output_fd, output_write, ready_fd):
            os.close(descriptor)
        return BackgroundNode(ready_write)
    os.close(output_write)
    os.close(ready_write)
    try:
        _relay_output(output_fd)
        with os.fdopen(ready_fd, "rb") as file:
            fields = file.read()
    except KeyboardInterrupt:
        os.kill(node, signal.SIGKILL)
        raise
    if fields:
        return DetachedNode(json.loads(fields))
    _, status = os.waitpid(node, 0)
    code = os.waitstatus_to_exitcode(status)
    raise click.exceptions.Exit(code if code > 0 else 128 - code)


def _relay_output(descriptor: int) -> None:
    """Copy the node's output to stderr until the node has started."""
    with os.fdopen(descriptor, "rb") as file:
        for line in file:
            sys.stderr.buffer.write(line)
            sys.stderr.buffer.flush()
