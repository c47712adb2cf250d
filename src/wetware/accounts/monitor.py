"""Reports the state of durable work to an account: `accounts.capnp:Monitor`.

An account sees its own work. An operator (an account with the grant "all") sees the work of every account.
This reveals nothing new, because "all" includes `peering`, which lets the operator act as any account. The
policy is checked at each call. Tests: `tests/accounts/test_monitor.py`.
"""

from __future__ import annotations

import asyncio
import json
import time
from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Any, Final

from wetware.accounts.sandbox_report import sandbox_page, sandboxes_after
from wetware.errors import RemoteError
from wetware.kept.node.ledger import Address
from wetware.kv.client import Store
from wetware.kv.internal_records import InternalRecords
from wetware.schema.accounts_capnp import Monitor_Server
from wetware.work.core.records import JOBS_GRANT, WORK_PREFIX
from wetware.work.monitor.reports import Query, list_page, overview

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.cluster.core.lost_nodes import LostNodes
    from wetware.cluster.core.policy import Policy
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.guest_sessions import Guests
    from wetware.kv.cluster_store import ClusterStore
    from wetware.schema.accounts_capnp import Monitor_LostNodesResults_Fields
    from wetware.services.blobs.store import BlobStore
    from wetware.work.extension import WorkExtension

__all__ = ["MonitorServer"]

_OPERATOR_REPORTS: Final = ("named accounts", "accounts with work", "processes", "blobs")
"""The kinds of `Monitor.list` that have one row per account, and no pages. The last two cover one node."""


