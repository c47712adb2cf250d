"""A kept sandbox's lifecycle, saves and claim guard, with a fake process and store, in virtual time."""

import asyncio
import contextlib
import random
from dataclasses import replace
from types import SimpleNamespace

import pytest
from virtual_time import run

from wetware.errors import BrokenError, ClosedError, WetwareError
from wetware.kept.node import awake
from wetware.kept.node.awake import AwakeSandbox
from wetware.kept.node.claim_guard import ClaimGuard
from wetware.kept.node.ledger import Address, Claim, Entry, Record
from wetware.kept.records import SandboxBusyError
from wetware.process.reasons import Exited, Killed
from wetware.sandbox.core.lifecycle import Lifecycle, Saving, State
from wetware.sandbox.core.losses import Kept, LossKind, Receipt

ADDRESS = Address("ada", "0" * 20)
MAX_UNSAVED_SECONDS = 60
"""What the documentation promises for files."""


def now():
    return asyncio.get_running_loop().time()


OPEN_GATE = SimpleNamespace(check_open=lambda: None, turn=lambda *_: contextlib.nullcontext())


class Process:
    """Its files and its variables are each a counter."""

    has_connections = has_thread = False
    ended, snippets = None, 0

    def __init__(self, world, start):
        self.world, self.start, self.sleeps_after = world, start, world.idle
        self.files, self.variables, self.saved_files = start.files, start.variables, world.saved.files
        self.life, self._on_exit = Lifecycle(Saving.NEVER, 0.0, 0.0), []

    alive = property(lambda self: self.ended is None)
    losses = property(lambda self: self.life.losses.pending)
    has_saved_variables = property(lambda self: self.start.has_memory)

    def process(self):
        return self

    def on_exit(self, callback):
        self._on_exit.append(callback)

    def end(self, reason):
        if self.alive:
            self.ended = reason
            for callback in self._on_exit:
                asyncio.get_running_loop().call_soon(callback)

    async def stop(self):
        self.end(Killed())

    async def snapshot(self, *, force=False):
        if not self.alive:
            raise ClosedError("it has ended")
        self.has_thread &= not force
        if self.has_thread:
            raise SandboxBusyError("a thread runs")
        snapshot = SimpleNamespace(files=self.files, variables=self.variables, has_memory=True)
        await self.world.delay()
        return snapshot

    async def snapshot_files(self):
        if self.files == self.saved_files:
            return None
        return SimpleNamespace(**{**vars(self.start), "files": self.files})

    def mark_saved(self, snapshot):
        self.start, self.saved_files = snapshot, snapshot.files


