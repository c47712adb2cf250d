"""`ww kv status` and `ww kv remove`: the members of the embedded store."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Literal

import click

from wetware.admin.command_error import CommandError
from wetware.admin.kv_status import MemberStatus, Status, read_status
from wetware.base.units import format_size
from wetware.cli.app import json_option
from wetware.cli.connection_options import client_options, cluster_query
from wetware.cli.exit_codes import ExitCode
from wetware.cli.results import Block, SilentResult, Table, Text
from wetware.kv.core.group import EXTERNAL_STORES

if TYPE_CHECKING:
    from collections.abc import Sequence


__all__ = ["StatusResult", "remove", "status"]

_VOTE_NOTES: Final = {
    "yes": "has --vote, so it may vote even if it cannot be dialled",
    "no": "has --no-vote",
    "undialable": "cannot be dialled, so it is chosen as a voter only with --vote",
}
_TWO_VOTERS_WARNING: Final = (
    "warning: unless a third node joins, the store needs both of its remaining voters: to retire one of "
    "them, run `ww kv remove` before you stop it"
)


@dataclass(frozen=True, slots=True)
class StatusResult(Status):
    """The result of `ww kv status`."""

    output_stream: Literal["stdout", "stderr"] = "stdout"

    @property
    def exit_code(self) -> int:
        """0 even if the status lists problems."""
        return ExitCode.OK

    def output_blocks(self) -> Sequence[Block]:
        """Return a table of the store's members, followed by any problems."""
        warnings = [Text(f"warning: {problem}") for problem in self.problems]
        if self.store in EXTERNAL_STORES:
            members = [(row["name"], row["role"], "yes" if row["reachable"] else "no") for row in self.nodes]
            title = f"the store is in {EXTERNAL_STORES[self.store]}"
            return [Table(title, ("member", "role", "reachable"), members), *warnings]
        rows = [_table_cells(row) for row in self.nodes]
        voters = [row["reachable"] for row in self.nodes if row["role"] in ("leader", "voter")]
        if not all(voters):
            warnings.append(Text(f"warning: only {sum(voters)} of {len(voters)} voters are reachable"))
        columns = ("node", "member", "role", "reachable", "lag", "version", "keys", "size")
        table = Table(f"store {self.store}" if self.store else "no store yet", columns, rows)
        notes = [
            Text(f"{row['name'] or row['peer']} {note}")
            for row in self.nodes
            if (note := _VOTE_NOTES.get(row.get("vote", "")))
        ]
        return [table, *notes, *warnings]

    def to_json(self) -> dict[str, object]:
        """Return all fields of the status as JSON."""
        return {"store": self.store, "nodes": list(self.nodes), "problems": list(self.problems)}


def _table_cells(row: MemberStatus) -> tuple[str, ...]:
    identity = (row["name"] or row["peer"] or "-", row["member"] or "-", row["role"])
    if not row["reachable"]:
        return (*identity, "refused" if "refused" in row else "no", "-", "-", "-", "-")
    return (
        *identity,
        "yes",
        *(str(row[name]) for name in ("lag", "revision", "keys")),
        format_size(row["bytes"]),
    )


@click.command(short_help="Show the members of the store.", epilog="Example: ww kv status --json")
@client_options
@json_option
def status(**options: Any) -> StatusResult:
    """Show each replica's role, size and lag (in log entries), and any old replicas that were set aside."""
    from wetware.kv import store_of

    async def request() -> Status:
        async with cluster_query(**options) as client:
            return await read_status(store_of(client.session))

    found = asyncio.run(request())
    return StatusResult(found.store, found.nodes, found.problems)


def _find_member_id(name: str, nodes: Sequence[MemberStatus]) -> int:
    from wetware.admin.nodes import PEER_ID_PREFIX

    members = [row for row in nodes if row["role"] in ("leader", "voter", "learner")]
    found = [row for row in members if name in (row["name"], row["peer"], row["member"])]
    found = found or [row for row in members if row["peer"].startswith((name, PEER_ID_PREFIX + name))]
    if len(found) != 1 or not name:
        raise CommandError(
            f"{name!r} matches {len(found)} members of the store",
            exit_code=ExitCode.USAGE,
            hint="pass a member id from `ww kv status`",
        )
    return int(found[0]["member"], 16)


@click.command(short_help="Remove a member from the store.", epilog="Example: ww kv remove anna")
@click.argument("node")
@client_options
@json_option
def remove(*, node: str, **options: Any) -> SilentResult:
    """Remove NODE (a name, peer id or member id) from the store's Raft group.

    If the node is still running, it sets its replica aside. It rejoins as a new member if the store needs
    one.
    """
    from wetware.kv import store_of

    async def request() -> None:
        async with cluster_query(writes=True, **options) as client:
            store = store_of(client.session)
            found = await read_status(store)
            # For an external store, the node responds with the right advice.
            member = 0 if found.store in EXTERNAL_STORES else _find_member_id(node, found.nodes)
            await store.capability.remove_member(member=member)
            left = [row for row in found.nodes if row["member"] != f"{member:x}"]
            if sum(row["role"] in ("leader", "voter") for row in left) == len(left) == 2:
                click.echo(_TWO_VOTERS_WARNING, err=True)

    asyncio.run(request())
    return SilentResult()
