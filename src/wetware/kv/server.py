"""The store of a cluster as a capability: `store.capnp:Store`, over an engine.

Rules that hold here:

1. A handle reaches the keys below its prefix, as far as the policy's rules for its account allow, and names
   them without the prefix. A handle that is made from it never reaches more
   (test_a_handle_can_only_be_narrowed).
2. A lease ends when its capability is released, and so at the latest with the connection of its holder
   (test_a_lease_ends_with_its_holder).
3. Each account has a bound on its leases and watches, and on its bytes where the policy has one (`usage.py`);
   a revoked account's leases end, and its handles refuse every call (test_a_revoked_account).
4. Records of wetware's own are read and written by the node's own handles alone: whoever could write them
   could set any name of the cluster (test_store_usage.py, test_records_of_wetwares_own).

The named tests are in `tests/kv/test_server.py`.
"""

from __future__ import annotations

import asyncio
import math
import weakref
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple, TypeVar

from wetware.base.metrics import Histogram
from wetware.base.quota import AccountQuotas, Quota
from wetware.capnp.hooks import LATER
from wetware.cluster.core.policy import tenant_prefix
from wetware.errors import BrokenError, LimitError, LocalError, OutcomeUnknownError, RemoteError, WetwareError
from wetware.kv.core.transaction import PAGE, CompactedError, Lease
from wetware.kv.embedded import committed
from wetware.kv.transaction_reader import read_transaction
from wetware.kv.usage import Usage
from wetware.schema.store_capnp import Lease_Server, Store_Server

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence

    from wetware.cluster.core.policy import Grant
    from wetware.kv.core.transaction import Committed, Event, Item
    from wetware.kv.embedded import EmbeddedEngine
    from wetware.kv.engine import Engine
    from wetware.kv.operations import Operations
    from wetware.raft.node.ports import Token
    from wetware.raft.sessions import Answer
    from wetware.schema.store_capnp import Transaction as TransactionMessage

    Admit = Callable[[Mapping[str, bytes], Iterable[str]], None]

__all__ = ["STORE", "StoreHandle", "StoreService"]

K = TypeVar("K")

STORE: Final = "store"
"""The store's name in sessions and policies. `store:PREFIX` and `store:read:PREFIX` grant a part of it."""
RESERVED: Final = "\0"
"""The beginning of the keys that hold wetware's own records."""
_OURS: Final = (RESERVED, ".ww/")
"""The beginnings of all keys that only wetware itself reads and writes."""
_REFUSED: Final = "keys that begin with .ww/ or a zero byte are records of wetware's own"
LARGEST_ANSWER: Final = 32 << 20
"""The most bytes of the values in one answer."""
SHORTEST_LEASE: Final = 1.0
LONGEST_LEASE: Final = 86_400.0
"""Seconds."""

_SEE_AFTER: Final = 0.5
"""Seconds after which a write that waits has the store asked whether it has its majority."""

_LEASES: Final = "leases of the store"
_WATCHES: Final = "watches of the store"
_OF_NODE: Final = {_LEASES: 16_384, _WATCHES: 16_384}
_OF_ACCOUNT: Final = {_LEASES: 4096, _WATCHES: 1024}


class _Holder:
    """An account that holds handles: its quota, its leases, and the reason if it was revoked.

    `limits` are the most bytes of its keys, by the prefix with which these begin. `admit` is as for `own`.
    """

    __slots__ = ("__weakref__", "account", "admit", "leases", "limits", "quota", "revoked")

    def __init__(self, account: object, quota: Quota, limits: Mapping[str, int]) -> None:
        self.account = account
        self.quota = quota
        self.limits = limits
        self.admit: Admit | None = None
        self.leases: weakref.WeakSet[_LeaseHandle] = weakref.WeakSet()
        self.revoked = ""