class MonitorServer(Monitor_Server):
    """Serves the monitoring reports that one account is allowed to see.

    Args:
        guests: the node's processes and blobs.
        store: the key-value store.
        work: the node's durable work extension.
        policy: the login policy.
        account: the account that has logged in.
        introduced: True if the session was opened through another node rather than by a direct login, so that
            a program may have requested it. Such a session never has operator rights.
        awaited_seeds, lost_nodes: see `ClusterContext`.
    """

    __slots__ = (
        "_account",
        "_awaited_seeds",
        "_guests",
        "_introduced",
        "_lost_nodes",
        "_policy",
        "_store",
        "_work",
    )

    def __init__(
        self,
        guests: Guests,
        store: ClusterStore,
        work: WorkExtension,
        policy: Policy,
        account: PeerId,
        *,
        introduced: bool,
        awaited_seeds: Callable[[], Sequence[str]],
        lost_nodes: LostNodes,
    ) -> None:
        self._lost_nodes = lost_nodes
        self._awaited_seeds = awaited_seeds
        self._guests = guests
        self._store = store
        self._work = work
        self._policy = policy
        self._account = account
        self._introduced = introduced

    def _account_to_report(self, wanted: str = "") -> str | None:
        """Return the one account whose work to report to the caller, or None to report on all accounts."""
        grant = self._policy.decide(self._account)
        # A leash restricts the reads of the records, and these reports would bypass it.
        if JOBS_GRANT not in grant or JOBS_GRANT in grant.leashes:
            raise RemoteError(
                f"the account {self._account} needs the grant {JOBS_GRANT!r}, "
                "with no leash (usage rules) attached"
            )
        if wanted not in ("", str(self._account)):
            self._require_operator()
        if self._is_operator():
            return wanted or None
        return str(self._account)

    def _require_operator(self) -> None:
        if not self._is_operator():
            direct = ", and a direct connection to this node," if self._introduced else ""
            raise RemoteError(
                f"the account {self._account} needs the grant 'all'{direct} to see other accounts' work"
            )

    def _require_view(self) -> None:
        grant = self._policy.decide(self._account)
        if "view" not in grant or "view" in grant.leashes:
            raise RemoteError(f"the account {self._account} needs the grant 'view', with no leash")

    def _is_operator(self) -> bool:
        return self._policy.decide(self._account).is_operator(introduced=self._introduced)

    async def _operator_report(self, kind: str) -> Sequence[dict[str, object]]:
        self._require_operator()
        if kind == "named accounts":
            return [{"account": str(account)} for account in self._policy.names.values()]
        if kind == "accounts with work":
            return await _accounts_with_work(Store(self._store.service.internal_handle(WORK_PREFIX)))
        if kind == "blobs":
            return await asyncio.to_thread(_count_blobs, (await self._guests.blobs.ensure_open()).store)
        pids = defaultdict(list)
        for pid, account in self._guests.process_owners().items():
            pids[account].append(pid)
        return [{"account": account, "pids": each} for account, each in pids.items()]

    def _reply(self, report: dict[str, Any]) -> Any:
        names = {str(account): name for name, account in self._policy.names.items()}
        for row in report["rows"]:
            row["owner"] = names.get(row["account"], "")
        return {"json": json.dumps(report)}

    async def overview(self, *, context: Any) -> Any:
        scope = self._account_to_report()
        return self._reply(overview(await self._work.index_follower.index(), scope, time.time()))

    async def list(
        self,
        *,
        kind: str,
        account: str,
        name: str,
        state: str,
        search: str,
        offset: int,
        sort: str,
        context: Any,
    ) -> Any:
        if kind in _OPERATOR_REPORTS:
            return self._reply({"rows": await self._operator_report(kind)})
        if kind == "silent seeds":
            self._require_view()  # which shows the nodes' addresses too
            return {"json": json.dumps({"rows": [{"seed": seed} for seed in self._awaited_seeds()]})}
        if kind == "bucket":
            from wetware.kv.bucket.report import bucket_report

            if not self._policy.decide(self._account).everything:
                raise RemoteError(f"the account {self._account} needs the grant 'all' to see the blob store")
            return {"json": json.dumps({"rows": [await bucket_report(self._store)]})}
        if kind == "account":  # only its name
            return self._reply(
                {"rows": [{"account": self._account_to_report(account or str(self._account))}]}
            )
        query = Query(kind, self._account_to_report(account), name, state, search, offset, sort)
        if report := {"sandboxes": sandbox_page, "sandboxes after": sandboxes_after}.get(kind):
            if not self._store.exists:  # reading would create a store
                return self._reply({"rows": [], "total": 0})
            page = await report(InternalRecords(self._store.service), query)
        else:
            page = list_page(await self._work.index_follower.index(), query, time.time())
        return self._reply({**page, "sort": sort} if sort else page)

    async def work(self, *, account: str, context: Any) -> Any:
        records, blobs = self._work.record_and_blob_capabilities(
            self._account_to_report(account) or str(self._account)
        )
        return {"records": records, "blobs": blobs}

    async def kill_sandbox(self, *, account: str, sandbox: str, context: object) -> None:
        address = Address(self._account_to_report(account) or str(self._account), sandbox)
        if self._store.exists:  # nodes watch these keys, and then end its process and free its saves
            await InternalRecords(self._store.service).delete(address.record, address.holder, address.state)

    async def lost_nodes(self, *, context: object) -> Monitor_LostNodesResults_Fields:
        self._require_view()
        return {"json": json.dumps([each._asdict() for each in self._lost_nodes.list()])}

    async def dismiss_node(self, *, peer: str, context: object) -> None:
        if not self._is_operator():
            raise RemoteError(f"the account {self._account} needs the grant 'all', and a direct connection")
        self._lost_nodes.dismiss(peer)

    async def clock(self, *, context: Any) -> Any:
        return {"time": time.time()}


async def _accounts_with_work(records: Store) -> list[dict[str, object]]:
    """Read one record of each account. The index of work could still lack a new account."""
    rows: list[dict[str, object]] = []
    after = ""
    while page := (await records.capability.list(prefix="", after=after, limit=1)).items:
        account = page[0].key.partition("/")[0]
        rows.append({"account": account})
        after = f"{account}0"  # "0" follows "/", so this skips the account's other records
    return rows


def _count_blobs(store: BlobStore) -> list[dict[str, object]]:
    """Return the number and size of each account's blobs, but not their names or CIDs, which are private."""
    counts, sizes = Counter[str](), Counter[str]()
    for cid, holds in store.all_holds():
        if (blob := store.blob_info(cid)) is not None:
            for owner in {hold.owner for hold in holds}:
                counts[owner] += 1
                sizes[owner] += blob.size
    return [{"account": owner, "count": count, "size": sizes[owner]} for owner, count in counts.items()]
