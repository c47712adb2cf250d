"""Nodes in the background: `ww start --detach` ends when the node has started, or with the node's error.

Rules that hold here:

1. The node is a fork of this command, which has parsed the options. The fork comes before any thread or event
   loop: neither would survive it.
2. Until the node has started, its output appears on this command's stderr, and its exit code is this
   command's. From then on, the node writes to its log.
3. Ctrl-C ends a node that has not started yet.
"""

from __future__ import annotations

import json
import os
import signal
import sys
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

import click

from wetware.cli.command_error import CommandError
from wetware.cli.node_logs import NodeLog
from wetware.cli.results import Block, Text

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["Background", "Detached", "detach"]


@dataclass(frozen=True, slots=True)
class Detached:
    """A node that has started in the background.

    Attributes:
        facts: the node's peer id, address, pid and log.
    """

    facts: dict[str, Any]
    exit_code: int = 0
    stream: Literal["stdout", "stderr"] = "stdout"

    def blocks(self) -> list[Block]:
        """Return the peer id alone, for scripts."""
        return [Text(self.facts["peer"])]

    def to_json(self) -> dict[str, object]:
        """Return the facts."""
        return self.facts


class Background:
    """The node's side of the fork, through which it tells the command that it has started."""

    def __init__(self, told: int) -> None:
        self._told = told
        self._log: NodeLog | None = None

    def started(self, peer: str, address: str, names: Iterable[str]) -> None:
        """Write to the log from now on, and let the command end."""
        self._log = NodeLog(peer, names)
        facts = {"peer": peer, "address": address, "pid": os.getpid(), "log": str(self._log.path)}
        os.write(self._told, json.dumps(facts).encode())
        os.close(self._told)

    def written(self) -> None:
        """Begin a new log file if this one is full; called after each line."""
        if self._log is not None:
            self._log.rotate()


def detach() -> Background | Detached:
    """Fork the node. Returns a `Background` in the node, and a `Detached` in the command once the node runs.

    Raises:
        click.exceptions.Exit: the node could not start, and has printed the reason.
    """
    if not hasattr(os, "fork"):
        raise CommandError("background processes are not supported on this system: omit --detach")
    said, says = os.pipe()
    told, tells = os.pipe()
    sys.stdout.flush()
    sys.stderr.flush()
    node = os.fork()
    if node == 0:
        os.setsid()
        nothing = os.open(os.devnull, os.O_RDONLY)
        for descriptor, standard in ((nothing, 0), (says, 1), (says, 2)):
            os.dup2(descriptor, standard)
        for descriptor in (nothing, said, says, told):
            os.close(descriptor)
        return Background(tells)
    os.close(says)
    os.close(tells)
    try:
        _relay(said)
        with os.fdopen(told, "rb") as file:
            facts = file.read()
    except KeyboardInterrupt:
        os.kill(node, signal.SIGKILL)
        raise
    if facts:
        return Detached(json.loads(facts))
    _, status = os.waitpid(node, 0)
    code = os.waitstatus_to_exitcode(status)
    raise click.exceptions.Exit(code if code > 0 else 128 - code)


def _relay(descriptor: int) -> None:
    """Copy the node's output to stderr until the node has started."""
    with os.fdopen(descriptor, "rb") as file:
        for line in file:
            sys.stderr.buffer.write(line)
            sys.stderr.buffer.flush()
