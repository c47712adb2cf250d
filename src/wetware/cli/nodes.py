"""Nodes as a client knows them, and the conditions and names that select them.

Rules that hold here:

1. A name means one node or is an error, which lists the nodes that it could mean: no command ever acts on a
   node that was not meant.
2. Text that comes from a node is a claim: it is shown and compared, and never run.

Without I/O; the tests are in `tests/cli/test_cli_nodes.py`.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import click

from wetware.cli.command_error import CommandError
from wetware.cli.exit_codes import ExitCode
from wetware.client.core.placement import Candidate, Condition
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from wetware.schema.cluster_capnp import View_Record

__all__ = [
    "NoNodeError",
    "NodeRow",
    "Target",
    "find_node",
    "fits",
    "parse_condition",
    "parse_target",
    "short_names",
    "where_option",
]

OWN: Final = "ww."
COMMON: Final = "12D3KooW"
"""The common beginning of the peer ids of all Ed25519 keys; the rest distinguishes them."""
SHORTEST: Final = 6
"""The fewest characters of a node's short name."""


@dataclass(frozen=True, slots=True)
class NodeRow:
    """A node, as another node sees it.

    Attributes:
        peer: the peer id of the node.
        server: the random number that the node drew at its start.
        host: the name of its host.
        addresses: the addresses that the node states.
        meta: the metadata that the node's owner has set, `key=value` each.
        own: the metadata that wetware itself publishes, `ww.key=value` each.
    """

    peer: str
    server: int
    host: str
    addresses: tuple[str, ...] = ()
    meta: tuple[str, ...] = ()
    own: tuple[str, ...] = ()

    @classmethod
    def of(cls, record: View_Record) -> NodeRow:
        """Read a record of the view."""
        beat = record.heartbeat
        meta = tuple(beat.meta)
        return cls(
            record.peer,
            record.server,
            beat.host,
            tuple(entry.partition("=")[2] for entry in meta if entry.startswith("ww.addr=")),
            tuple(entry for entry in meta if not entry.startswith(OWN)),
            tuple(entry for entry in meta if entry.startswith(OWN)),
        )

    @property
    def has_store(self) -> bool:
        """Whether the node keeps a copy of a store that is in use. To ask another one would found a store."""
        from wetware.kv.core.group import Copy

        copy = Copy.of(self.own)
        return copy is not None and bool(copy.store) and not copy.empty

    @property
    def votes(self) -> bool:
        """Whether the node is one of those that decide on the store; earlier versions do not tell."""
        from wetware.kv.core.group import VOTER

        return VOTER in self.own

    @property
    def version(self) -> str:
        """The node's version of wetware, or "" if the node is too old to report it."""
        return next((entry.partition("=")[2] for entry in self.own if entry.startswith("ww.version=")), "")

    @property
    def tail(self) -> str:
        """The part of the peer id in which nodes differ."""
        return self.peer.removeprefix(COMMON)

    @property
    def candidate(self) -> Candidate:
        """The node as a candidate for placement."""
        return Candidate(self.peer, self.host, self.server, (*self.meta, *self.own))

    def to_json(self) -> dict[str, object]:
        """The row as JSON."""
        return {
            "peer": self.peer,
            "server": f"{self.server:016x}",
            "host": self.host,
            "version": self.version or None,
            "addresses": list(self.addresses),
            "meta": dict(entry.partition("=")[::2] for entry in self.meta),
        }


def parse_condition(text: str) -> Condition:
    """Read `KEY=VALUE` or `KEY=VALUE*`.

    Raises:
        click.UsageError: the text is no condition.
    """
    key, equals, value = text.partition("=")
    if key == "meta":  # ww ls --where meta=key=value says the same
        key, equals, value = value.partition("=")
    if not key or not equals:
        raise click.UsageError(f"invalid condition {text!r}: use KEY=VALUE, such as host=anna or gpu=yes")
    return Condition(key, value.removesuffix("*"), value.endswith("*"))


def fits(row: NodeRow, conditions: Iterable[Condition]) -> bool:
    """Whether a node is all of that."""
    return all(condition.holds(row.candidate) for condition in conditions)


def where_option(command: Callable[..., Any]) -> Callable[..., Any]:
    """Give a command `where`."""
    return click.option(
        "--where",
        multiple=True,
        metavar="KEY=VALUE",
        help="Only nodes whose peer, host, server or meta key has this value; VALUE* matches a prefix. "
        "Repeatable.",
    )(command)


class Target(NamedTuple):
    """A process by its pid, with or without its node.

    Attributes:
        pid: the pid.
        node: a name of the node; empty where none was given.
    """

    pid: int
    node: str = ""

    def __str__(self) -> str:
        return f"{self.pid}@{self.node}" if self.node else str(self.pid)


def parse_target(text: str) -> Target:
    """Read `PID` or `PID@NODE`.

    Raises:
        LocalError: the text has neither form.
    """
    number, at, node = text.partition("@")
    if not (number.isascii() and number.isdecimal()) or len(number) > 10 or (at and not node):
        raise LocalError(f"invalid process {text!r}: use PID or PID@NODE, such as 7@k3fWq9")
    pid = int(number)
    if not 1 < pid < 1 << 32:
        raise LocalError(f"pid {pid} is out of range: pids start at 2")
    return Target(pid, node)


class NoNodeError(CommandError):
    """No node of the cluster is called so."""


def find_node(name: str, rows: Iterable[NodeRow]) -> NodeRow:
    """The node that a name means.

    A whole peer id; the beginning of its tail (what follows 12D3KooW), or of its server number; or its host's
    name, or what it says of itself under `name`.

    Raises:
        NoNodeError: none.
        CommandError: several.
    """
    rows = list(rows)
    exact = [row for row in rows if name in (row.peer, row.tail, f"{row.server:016x}")]
    if exact:
        return exact[0]
    named = [row for row in rows if name == row.host or name in row.candidate.values("name")]
    begun = [row for row in rows if row.tail.startswith(name) or f"{row.server:016x}".startswith(name)]
    if name.startswith(COMMON):
        begun = [row for row in rows if row.peer.startswith(name)]
    for found in (named, begun):
        if len(found) == 1:
            return found[0]
    several = named or begun
    if several:
        short = short_names(rows)
        raise CommandError(
            f"{name!r} matches {len(several)} nodes: "
            + ", ".join(f"{short[row.peer]} ({row.host})" for row in several),
            exit_code=ExitCode.USAGE,
        )
    raise NoNodeError(
        f"no node of the cluster is called {name!r}",
        exit_code=ExitCode.USAGE,
        hint="`ww ls` lists the nodes; identify one by its host, its meta name, or a prefix of its id",
    )


def short_names(rows: Sequence[NodeRow]) -> dict[str, str]:
    """A short name for each node, by peer id: as much of the tail's beginning as tells it from all others."""
    tails = sorted(row.tail for row in rows)
    needed = dict.fromkeys(tails, SHORTEST)
    for one, other in pairwise(tails):
        same = next((i for i, (a, b) in enumerate(zip(one, other, strict=False)) if a != b), 0)
        for tail in (one, other):
            needed[tail] = max(needed[tail], same + 1)
    return {row.peer: row.tail[: needed[row.tail]] for row in rows}
