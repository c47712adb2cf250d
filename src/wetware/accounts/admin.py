"""Reports the usage of accounts and purges them: `accounts.capnp`.

An account sees its own entry. Everything else needs the grant `accounts`, which is checked against the
current policy at each call. Tests: `tests/accounts/test_account_admin.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Any, Final

from wetware.accounts.purges import record_purge, remove_blobs
from wetware.base.values.plain_steps import decoding
from wetware.base.versions import OutdatedNodesError, Version
from wetware.capnp.rpc.large_calls import in_steps_for
from wetware.cluster.core.policy import TENANT_PREFIX_ROOT, AccountLimits, tenant_prefix
from wetware.cluster.keys.identity import PeerId
from wetware.durable_actors.core.records import ACTOR_PREFIX, MAIL_PREFIX
from wetware.errors import BrokenError, LocalError, RemoteError
from wetware.kept.node.ledger import KEY_PREFIXES
from wetware.kept.node.ledger import RECORD_PREFIX as SANDBOX_PREFIX
from wetware.kv.client import Store
from wetware.kv.core.transaction import MAX_TRANSACTION_KEYS
from wetware.kv.server import RESERVED_PREFIX
from wetware.schema.accounts_capnp import Accounts_Server
from wetware.work.core.records import WORK_PREFIX
from wetware.work.node import secret_store

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence

    from wetware.capnp.runtime import Server
    from wetware.cluster.core.policy import Policy
    from wetware.host.guest_sessions import Guests
    from wetware.kv.cluster_store import ClusterStore
    from wetware.schema.accounts_capnp import Accounts_VersionRefusalResults_Fields

__all__ = ["ACCOUNTS_GRANT", "AccountsServer"]

ACCOUNTS_GRANT: Final = "accounts"
"""The operator grant to list and purge accounts."""
_USAGE_RECORD_PREFIX: Final = "held/"
"""The prefix of the records in `kv/usage.py`."""


class AccountsServer(Accounts_Server):
    """Serves account information and administration, limited to the rights of the calling account."""

    __slots__ = (
        "_account",
        "_guests",
        "_monitor",
        "_policy",
        "_refusal",
        "_revoke_tokens",
        "_secrets",
        "_store",
    )

    def __init__(
        self,
        guests: Guests,
        store: ClusterStore,
        secrets: secret_store.SecretStore,
        policy: Policy,
        account: PeerId,
        monitor: Callable[[], Server],
        refusal: Callable[[str, Mapping[str, Any]], Awaitable[str]],
        revoke_tokens: Callable[[PeerId], Awaitable[None]],
    ) -> None:
        self._revoke_tokens = revoke_tokens
        self._refusal = refusal
        self._monitor = monitor
        self._guests = guests
        self._store = store
        self._secrets = secrets
        self._policy = policy
        self._account = account

    def _require_operator(self) -> None:
        if ACCOUNTS_GRANT not in self._policy.decide(self._account):
            raise RemoteError(f"the account {self._account} needs the grant {ACCOUNTS_GRANT!r} or 'all'")

    async def whoami(self, *, context: Any) -> Any:
        self._policy.decide(self._account)
        name = str(self._account)
        return {"account": self._describe(self._account, (await self._usage(f"{name}/"))[name])}

    async def monitor(self, *, context: Any) -> Any:
        return {"monitor": self._monitor()}

    async def work_refusal(self, *, spec: Any, context: Any) -> Any:
        self._policy.decide(self._account)
        arguments = None
        with contextlib.suppress(ValueError):
            arguments = await in_steps_for(context, decoding(spec), len(spec))
        if not isinstance(arguments, dict):
            raise LocalError("invalid request: `spec` must be a mapping, encoded as plain data")
        return {"reason": await self._refusal(str(self._account), arguments)}

    async def version_refusal(
        self, *, major: int, minor: int, feature: str, context: object
    ) -> Accounts_VersionRefusalResults_Fields:
        self._policy.decide(self._account)
        try:
            await self._store.service.require_version(Version(major, minor), feature[:200])
        except OutdatedNodesError as error:
            return {"reason": str(error)}
        return {"reason": ""}

    async def list(self, *, without_usage: bool, context: Any) -> Any:
        self._require_operator()
        usage, accounts = await self._usage("", exact=not without_usage), set(self._policy.accounts)
        for name, used in usage.items():
            with contextlib.suppress(LocalError):  # the node itself, or a key that only resembles a tenant's
                accounts.update([PeerId.parse(name)] if any(used.values()) else [])
        described = [self._describe(each, usage[str(each)]) for each in sorted(accounts, key=str)]
        return {
            "accounts": [each | {"usage": []} for each in described] if without_usage else described,
            "shared_tenants": self._policy.tenants_in_shared_mode(),
        }

    def _describe(self, account: PeerId, used: Counter[str]) -> dict[str, Any]:
        grant = self._policy.grant_of(account)
        limits = AccountLimits(processes=None) if grant is None else grant.limits
        allowed = {
            "processes": limits.processes,
            "blobs": limits.blobs,
            "store": limits.store.get(""),
            "jobs": limits.store.get("") if limits.jobs is None else limits.jobs,
            "secrets": secret_store.MAX_SECRETS,
            "sandboxes": limits.sandboxes,
        }
        return {
            "id": str(account),
            "name": next((name for name, peer in self._policy.names.items() if peer == account), ""),
            "admitted": grant is not None,
            "grants": [] if grant is None else ["all"] if grant.everything else sorted(grant.names),
            "isolation": "" if grant is None else grant.isolation,
            "packages_listed": grant is not None and grant.packages is not None,
            "usage": [
                {"resource": resource, "used": used[resource], "limit": -1 if limit is None else limit}
                for resource, limit in allowed.items()
            ],
        }

    async def _usage(self, prefix: str, *, exact: bool = True) -> defaultdict[str, Counter[str]]:
        """Measure the resource usage of each account.

        Pass `ACCOUNT/` as `prefix` to read only one account. Unless `exact`, the figures only show which
        accounts have data.
        """
        usage: defaultdict[str, Counter[str]] = defaultdict(Counter)
        for account, count in self._guests.process_counts().items():
            usage[str(account)]["processes"] = count
        blobs = (await self._guests.blobs.ensure_open()).store
        for name, size in (await asyncio.to_thread(blobs.usage)).items():
            usage[name]["blobs"] = size
        if not self._store.exists:  # reading would create a store
            return usage
        if (bucket := self._store.blobs.bucket) is not None:  # the limit applies to each of the two
            for name, size in (await bucket.usage(prefix.removesuffix("/"))).items():
                usage[name]["blobs"] = max(usage[name]["blobs"], size)
        service = self._store.service
        async for name, keys, size in self._measure(RESERVED_PREFIX + WORK_PREFIX, prefix, exact=exact):
            usage[name]["jobs"] = size - keys * len(RESERVED_PREFIX)
        async for name, keys, _ in self._measure(RESERVED_PREFIX + secret_store.RECORD_PREFIX, prefix):
            usage[name]["secrets"] = keys
        async for name, keys, _ in self._measure(RESERVED_PREFIX + SANDBOX_PREFIX, prefix):
            usage[name]["sandboxes"] = keys
        async for name, _, size in self._measure(TENANT_PREFIX_ROOT, prefix, exact=exact):
            usage[name]["store"] = size
        async for item in Store(service.internal_handle(_USAGE_RECORD_PREFIX)).items(prefix):
            name, (digits, _, key) = item.key.partition("/")[0], item.value.partition(b" ")
            if digits.isdigit() and not key.startswith(tenant_prefix(name).encode()):
                usage[name]["store"] += int(digits)
        return usage

    async def _measure(
        self, root: str, prefix: str, *, exact: bool = True
    ) -> AsyncIterator[tuple[str, int, int]]:
        """Yield the accounts with keys below `root + prefix`, each with the result of `Engine.measure`."""
        after = ""
        while items := (await self._store.page(root + prefix, after, 1, values=False))[0]:
            name, slash, _ = items[0].key.removeprefix(root).partition("/")
            after = f"{root}{name}0" if slash else items[0].key  # "0" follows the slash
            if slash:
                yield (
                    name,
                    *(await self._store.measure(f"{root}{name}/") if exact else (1, len(items[0].key))),
                )

    async def purge(self, *, id: str, context: Any) -> None:  # noqa: A002 - the schema's name
        self._require_operator()
        account, guests = PeerId.parse(id), self._guests
        if self._store.exists:  # first, or nodes would restart the services that are ended below
            await self._revoke_tokens(account)
            service = self._store.service
            secrets = secret_store.RECORD_PREFIX, secret_store.REVISION_PREFIX
            for records in (
                *KEY_PREFIXES,
                WORK_PREFIX,
                ACTOR_PREFIX,
                MAIL_PREFIX,
                *secrets,
                _USAGE_RECORD_PREFIX,
            ):
                await _delete_all_keys(Store(service.internal_handle(f"{records}{account}/")))
            await _delete_all_keys(Store(service.handle().narrowed(tenant_prefix(account))))
        guests.end_processes(account, "the account was purged")
        guests.remote_nodes.revoke(account, "the account that passed this capability on was purged")
        guests.cap_store.delete_account_entries(account)
        blobs = (await guests.blobs.ensure_open()).store
        await asyncio.to_thread(remove_blobs, blobs, str(account))
        if self._can_have_store():
            try:
                await record_purge(self._store, blobs, str(account))
            except BrokenError as error:
                raise BrokenError(f"the purge is incomplete, so run it again: {error}") from None
        if (bucket := self._store.blobs.bucket) is not None and self._store.exists:
            try:
                await bucket.purge(str(account))
                if bucket.catalog.listing.has_objects(str(account)):  # this copy can lag behind the store
                    listing, _ = await bucket.catalog.read_listing()
                    if listing.has_backup and listing.has_objects(str(account)):
                        raise BrokenError("a backup is in progress")
            except BrokenError as error:
                raise BrokenError(f"the account's objects remain, so purge it again: {error}") from None

    def _can_have_store(self) -> bool:
        """Return whether the cluster has a store, even on stopped nodes, or a write would create one."""
        store = self._store
        has_replicas = store.neighbours is not None and bool(store.neighbours.replicas())
        return store.exists or has_replicas or bool(store.own.known_store_id)

    async def secrets_needing(self, *, keys: Sequence[Any], context: Any) -> Any:
        self._require_operator()
        if not self._store.exists:
            return {"count": 0}
        return {"count": await self._secrets.count_secrets_using_keys({*map(bytes, keys)})}


async def _delete_all_keys(store: Store) -> None:
    # List again until nothing is left: running work may write a result meanwhile.
    while page := (await store.capability.list(prefix="", limit=MAX_TRANSACTION_KEYS, keys_only=True)).items:
        await store.delete(*(item.key for item in page))
