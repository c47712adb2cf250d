"""What the listings of jobs, services and functions share: the choice of accounts, and names for nodes."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Literal

from wetware.admin.nodes import NodeRow, given_names, replace_peer_ids
from wetware.cli.account_options import selects_accounts
from wetware.cli.connection_options import cluster_connection
from wetware.cli.exit_codes import ExitCode
from wetware.cli.render import note
from wetware.cli.results import Block, Fields, Result, Table, Text
from wetware.errors import BrokenError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping, Sequence

    from wetware.admin.accounts import Account
    from wetware.cluster_client import ClusterClient
    from wetware.work_methods import WorkMethods

__all__ = ["list_work", "with_node_names"]

_COLUMNS_WITH_NODES: Final = ("node", "process", "state", "end", "error", "last exit", "waiting", "waits for")
"""Other columns and fields hold users' keys and values, in which a peer id must stay as it is."""


@dataclass(frozen=True, slots=True)
class _Listing:
    blocks: Sequence[Block]
    fields: Callable[[], dict[str, object]]
    exit_code: int
    output_stream: Literal["stdout", "stderr"] = "stdout"

    def output_blocks(self) -> Sequence[Block]:
        return self.blocks

    def to_json(self) -> dict[str, object]:
        return self.fields()


async def _visible_nodes(client: ClusterClient) -> list[NodeRow]:
    with contextlib.suppress(WetwareError):  # the account may lack the grant `view`
        return [NodeRow.of(record) for record in await client.nodes()]
    return []


async def with_node_names(client: ClusterClient, result: Result) -> Result:
    """Return a result whose tables call nodes by their names, where they have one. Its JSON is unchanged."""
    names = given_names(await _visible_nodes(client))

    def cell(column: str, text: str) -> str:
        named = replace_peer_ids(text, names) if column in _COLUMNS_WITH_NODES else text
        return text if named == text else named  # an unchanged cell keeps its abbreviation

    def rename(block: Block) -> Block:
        if isinstance(block, Table):
            return Table(block.title, block.columns, [[*map(cell, block.columns, row)] for row in block.rows])
        if isinstance(block, Fields):
            return Fields([(name, cell(name, text)) for name, text in block.rows])
        return block

    return _Listing([*map(rename, result.output_blocks())], result.to_json, result.exit_code)


def _merge(results: Mapping[Account, Result], errors: Mapping[Account, str]) -> Result:
    """Join the accounts' tables, with a first column that names the account."""
    tables: dict[tuple[str, ...], list[Sequence[str]]] = {}
    texts: list[Block] = []
    for account, result in results.items():
        for block in result.output_blocks():
            if isinstance(block, Table):
                rows = tables.setdefault((block.title, "account", *block.columns), [])
                rows += [(str(account), *row) for row in block.rows]
            elif isinstance(block, Text):
                texts.append(Text(f"{account}: {block.text}"))

    def fields() -> dict[str, object]:
        return {
            "accounts": [account.to_json() | result.to_json() for account, result in results.items()],
            "unreadable": [account.to_json() | {"why": why} for account, why in errors.items()],
        }

    blocks = [*(Table(head[0], head[1:], rows) for head, rows in tables.items()), *texts]
    return _Listing(blocks, fields, ExitCode.FAILED if errors else ExitCode.OK)


def list_work(
    fetch: Callable[[WorkMethods], Awaitable[Result]],
    options: dict[str, Any],
    *,
    queue: str | None = None,
    service: str | None = None,
) -> Result:
    """Connect, and list the work of the caller or of the selected accounts.

    Args:
        fetch: lists the work of one account.
        options: the values of `account_options` and `client_options`.
        queue: makes `--all-accounts` skip the accounts that do not have this queue.
        service: likewise for a service.
    """
    who = options.pop("account")
    as_operator = selects_accounts(who, options.pop("all_accounts"))

    async def fetch_as_operator(client: ClusterClient) -> Result:
        from wetware.admin.accounts import AccountWork, accounts_with_work, find_account
        from wetware.admin.fleet import Fleet
        from wetware.admin.health import ClusterHealth
        from wetware.work.access import list_queues_and_services

        health = ClusterHealth(Fleet(client, await _visible_nodes(client), options["timeout"]))
        if who is not None:
            return await fetch(AccountWork(health, (await find_account(health, who)).id))
        results, errors = {}, {}
        for account in await accounts_with_work(health):
            work = AccountWork(health, account.id)
            try:
                queues, services = await work.call_with_record_store(list_queues_and_services)
                if queue in (None, *queues) and service in (None, *services):
                    results[account] = result = await fetch(work)
                    result.output_blocks()
            except BrokenError:
                raise
            except Exception as error:  # noqa: BLE001 - what one account has written must not hide the others
                results.pop(account, None)
                errors[account] = str(error)[:1000]
                note(f"cannot list the work of the account {account}: {errors[account]}")
        if not results and not errors:
            wanted = f"a queue {queue!r}" if queue else f"a service {service!r}" if service else "any work"
            note(f"no account has {wanted}")
        return _merge(results, errors)

    async def run() -> Result:
        async with cluster_connection(reconnect=True, **options) as client:
            client.request_timeout = options["timeout"]  # for each page, since a list can have any length
            return await with_node_names(
                client, await (fetch_as_operator(client) if as_operator else fetch(client))
            )

    return asyncio.run(run())