class StoreService(Generic[K]):
    """The store as one node serves it; accounts are of the type K.

    Args:
        engine: returns the engine.
        recover: begins a new store with the copy of this node, and returns the new store's identity.

    Attributes:
        home: the peer id and the start of this node, which its leases name; empty outside a cluster.
        at_hand: returns the embedded engine that takes a write at once; None where `engine` has to be asked.
        keep: has nodes keep blobs that written values name; returns the writes that say so.
    """

    def __init__(
        self, engine: Callable[[], Engine], recover: Callable[[], Awaitable[str]] | None = None
    ) -> None:
        self.engine = engine
        self._recover = recover
        self.home = ""
        self.operations: Operations | None = None
        self.write_seconds = Histogram()
        self.at_hand: Callable[[], EmbeddedEngine | None] = lambda: None
        self.keep: Callable[[Iterable[str], Sequence[bytes], str], Awaitable[dict[str, bytes]]] | None = None
        self._quotas: AccountQuotas[K] = AccountQuotas(_OF_NODE, _OF_ACCOUNT)
        self._holders: weakref.WeakSet[_Holder] = weakref.WeakSet()
        self._ending: set[asyncio.Task[None]] = set()
        self._usages: dict[str, Usage] = {}
        self._waiting: list[Token] = []
        self._seeing: asyncio.Task[None] | None = None

    def close(self) -> None:
        """Stop counting the bytes of accounts, and watching over writes."""
        if self._seeing is not None:
            self._seeing.cancel()
        for task in self._ending:
            task.cancel()
        for usage in list(self._usages.values()):
            usage.close()

    def handle(self, account: K | None = None, limits: Mapping[str, int] | None = None) -> StoreHandle:
        """A handle with all rights, for an account; None stands for the node itself.

        Args:
            account: the account.
            limits: the most bytes of its keys, by the prefix with which these begin.
        """
        quota = self._quotas.node if account is None else self._quotas.of(account)
        holder = _Holder(account, quota, limits or {})
        self._holders.add(holder)
        return StoreHandle(self, holder)

    def whole(self) -> StoreHandle:
        """A handle for another node: it reaches the records of wetware's own, too."""
        return StoreHandle(self, self.handle().holder, whole=True)

    def usage(self, account: object) -> Usage:
        """The bytes that an account holds."""
        name = str(account)
        if name not in self._usages:
            over = partial(self._usages.pop, name, None)
            self._usages[name] = Usage(self.engine, name, f"{RESERVED}held/{name}/", over)
        return self._usages[name]

    def granted(self, account: K, grant: Grant) -> StoreHandle | None:
        """The handle that a policy's grant gives to an account; None for a grant without the store."""
        if STORE in grant:
            return self.handle(account, grant.limits.store)
        parts = [name.removeprefix(f"{STORE}:") for name in grant.names if name.startswith(f"{STORE}:")]
        if grant.tenant:
            own = tenant_prefix(account)
            if not parts:  # its prefix is then the root of all that it sees, also for its limits
                limits = {prefix and own + prefix: limit for prefix, limit in grant.limits.store.items()}
                return self.handle(account, limits).narrowed(own)
            parts.append(own)
        if not parts:
            return None
        rules = [_rule(part) for part in parts]
        return StoreHandle(self, self.handle(account, grant.limits.store).holder, rules=tuple(rules))

    def own(self, prefix: str, account: K | None = None, admit: Admit | None = None) -> StoreHandle:
        """A handle for records of wetware's own below a prefix, which no other handle reaches.

        `admit` is called with the puts and the deletes of each transaction, and refuses it by raising.
        """
        holder = self.handle(account).holder
        holder.admit = admit
        return StoreHandle(self, holder, RESERVED + prefix, whole=True)

    def revoke(self, account: K, why: str) -> None:
        """End the leases of an account, and refuse all calls of its handles."""
        for holder in list(self._holders):
            if holder.account == account:
                holder.revoked = why
                for lease in list(holder.leases):
                    lease.released()

    async def recover(self) -> str:
        """Begin a new store with the copy of this node; returns the new store's identity.

        Raises:
            LocalError: this node has no copy.
        """
        if self._recover is None:
            raise LocalError("there is no copy here to recover the store from")
        return await self._recover()

    def told_later(self, answer: Token) -> None:
        """Note a caller whom the engine tells the outcome of a write; see `_see_majority`."""
        self._waiting.append(answer)
        if self._seeing is None:
            self._seeing = asyncio.get_running_loop().create_task(self._see_majority(), name="waiting writes")

    async def _see_majority(self) -> None:
        """Ask the store something while writes wait, and have them fail if it has lost its majority.

        The engine itself would have them wait for a new leader until their deadline.
        """
        try:
            while self._waiting:
                before, self._waiting = self._waiting, []
                await asyncio.sleep(_SEE_AFTER)
                if late := [answer for answer in before if not answer.done()]:
                    try:
                        await self.engine().get([])
                    except BrokenError as error:
                        text = f"{error}; whether the change has happened is not known"
                        for answer in late:
                            if not answer.done():
                                answer.set_exception(OutcomeUnknownError(text))
                    else:
                        self._waiting += late
        finally:
            self._seeing = None

    def end_soon(self, lease: int) -> None:
        """End a lease whose holder has gone."""
        task = asyncio.get_running_loop().create_task(self._end(lease), name=f"end of lease {lease}")
        self._ending.add(task)
        task.add_done_callback(self._ending.discard)

    async def _end(self, lease: int) -> None:
        # A lease does not expire while its node is alive: without retries, a lock would stay held.
        while True:
            try:
                await self.engine().end([lease])
            except BrokenError:
                await asyncio.sleep(_SEE_AFTER)
            except WetwareError:
                return
            else:
                return


