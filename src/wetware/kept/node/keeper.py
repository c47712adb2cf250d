"""Creates, wakes and expires kept sandboxes on one node, and finds the node on which one is awake.

Invariants:

1. A node holds one lease for all its sandboxes. A sleeping sandbox has no task, and at most one timer.
2. A sandbox is claimed before its saved state runs.
3. A change of a sandbox's holder is not interrupted when its caller is cancelled.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary

from wetware.base.uninterrupted import uninterrupted
from wetware.errors import BrokenError, ClosedError, LimitError, LocalError, WetwareError
from wetware.kept.node.awake import AwakeSandbox
from wetware.kept.node.index import RETRY_SECONDS, SandboxIndex
from wetware.kept.node.ledger import KEPT_PREFIX, LEASE_SECONDS, Address, Claim, Entry, Record, saving
from wetware.kept.records import NoSandboxError
from wetware.services.blobs.store import NoBlobError

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine

    from wetware.kept.node.interpreter import KeptInterpreter, Launcher
    from wetware.kept.node.ledger import Ledger
    from wetware.kv.client import HeldLease
    from wetware.sandbox.snapshots.saved import Start
    from wetware.schema.kept_capnp import KeptSandbox

__all__ = ["Keeper"]

HOLDER_WAIT_SECONDS: Final = 30.0
"""How long a request waits for an unreachable holder to answer, or to lose its lease."""
SHUTDOWN_SECONDS: Final = 20.0
_REACH_SECONDS: Final = 2.0
_POLL_SECONDS: Final = 0.2
_EXPIRY_TASKS: Final = 4
_MAX_SLEEPS_FOR_ROOM: Final = 3

_log = logging.getLogger("wetware.kept")


class Keeper:
    """The kept sandboxes of a node. `reach` returns a sandbox's capability at another node."""

    def __init__(
        self, ledger: Ledger, launcher: Launcher, reach: Callable[[str, Address, str], Awaitable[KeptSandbox]]
    ) -> None:
        self.ledger, self.launcher, self._reach = ledger, launcher, reach
        self.awake: dict[Address, AwakeSandbox] = {}
        self.index = SandboxIndex(ledger.store, self._check_claims)
        self._locks: WeakValueDictionary[Address, asyncio.Lock] = WeakValueDictionary()
        self._lease: HeldLease | None = None
        self._lease_lock, self._held = asyncio.Lock(), contextlib.AsyncExitStack()
        self._tasks: set[asyncio.Task[None]] = set()
        self._closing = False
        self._background(self.index.follow())
        self._background(self._release_replaced_states())
        for _ in range(_EXPIRY_TASKS):
            self._background(self._expire_due_sandboxes())

    def _background(self, work: Coroutine[object, None, None]) -> None:
        task = asyncio.create_task(work, name="kept sandboxes")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def lock_of(self, address: Address) -> asyncio.Lock:
        """Return the lock under which this node wakes or saves a sandbox."""
        return self._locks.setdefault(address, asyncio.Lock())

    def room_for(self, address: Address, record: Record) -> contextlib.AbstractAsyncContextManager[None]:
        """See `SandboxIndex.room_for`."""
        return self.index.room_for(address, record, self.launcher.accounts.grant_of(address.account).limits)

    # --- finding
    @contextlib.asynccontextmanager
    async def locate(
        self, address: Address, *, wake: bool, known: str = ""
    ) -> AsyncIterator[AwakeSandbox | KeptSandbox | Entry]:
        """Yield a sandbox that is awake here, its capability at its holder, or its entry if it stays asleep.

        Unless it is on another node, the block holds its lock. Raises `NoSandboxError`.
        For `known`, see `Sandboxes.open`.
        """
        deadline = time.monotonic() + HOLDER_WAIT_SECONDS
        while time.monotonic() < deadline:
            if (box := self.awake.get(address)) is not None and not box.python.alive:
                await box.report_exit()
            async with self.lock_of(address):
                entry = await self.ledger.get(address)
                if entry.record.name:
                    raise LocalError(
                        f"this is a named session: use `interpreter(keep={entry.record.name!r})`"
                    )
                if (box := self.awake.get(address)) is not None and box.claim.token != entry.token:
                    await box.end()
                # If this node is the holder but has no process, it has restarted, or could not release it.
                if entry.holder in ("", self.ledger.me):
                    found = self.awake.get(address) or (
                        await uninterrupted(self._wake(entry)) if wake else entry
                    )
                    if found is None:
                        continue
                    yield found
                    return
            try:
                async with asyncio.timeout(_REACH_SECONDS):
                    elsewhere = await self._reach(entry.holder, address, known)
            except (BrokenError, ClosedError, TimeoutError):
                await asyncio.sleep(_POLL_SECONDS)
            else:
                yield elsewhere
                return
        raise BrokenError(
            f"cannot reach the node that runs sandbox {address.id}: try again, or use that node"
        )

    # --- starting
    async def create(self, address: Address, record: Record, start: Start | None = None) -> Entry:
        """Start a sandbox, empty or as a copy of `start`, unless one with this id exists."""
        async with self.lock_of(address):
            deadline = time.monotonic() + HOLDER_WAIT_SECONDS
            while (entry := await self.ledger.find_or_clear(address)) is None:
                async with self.room_for(address, record):
                    if entry := await uninterrupted(self._create(address, record, start)):
                        break
                if time.monotonic() > deadline:
                    raise BrokenError(f"another node is creating sandbox {address.id}: try again")
                await asyncio.sleep(_POLL_SECONDS)
            return entry

    async def _create(self, address: Address, record: Record, start: Start | None) -> Entry | None:
        if (former := self.awake.get(address)) is not None:  # it was killed through another node
            await former.end()
        # The process comes first, so that a refusal leaves no record.
        python, entry, cid = await self._launch(address.account, record, start, renewed=True), None, ""
        try:
            if start is not None:  # a blob of its own, with its own random seeds
                snapshot = await python.snapshot()
                with saving():
                    cid = str(await self.ledger.sessions.store_provisionally(snapshot, address.account))
            record = replace(record, memory=python.memory_limit, saved=time.time() if cid else 0.0)
            entry = await self._claim(Entry(address, record.with_timeout(record.timeout), cid=cid))
        finally:
            if entry is None:
                await python.stop()
        if entry is None:
            await self.ledger.release_state(cid, address.account)
        else:
            self._register(entry, python)
        return entry

    async def _wake(self, asleep: Entry) -> AwakeSandbox | None:
        if (entry := await self._claim(asleep)) is None:
            return None
        try:
            python = await self._launch(entry.address.account, entry.record, entry.cid or None, renewed=False)
        except BaseException:

            def undo(record: Record) -> Record:
                return replace(record.as_paused() if asleep.record.paused else record, running=False)

            with contextlib.suppress(WetwareError):  # it would hide the first error
                await self.ledger.update_claimed(Claim(entry.address, entry.token), undo, release=True)
            raise
        return self._register(entry, python)

    async def _launch(
        self, account: str, record: Record, start: Start | None, *, renewed: bool
    ) -> KeptInterpreter:
        """Start a process. If there is no room, put the account's least recently used ones to sleep."""
        launch = partial(self.launcher.launch, account, record, start, renewed=renewed)
        tried: list[AwakeSandbox] = []
        while True:
            try:
                return await launch()
            except NoBlobError as error:
                if start is None:
                    raise
                raise BrokenError(
                    f"cannot load the sandbox's saved state ({error}): try again when all nodes are "
                    "reachable, or kill the sandbox"
                ) from None
            except LimitError:
                unused = [
                    box
                    for address, box in self.awake.items()
                    if address.account == account and not (box.uses or box.lock.locked() or box in tried)
                ]
                if not unused or len(tried) == _MAX_SLEEPS_FOR_ROOM:
                    raise
            tried.append(box := min(unused, key=lambda each: each.last_used))
            async with box.lock:
                with contextlib.suppress(WetwareError):  # another one is tried
                    await box.save(sleep=True)

    def _register(self, entry: Entry, python: KeptInterpreter) -> AwakeSandbox:
        address = entry.address
        claim, on_end = Claim(address, entry.token), partial(self.awake.pop, address)
        box = AwakeSandbox(self.ledger, claim, python, self.lock_of(address), self._background, on_end)
        self.awake[address], box.has_notice = box, bool(entry.record.notice)
        return box

    # --- the lease
    async def _claim(self, entry: Entry) -> Entry | None:
        self._check_open()
        lease = await self._current_lease()
        try:
            return await self.ledger.claim(entry, lease)
        except WetwareError as error:
            if isinstance(error, BrokenError) or await self.ledger.store.get(_lease_key(lease)) is not None:
                raise
        return await self.ledger.claim(entry, await self._current_lease(ended=lease))

    async def _current_lease(self, ended: HeldLease | None = None) -> HeldLease:
        async with self._lease_lock:
            if self._lease is None or self._lease is ended:
                self._lease = None
                await self._held.aclose()
                lease = await self._held.enter_async_context(self.ledger.store.lease(LEASE_SECONDS))
                await self.ledger.store.put(_lease_key(lease), self.ledger.me, lease=lease)
                self._lease = lease
            return self._lease

    def _check_claims(self, address: Address | None) -> None:
        async def check(box: AwakeSandbox) -> None:
            async with box.lock:  # its own last save also removes the holder
                with contextlib.suppress(WetwareError):
                    if not box.has_ended:
                        await box.check()

        for each in self.awake if address is None else self.awake.keys() & {address}:
            self._background(check(self.awake[each]))

    # --- ending
    async def kill(self, address: Address) -> None:
        """Delete a sandbox. Raises `NoSandboxError`."""
        while not await self.ledger.delete(entry := await self.ledger.get(address, even_damaged=True)):
            pass
        if (box := self.awake.get(address)) is not None and box.claim.token == entry.token:
            async with box.lock:
                await box.end()

    async def _release_replaced_states(self) -> None:
        """Free replicas at once. The store's scans miss a short-lived save, and then keep it for an hour."""
        while True:
            await self.ledger.release_state(*await self.index.replaced.get())

    async def _expire_due_sandboxes(self) -> None:
        while True:
            address = await self.index.due.get()
            self.index.remind(address, 10 * RETRY_SECONDS)  # until its record changes
            try:
                await self._expire(address)
            except NoSandboxError:
                pass
            except WetwareError as error:
                _log.debug("cannot end sandbox %s at its timeout yet: %s", address.id, error)

    async def _expire(self, address: Address) -> None:
        async with self.lock_of(address):
            entry = await self.ledger.find_or_clear(address)
            if entry is None or not entry.record.expires:
                self.index.remind(address, None)
            elif not entry.record.is_due:  # the two clocks have drifted
                self.index.remind(address, entry.record.expires - time.time())
            elif (box := self.awake.get(address)) is not None:
                await box.force_sleep("its timeout ended", pause=True)
            elif entry.holder in ("", self.ledger.me) and not entry.record.name:
                await self.ledger.write(entry, entry.record.as_paused(), release=True)

    def _check_open(self) -> None:
        if self._closing:
            raise BrokenError("this node is stopping: use another node")

    async def close(self) -> None:
        """Save the sandboxes that are awake, and end them."""
        self._closing = True

        async def sleep(box: AwakeSandbox) -> None:
            async with box.lock:
                if not box.has_ended:
                    await box.force_sleep("its node was stopped")

        try:
            async with asyncio.timeout(SHUTDOWN_SECONDS):
                await asyncio.gather(*map(sleep, self.awake.values()))
        except TimeoutError:
            _log.warning(
                "%d sandboxes were not saved in time: they lose their latest changes", len(self.awake)
            )
        finally:
            await asyncio.gather(*(box.end() for box in self.awake.values()))
            for task in self._tasks:
                task.cancel()
            await asyncio.gather(*self._tasks, self._held.aclose(), return_exceptions=True)


def _lease_key(lease: HeldLease) -> str:
    """Return the key that shows whether a lease still exists."""
    return f"{KEPT_PREFIX}lease/{lease.number}"
