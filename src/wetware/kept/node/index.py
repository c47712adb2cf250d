"""Follows the records of all kept sandboxes with one watch: for quotas, timeouts, leases and old saves."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections import Counter
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, LimitError, LocalError, WetwareError
from wetware.kept.node.ledger import KEPT_PREFIX, RECORD_PREFIX, STATE_PREFIX, Address, Record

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

_log = logging.getLogger("wetware.kept")


class SandboxIndex:
    """The size and the timeout of each record.

    Args:
        store: The node's internal records.
        timeouts: Learns when each timeout was first seen.
        on_release: Called when a sandbox loses its holder; with None if any sandbox may have.

    Attributes:
        due: The sandboxes whose timeout has ended.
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
        self._loaded = asyncio.Event()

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
                for address in self._timeouts.seen.keys() - self._sizes.keys():
                    self._timeouts.observe(address, 0.0)
                self._loaded.set()
                self._on_release(None)
                async for event in self._store.watch(KEPT_PREFIX, since):
                    if event.key.startswith(STATE_PREFIX):
                        self._apply_state(*event)
                    else:
                        self._apply(event.key, event.value)
            except WetwareError as error:
                _log.debug("cannot follow the records of kept sandboxes: %s", error)
            finally:
                self._loaded.clear()
                for address in list(self._sizes):
                    self._remove(address)
            await asyncio.sleep(RETRY_SECONDS)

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
            self._timeouts.observe(address, 0.0)
        else:
            self._sizes[address] = len(value)
            self.counts[address.account] += 1
            self._bytes[address.account] += len(value)
            with contextlib.suppress(LocalError):  # each use of that sandbox reports it
                self._timeouts.observe(address, (record := Record.decode(value)).expires)
                if record.expires:
                    self.remind(address, self._timeouts.seconds_left(address, record))

    def _remove(self, address: Address) -> None:
        if (size := self._sizes.pop(address, None)) is not None:
            self.counts[address.account] -= 1
            self._bytes[address.account] -= size
        self.remind(address, None)

    def remind(self, address: Address, seconds: float | None) -> None:
        """Put a sandbox into `due` after this time, instead of any time that was set before."""
        if (timer := self._timers.pop(address, None)) is not None:
            timer.cancel()
        if seconds is not None and address in self._sizes:
            self._timers[address] = asyncio.get_running_loop().call_later(
                seconds, self.due.put_nowait, address
            )

    @contextlib.asynccontextmanager
    async def room_for(self, address: Address, record: Record, limits: AccountLimits) -> AsyncIterator[None]:
        """Reserve room for a new record while the block creates it. Raises `LimitError`."""
        try:
            async with asyncio.timeout(_LOAD_SECONDS):
                await self._loaded.wait()
        except TimeoutError:
            raise BrokenError("cannot count the account's sandboxes: see `ww kv status`") from None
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
