"""Follows the records of all kept sandboxes with one watch: for quotas, timeouts, listings and more."""

from __future__ import annotations

import asyncio
import bisect
import contextlib
import logging
import math
from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.kept.node.access import NAMED_MARK
from wetware.kept.node.ledger import KEPT_PREFIX, RECORD_PREFIX, STATE_PREFIX, Address, Entry, Record
from wetware.kept.records import position_of

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable

    from wetware.cluster.core.policy import AccountLimits
    from wetware.kept.node.timeouts import Timeouts
    from wetware.kv.client import Store

__all__ = ["RETRY_SECONDS", "SandboxIndex"]

RETRY_SECONDS: Final = 1.0
MAX_RECORD_BYTES: Final = 16 << 20
"""The size of an account's records, unless its policy has a limit on `jobs` or `store`."""
_LOAD_SECONDS: Final = 15.0
_BARRIER_KEY: Final = f"{KEPT_PREFIX}listed"

_log = logging.getLogger("wetware.kept")


class SandboxIndex:
    """The size, the age and the timeout of each record.

    Args:
        store: The node's internal records.
        timeouts: Learns when each timeout was first seen.
        on_release: Called when a sandbox loses its holder; with None if any sandbox may have.

    Attributes:
        due: The sandboxes whose timeout or lifetime has ended.
        replaced: The CID and the account of each saved state that was replaced or deleted.
        counts: The number of sandboxes, by account.
    """

    def __init__(
        self, store: Store, timeouts: Timeouts, on_release: Callable[[Address | None], None]
    ) -> None:
        self.due: asyncio.Queue[Address] = asyncio.Queue()
        self.replaced: asyncio.Queue[tuple[str, str]] = asyncio.Queue()
        self._states: dict[str, tuple[int, bytes]] = {}  # the version and the CID, by key
        self.counts: Counter[str] = Counter()
        self._store, self._timeouts, self._on_release = store, timeouts, on_release
        self._bytes: Counter[str] = Counter()
        self._sizes: dict[Address, int] = {}
        self._reserved: dict[Address, int] = {}
        self._timers: dict[Address, asyncio.TimerHandle] = {}
        self._loaded, self._advanced = asyncio.Event(), asyncio.Event()
        self._revision = 0
        self._public: dict[str, tuple[str, str]] = {}  # the account and the template, by id
        self._positions: dict[Address, str] = {}
        self._by_age: defaultdict[str, list[str]] = defaultdict(list)  # sorted positions, by account

    @property
    def is_empty(self) -> bool:
        """Whether the cluster is known to have no sandboxes."""
        return self._loaded.is_set() and not self._sizes

    async def follow(self) -> None:
        """Keep the index current until cancelled."""
        while True:
            try:
                since = await self._store.revision()
                await self._timeouts.read_uptime()
                async for item in self._store.items(RECORD_PREFIX):
                    self._apply(item.key, item.value)
                self._states = {
                    item.key: (item.version, item.value) async for item in self._store.items(STATE_PREFIX)
                }
                for address in {*self._timeouts.seen, *self._timeouts.lifetimes} - self._sizes.keys():
                    self._timeouts.observe(address, None)
                self._loaded.set()
                self._advance(since)
                self._on_release(None)
                async for event in self._store.watch(KEPT_PREFIX, since):
                    if event.key.startswith(STATE_PREFIX):
                        self._apply_state(*event)
                    else:
                        self._apply(event.key, event.value)
                    self._advance(event.version)
            except WetwareError as error:
                _log.debug("cannot follow the records of kept sandboxes: %s", error)
            finally:
                self._loaded.clear()
                self._revision = 0
                for address in list(self._sizes):
                    self._remove(address)
            await asyncio.sleep(RETRY_SECONDS)

    def _advance(self, revision: int) -> None:
        self._revision = revision
        self._advanced.set()

    async def catch_up(self) -> None:
        """Wait until the index has each sandbox that any node has created so far. Raises `BrokenError`."""
        wanted = await self._store.revision()
        if self._revision < wanted:  # a watch reports no revision that changed only other keys
            try:
                wanted = (await self._store.commit(put={_BARRIER_KEY: b""})).revision
            except LimitError:  # a full store accepts no new sandbox, and a listing helps to make room
                return
        await self._reach(wanted)

    async def _reach(self, revision: int = 0) -> None:
        try:
            async with asyncio.timeout(_LOAD_SECONDS):
                while not self._loaded.is_set() or self._revision < revision:
                    self._advanced.clear()
                    await self._advanced.wait()
        except TimeoutError:
            raise BrokenError("cannot read the account's sandboxes: see `ww kv status`") from None

    async def by_age(self, account: str, after: str, count: int, *, newest_first: bool) -> list[str]:
        """Return the next positions (see `position_of`) of an account's sandboxes. Raises `BrokenError`."""
        if not after:
            await self.catch_up()
        await self._reach()
        positions = self._by_age.get(account, [])
        if not newest_first:
            start = bisect.bisect_right(positions, after)
            return positions[start : start + count]
        end = bisect.bisect_left(positions, after) if after else len(positions)
        return positions[max(end - count, 0) : end][::-1]

    async def find_public(self, sandbox: str) -> tuple[str, str] | None:
        """Return the account and the template of a public sandbox. A stranger's guess costs no read."""
        await self._reach()
        return self._public.get(sandbox)

    def _apply_state(self, key: str, cid: bytes | None, version: int) -> None:
        known, former = self._states.get(key, (0, b""))
        if version <= known:  # the watch starts before the listing, which can have a later save
            return
        if cid is None:
            self._states.pop(key, None)
        else:
            self._states[key] = version, cid
        if former not in (b"", cid):
            self.replaced.put_nowait((former.decode(errors="replace"), key.split("/")[-2]))

    def _apply(self, key: str, value: bytes | None) -> None:
        address = Address(*key.split("/")[-2:])
        if key == address.holder and value is None:
            self._on_release(address)
        if key != address.record:
            return
        self._remove(address)
        if value is None:
            self._timeouts.observe(address, None)
        else:
            self._sizes[address] = len(value)
            self.counts[address.account] += 1
            self._bytes[address.account] += len(value)
            record = (entry := Entry.decode(address, value)).record
            if not address.id.startswith(NAMED_MARK):
                self._positions[address] = position_of(record.created, address.id)
                bisect.insort(self._by_age[address.account], self._positions[address])
            if record.public:
                self._public[address.id] = address.account, record.template_name
            if not entry.is_damaged:  # each use of that sandbox reports it
                self._timeouts.observe(address, record)
                left = self._timeouts.seconds_left(address, record)
                self.remind(address, min(left, self._timeouts.lifetime_left(address, record)))

    def _remove(self, address: Address) -> None:
        if (size := self._sizes.pop(address, None)) is not None:
            self.counts[address.account] -= 1
            self._bytes[address.account] -= size
        if self._public.get(address.id, ("",))[0] == address.account:
            del self._public[address.id]
        if position := self._positions.pop(address, ""):
            positions = self._by_age[address.account]
            del positions[bisect.bisect_left(positions, position)]
        self.remind(address, None)

    def remind(self, address: Address, seconds: float | None) -> None:
        """Put a sandbox into `due` after this time, instead of any time that was set before."""
        if (timer := self._timers.pop(address, None)) is not None:
            timer.cancel()
        if seconds is not None and math.isfinite(seconds) and address in self._sizes:
            self._timers[address] = asyncio.get_running_loop().call_later(
                seconds, self.due.put_nowait, address
            )

    @contextlib.asynccontextmanager
    async def room_for(self, address: Address, record: Record, limits: AccountLimits) -> AsyncIterator[None]:
        """Reserve room for a new record while the block creates it. Raises `LimitError`."""
        await self._reach()
        account, size = address.account, len(record.encode())
        added = [size]
        added += (
            n for each, n in self._reserved.items() if each.account == account and each not in self._sizes
        )
        max_bytes = limits.store.get("", MAX_RECORD_BYTES) if limits.jobs is None else limits.jobs
        for name, what, used, allowed in (
            (
                "sandboxes",
                "sandboxes",
                self.counts[account] + len(added),
                limits.sandboxes,
            ),
            ("jobs", "bytes of sandbox records", self._bytes[account] + sum(added), max_bytes),
        ):
            if used > allowed:
                raise LimitError(
                    f"this account may keep {allowed} {what}: kill a sandbox, or raise "
                    f"`limits = {{ {name} = … }}` in the node's policy",
                    limit=name,
                    used=used,
                    allowed=allowed,
                )
        self._reserved[address] = size
        try:
            yield
        finally:
            self._reserved.pop(address, None)