class _Rule(NamedTuple):
    """The right to read keys that begin with `prefix`, and to write them if `write` is set."""

    prefix: str = ""
    write: bool = True


def _rule(part: str) -> _Rule:
    """The rule of a policy's grant: `PREFIX`, `read` or `read:PREFIX`."""
    kind, _, prefix = part.partition(":")
    return _Rule(prefix, write=False) if kind == "read" else _Rule(part)


class StoreHandle(Store_Server):
    """A handle of the store, with the rights of its holder.

    Attributes:
        holder: the account.
    """

    __slots__ = ("_prefix", "_readable", "_rules", "_service", "_whole", "_writable", "holder")

    def __init__(
        self,
        service: StoreService[Any],
        holder: _Holder,
        prefix: str = "",
        rules: tuple[_Rule, ...] = (_Rule(),),
        *,
        whole: bool = False,
    ) -> None:
        self._service = service
        self.holder = holder
        self._prefix = prefix
        self._rules = rules
        self._readable = tuple(rule.prefix for rule in rules)
        self._writable = tuple(rule.prefix for rule in rules if rule.write)
        self._whole = whole

    def narrowed(self, prefix: str = "", *, write: bool = True) -> StoreHandle:
        """A handle that reaches no more than this one."""
        rules = tuple(_Rule(rule.prefix, write=write and rule.write) for rule in self._rules)
        return StoreHandle(self._service, self.holder, self._prefix + prefix, rules, whole=self._whole)

    def _engine(self, keys: Iterable[str], *, write: bool = False) -> Engine:
        """The engine. Raises `RemoteError` if the handle may not read, or write, these keys or prefixes."""
        if self.holder.revoked:
            raise RemoteError(self.holder.revoked)
        allowed = self._writable if write else self._readable
        for key in keys:
            if not self._sees(key):
                raise RemoteError(_REFUSED)
            if not key.startswith(allowed):
                right = "write" if write else "read"
                where = " or ".join(map(repr, sorted(allowed))) or "none"
                raise RemoteError(f"this handle may not {right} {key!r}: of the store's keys, only {where}")
        return self._service.engine()

    def _sees(self, key: str) -> bool:
        return self._whole or not key.startswith(_OURS)

    # --- reading
    async def get(self, *, keys: Sequence[str], context: Any) -> Any:
        full = list(dict.fromkeys(self._prefix + key for key in keys))
        found, revision = await self._engine(full).get(full)
        size = sum(len(item.value) for item in found)
        if size > LARGEST_ANSWER:
            raise LimitError(
                f"an answer has at most {LARGEST_ANSWER} bytes, and these {len(found)} keys have {size}: ask "
                "for fewer of them at once",
                limit="bytes of an answer",
                used=size,
                allowed=LARGEST_ANSWER,
            )
        return {"items": self._told(found), "revision": revision}

    async def list(self, *, prefix: str, after: str, limit: int, context: Any) -> Any:
        after, prefix = self._prefix + after if after else "", self._prefix + prefix
        engine = self._engine([prefix])
        while True:
            found, more, revision = await engine.page(prefix, after, min(limit or PAGE, PAGE))
            items = [item for item in found if self._sees(item.key)]
            if items or not more:
                return {"items": self._told(items), "more": more, "revision": revision}
            beginning = next(each for each in _OURS if found[-1].key.startswith(each))
            after = f"{beginning}\U0010ffff"  # behind all records of wetware's own that begin so

    async def watch(self, *, prefix: str, since: int, context: Any) -> Any:
        prefix = self._prefix + prefix
        engine, quota = self._engine([prefix]), self.holder.quota
        quota.take(_WATCHES)
        try:
            events, revision = await engine.events(prefix, since)
        except CompactedError:
            return {"compacted": True}
        finally:
            quota.add(_WATCHES, -1)
        self._engine([prefix])  # the account may have been revoked meanwhile
        told = [self._event(event) for event in events if self._sees(event.key)]
        return {"events": told, "revision": revision}

    def _told(self, items: Sequence[Item]) -> Sequence[dict[str, object]]:
        start = len(self._prefix)
        return [{**item._asdict(), "key": item.key[start:]} for item in items]

    def _event(self, event: Event) -> dict[str, object]:
        told: dict[str, object] = {"key": event.key[len(self._prefix) :], "version": event.version}
        return told | ({"deleted": True} if event.value is None else {"put": event.value})

    # --- writing
    async def commit(self, *, transaction: TransactionMessage, context: Any) -> Any:
        wanted, blobs = read_transaction(transaction, self._prefix)
        wanted.check()
        if wanted.expected:
            self._engine(wanted.expected)
        engine = self._engine((*wanted.puts, *wanted.deletes), write=True)
        if (admit := self.holder.admit) is not None:
            start = len(RESERVED)
            admit(
                {key[start:]: value for key, value in wanted.puts.items()},
                (k[start:] for k in wanted.deletes),
            )
        named: dict[str, bytes] = {}
        if blobs:
            if self._service.keep is None:
                raise LocalError("this store keeps no blobs")
            named = await self._service.keep(wanted.puts, blobs, str(self.holder.account or ""))
            wanted = wanted._replace(puts={**wanted.puts, **named})
            wanted.check()
        if limits := self.holder.limits:
            usage = self._service.usage(self.holder.account)
            return self._outcome(await usage.commit(wanted, limits, len(named)))
        own = self._service.at_hand()
        if own is None:
            return self._outcome(await engine.commit(wanted))
        self._service.told_later(own.begin(wanted, context, self._answer, self._service.write_seconds))
        return LATER

    def _answer(self, answer: Answer) -> dict[str, object]:
        return self._outcome(committed(answer))

    def _outcome(self, outcome: Committed) -> dict[str, object]:
        told: dict[str, object] = {"done": outcome.done, "revision": outcome.revision}
        return told | {"found": self._told(outcome.found)} if outcome.found else told

    async def lease(self, *, seconds: float, context: Any) -> Any:
        if not SHORTEST_LEASE <= seconds <= LONGEST_LEASE or math.isnan(seconds):
            raise LimitError(
                f"a lease lasts {SHORTEST_LEASE:g} to {LONGEST_LEASE:g} seconds without its holder, and not "
                f"{seconds:g}",
                limit="seconds of a lease",
            )
        engine, holder = self._engine(()), self.holder
        holder.quota.take(_LEASES)
        try:
            number = await engine.grant(Lease(seconds, self._service.home))
        except BaseException:
            holder.quota.add(_LEASES, -1)
            raise
        lease = _LeaseHandle(self._service, holder, number)
        if holder.revoked:
            lease.released()
            raise RemoteError(holder.revoked)
        holder.leases.add(lease)
        return {"lease": lease, "number": number}

    async def narrow(self, *, prefix: str, read_only: bool, context: Any) -> Any:
        if not self._sees(self._prefix + prefix):
            raise RemoteError(_REFUSED)
        return {"store": self.narrowed(prefix, write=not read_only)}

    def _operations(self, *, write: bool) -> Operations:
        self._engine([""], write=write)
        if self._prefix:
            raise RemoteError("a handle for a part of the store cannot see or change the store's members")
        if self._service.operations is None:
            raise LocalError("the store has no members: this node is not in a cluster")
        return self._service.operations

    async def status(self, *, context: Any) -> Any:
        return await self._operations(write=False).status()

    async def remove_member(self, *, member: int, context: Any) -> None:
        await self._operations(write=True).remove(member)

    async def recover(self, *, context: Any) -> Any:
        self._engine([""], write=True)
        if self._prefix:
            raise RemoteError("a handle for a part of the store cannot recover the whole")
        return {"store": await self._service.recover()}


class _LeaseHandle(Lease_Server):
    """A lease as a capability, which its holder keeps."""

    __slots__ = ("_holder", "_number", "_over", "_service")

    def __init__(self, service: StoreService[Any], holder: _Holder, number: int) -> None:
        self._service = service
        self._holder = holder
        self._number = number
        self._over = False

    async def end(self, *, context: Any) -> None:
        if not self._over:
            try:
                await self._service.engine().end([self._number])
            except BrokenError:
                self.released()  # retries in the background
                raise
            if not self._over:
                self._forget()

    def _forget(self) -> None:
        self._over = True
        self._holder.quota.add(_LEASES, -1)

    def released(self) -> None:
        """End the lease: its capability has no holder any more (rule 2)."""
        if not self._over:
            self._forget()
            self._service.end_soon(self._number)