class World:
    """One sandbox's store, its keeper, and its clients."""

    def __init__(self, seed):
        self.rng = rng = random.Random(seed)
        self.idle = rng.choice([0.5, 30, 600])
        self.sessions = SimpleNamespace(bucket=SimpleNamespace(problem="") if seed % 2 else None)
        self.record, self.saved = Record(created=0.0), SimpleNamespace(files=0, variables=0, has_memory=False)
        self.lease = SimpleNamespace(take=self.delay, is_confirmed=True)
        self.lock, self.slots, self.tasks = asyncio.Lock(), asyncio.Semaphore(4), []
        self.box = self.guard = None
        self.is_full, self.healthy_since, self.refusals = False, 0.0, []
        self.writes, self.variables, self.crashes, self.told = [0.0], 0, 0, []

    @property
    def recorded_restarts(self):
        return sum(each.kind is LossKind.RESTART for each in (*self.told, *self.record.losses.pending))

    async def delay(self):
        await asyncio.sleep(self.rng.choice([0, 0.01, 0.5]))

    # --- the store
    def save_slots(self, _account):
        return self.slots

    upload_slots = save_slots

    async def check(self, _claim):
        return Entry(ADDRESS, self.record)

    get = check

    async def update_claimed(self, claim, change, *, release=False):
        former, self.record = await self.check(claim), change(self.record)
        return former

    async def save(self, claim, snapshot, change, *, release=False):
        await self.delay()
        if self.is_full:
            self.refusals.append(now())
            raise BrokenError("the store is full")
        assert snapshot.files >= self.saved.files, "an older save has replaced a newer one"
        self.saved, self.record = snapshot, change(replace(self.record, saved=1.0))

    # --- the keeper
    def background(self, work):
        self.tasks.append(asyncio.create_task(work))

    def wake(self, start):
        claim, process = Claim(ADDRESS, 1), Process(self, start)
        life, losses_before = Lifecycle(Saving.CHECKPOINTS, self.idle, now()), self.recorded_restarts
        guard = ClaimGuard(self, self.lease, claim, life, lambda: None, None, lambda _: box.set_timer())

        def on_end():
            assert not (process.alive and life.uses and not box._stopping), "it sleeps while it is in use"
            guard.close()
            self.box = None
            if process.ended == Exited(3) and self.recorded_restarts == losses_before:
                # It has gone to sleep before its end was handled.
                assert (self.saved.variables, self.saved.files) == (process.variables, process.files)
                self.crashes -= 1

        async def restart(unstored, loss):
            self.record = self.record.with_losses(loss)
            await box.end()
            self.wake(unstored).begin_use()
            self.box.end_use()

        box = self.box = AwakeSandbox(self, claim, process, life, self.lock, self.background, on_end, restart)
        self.guard = guard
        return box

    @contextlib.asynccontextmanager
    async def use(self):
        while True:
            if self.box is not None and not self.box.python.alive:
                await self.box.report_exit()
            async with self.lock:
                if (box := self.box or self.wake(self.saved)).python.alive:
                    guard = self.guard
                    box.begin_use()
                    break
        try:
            await guard.thawed.wait()
            yield box
        finally:
            box.end_use()

    # --- clients
    def write(self, process):
        if process.alive:
            assert process.files == len(self.writes) - 1, "a file was lost"
            process.files += 1
            self.writes.append(now())

    def receive(self, losses):
        self.told += [each for each in losses if each in self.record.losses.pending]
        self.record = self.record.acknowledged(Receipt.of(losses))

    async def upload(self):
        async with self.use() as box:
            self.write(box.python)

    async def snippet(self):
        async with self.use() as box, box.turn(OPEN_GATE):
            process = box.python
            self.receive(self.record.losses.pending)
            if process.variables != self.variables:
                restarts = [each for each in self.told if each.kind is LossKind.RESTART]
                assert len(restarts) == self.crashes > 0, "variables were lost in silence"
                assert (restarts[-1].kept is Kept.FILES) <= (process.variables == 0)
            self.variables = process.variables = process.variables + 1
            process.has_thread = self.rng.random() < 0.1
            process.has_connections = self.rng.random() < 0.1
            if self.rng.random() < 0.5:  # a changed file would hide a missed change of variables
                self.write(process)
            await asyncio.sleep(self.rng.choice([0, 0.1, 5, 100]))
            self.receive((await box.losses_after_snippet()).pending)

    async def command(self):
        async with self.use() as box:
            box.commands[pid := self.rng.getrandbits(32)] = None
            for _ in range(self.rng.choice([1, 10])):
                self.write(box.python)
                await asyncio.sleep(20)
            del box.commands[pid]

    async def pause(self):
        async with self.lock:
            if self.box is not None and self.box.life.state is State.AWAKE:
                await self.box.save(sleep=True, pause=True)

    # --- faults
    async def crash(self):
        if (box := self.box) is not None and box.python.alive and not self.lock.locked():
            self.crashes += 1
            box.python.end(Exited(3))

    async def fill_store(self):
        if self.healthy_since <= now():
            self.is_full, self.healthy_since = True, float("inf")
            await asyncio.sleep(self.rng.choice([1, 200]))
            self.is_full, self.healthy_since = False, now()

    async def doubt_lease(self):
        if self.box is not None and self.healthy_since <= now():
            self.lease.is_confirmed, self.healthy_since = False, float("inf")
            self.guard.freeze()
            box = self.box
            await asyncio.sleep(self.rng.choice([1, 100]))
            assert box.life.state in (State.FROZEN, State.CLOSED), "it runs without a certain claim"
            self.lease.is_confirmed, self.healthy_since = True, now()

    async def attempt(self, step):
        with contextlib.suppress(WetwareError):
            await step()

    def check_saved_files(self):
        if oldest := self.writes[self.saved.files + 1 :][:1]:
            assert now() - max(oldest[0], self.healthy_since) <= MAX_UNSAVED_SECONDS, "a file stays unsaved"

    async def play(self):
        steps = [self.upload, self.snippet] * 4
        steps += [self.command, self.pause, self.crash, self.fill_store, self.doubt_lease]
        for _ in range(60):
            self.background(self.attempt(self.rng.choice(steps)))
            await asyncio.sleep(self.rng.choice([0, 0.01, 1, 10, 50]))
            self.check_saved_files()
        await asyncio.sleep(3000)
        await self.snippet()
        self.box.python.has_thread = self.box.python.has_connections = False
        await asyncio.sleep(self.idle + MAX_UNSAVED_SECONDS)
        await asyncio.gather(*self.tasks)
        assert self.box is None, "an idle sandbox stays awake"
        assert (self.saved.files, self.saved.variables) == (len(self.writes) - 1, self.variables)
        assert (self.record.unsaved_since, self.record.save_error) == (0, "")
        self.receive(self.record.losses.pending)
        assert sum(each.kind is LossKind.RESTART for each in self.told) == self.crashes


@pytest.fixture(autouse=True)
def virtual_clock(monkeypatch):
    monkeypatch.setattr(awake, "time", SimpleNamespace(monotonic=now, time=lambda: 1e9 + now()))


@pytest.mark.slow
@pytest.mark.seeds(range(300), quick=20)
def test_random_history_keeps_all_files_and_reports_each_loss_once(seed):
    run(World(seed).play())


def test_failing_saves_are_tried_at_growing_intervals_and_reported_once():
    async def main(world):
        world.is_full, world.idle = True, 0.5
        await world.upload()
        await asyncio.sleep(1000)
        assert 20 < len(world.refusals) < 60
        for _ in range(3):
            async with world.use() as box:
                world.receive((await box.losses_after_snippet()).pending)
            await asyncio.sleep(100)
        assert [each.kind for each in world.told] == [LossKind.FAILING_SAVES]
        assert world.record.save_error == "the store is full"

    run(main(World(0)))


def test_frozen_sandbox_is_saved_only_after_it_has_thawed():
    async def main(world):
        await world.upload()
        world.lease.is_confirmed = False
        world.guard.freeze()
        await asyncio.sleep(1000)
        assert world.saved.files == 0
        world.lease.is_confirmed = True
        await asyncio.sleep(5)
        assert world.saved.files == 1

    run(main(World(0)))
