"""An operator's view of other accounts. The nodes decide who is an operator (`accounts/monitor.py`)."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from wetware.admin.command_error import CommandError, ExitCode
from wetware.cluster.keys.identity import PeerId
from wetware.errors import LocalError, WetwareError
from wetware.kv.client import Store
from wetware.services.blobs.client import Blobs
from wetware.work.access import ClientAccess
from wetware.work_methods import WorkMethods

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable

    from wetware.admin.fleet import UnreachableNode
    from wetware.admin.health import ClusterHealth
    from wetware.admin.nodes import NodeRow
    from wetware.base.versions import Version
    from wetware.schema.accounts_capnp import Monitor
    from wetware.work.access import Access

__all__ = ["Account", "AccountWork", "accounts_with_work", "find_account", "named_account", "process_owners"]

T = TypeVar("T")


class Account(NamedTuple):
    """An account's peer id, and its name in the policy, which may be empty."""

    id: str
    name: str = ""

    def __str__(self) -> str:
        return self.name or self.id

    def to_json(self) -> dict[str, object]:
        """Return the fields that identify the account in a listing."""
        return {"account": self.id or None, "account_name": self.name or None}


class AccountWork(WorkMethods):
    """Another account's jobs, services and functions, and an `Access` to their records."""

    def __init__(self, health: ClusterHealth, account: str) -> None:
        self._health = health
        self._account = account

    def _work_access(self) -> Access:
        return self

    async def call_with_record_store(self, call: Callable[[Store], Awaitable[T]], /) -> T:
        async def via_monitor(monitor: Monitor) -> T:
            return await call(Store((await monitor.work(account=self._account)).records))

        return await self._health.call_monitor(via_monitor)

    async def blobs(self, call: Callable[[Blobs], Awaitable[T]], /) -> T:
        async def via_monitor(monitor: Monitor) -> T:
            return await call(Blobs((await monitor.work(account=self._account)).blobs))

        return await self._health.call_monitor(via_monitor)

    async def require_version(self, needs: Version, feature: str, /) -> None:
        await ClientAccess(self._health.fleet.client).require_version(needs, feature)

    async def refusal_reason(self, _spec: object, /) -> str:
        return ""  # operators declare no work for others


async def _list_accounts(health: ClusterHealth, kind: str, account: str = "") -> list[Account]:
    return [Account(row["account"], row["owner"]) for row in await health.account_report(kind, account)]


async def accounts_with_work(health: ClusterHealth) -> list[Account]:
    """Return the accounts that have queues, services or functions, sorted by name."""
    return sorted(await _list_accounts(health, "accounts with work"), key=str)


async def find_account(health: ClusterHealth, who: str) -> Account:
    """Return the account with this name or id. An id need not be in the policy."""
    for account in await _list_accounts(health, "named accounts"):
        if who in account:
            return account
    try:
        return Account(str(PeerId.parse(who)))
    except LocalError:
        raise CommandError(
            f"no account is named {who!r}", hint="`ww account ls` lists them", exit_code=ExitCode.NOT_FOUND
        ) from None


async def named_account(health: ClusterHealth, account: str) -> Account:
    """Return the account with this id, without a name if the node refuses to tell."""
    with contextlib.suppress(WetwareError):
        return (await _list_accounts(health, "account", account))[0]
    return Account(account)


async def process_owners(
    health: ClusterHealth, nodes: Iterable[NodeRow]
) -> tuple[dict[tuple[str, int], Account], list[UnreachableNode]]:
    """Return the account of each process by peer id and pid, and the nodes that did not tell."""
    found, silent = await health.account_reports_by_node("processes", nodes)
    return {
        (peer, pid): Account(row["account"], row["owner"])
        for peer, rows in found.items()
        for row in rows
        for pid in row["pids"]
    }, silent
