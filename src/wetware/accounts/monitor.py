"""Reports the state of durable work to an account: `accounts.capnp:Monitor`.

An account sees its own work. An operator (an account with the grant "all") sees the work of every account.
This reveals nothing new, because "all" includes `peering`, which lets the operator act as any account. The
policy is checked at each call. Tests: `tests/accounts/test_monitor.py`.
"""

from __future__ import annotations

import json
import time
from typing import TYPE_CHECKING, Any

from wetware.errors import RemoteError
from wetware.schema.accounts_capnp import Monitor_Server
from wetware.work.core.records import JOBS_GRANT
from wetware.work.monitor.reports import Query, list_page, overview

if TYPE_CHECKING:
    from wetware.cluster.core.policy import Policy
    from wetware.cluster.keys.identity import PeerId
    from wetware.work.extension import WorkExtension

__all__ = ["MonitorServer"]


class MonitorServer(Monitor_Server):
    """Serves the monitoring reports that one account is allowed to see.

    Args:
        work: the node's durable work extension.
        policy: the login policy.
        account: the account that has logged in.
        introduced: True if the session was opened through another node rather than by a direct login, so that
            a program may have requested it. Such a session never has operator rights.
    """

    __slots__ = ("_account", "_introduced", "_policy", "_work")

    def __init__(self, work: WorkExtension, policy: Policy, account: PeerId, *, introduced: bool) -> None:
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
        if grant.everything and not grant.leashes and not self._introduced:
            return wanted or None
        if wanted not in ("", str(self._account)):
            raise RemoteError(
                f"the account {self._account} needs the grant 'all' to see other accounts' work"
            )
        return str(self._account)

    def _reply(self, report: dict[str, Any]) -> Any:
        names = {str(account): name for name, account in self._policy.names.items()}
        for row in report["rows"]:
            row["owner"] = names.get(row["account"], "")
        return {"json": json.dumps(report)}

    async def overview(self, *, context: Any) -> Any:
        scope = self._account_to_report()
        return self._reply(overview(await self._work.index_follower.index(), scope, time.time()))

    async def list(
        self, *, kind: str, account: str, name: str, state: str, search: str, offset: int, context: Any
    ) -> Any:
        query = Query(kind, self._account_to_report(account), name, state, search, offset)
        return self._reply(list_page(await self._work.index_follower.index(), query, time.time()))

    async def work(self, *, account: str, context: Any) -> Any:
        records, blobs = self._work.record_and_blob_capabilities(
            self._account_to_report(account) or str(self._account)
        )
        return {"records": records, "blobs": blobs}

    async def clock(self, *, context: Any) -> Any:
        return {"time": time.time()}
