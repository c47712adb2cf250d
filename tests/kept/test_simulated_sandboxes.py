"""A kept sandbox's owner, place and claim guard, with a fake process and store, in virtual time."""

import asyncio
import contextlib
import random
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from fake_interpreter import FakeInterpreter, saved_state
from virtual_time import run

from wetware.errors import BrokenError, WetwareError
from wetware.kept.node import awake, ledger_place
from wetware.kept.node.awake import AwakeSandbox
from wetware.kept.node.claim_guard import ClaimGuard
from wetware.kept.node.ledger import Address, Claim, Entry, Record
from wetware.process.reasons import Exited
from wetware.sandbox.core.losses import Kept, LossKind, Receipt
from wetware.sandbox.session import owner, requests
from wetware.sandbox.session.launcher import Origin
from wetware.sandbox.session.place import Then

pytestmark = pytest.mark.search

ADDRESS = Address("ada", "0" * 20)
MAX_UNSAVED_SECONDS = 60
"""What the documentation promises for files."""


def now():
    return asyncio.get_running_loop().time()


OPEN_GATE = SimpleNamespace(check_open=lambda: None, turn=lambda *_: contextlib.nullcontext())


class World:
    """One sandbox's store, its keeper, and its clients."""

    def __init__(self, seed):
        self.rng = rng = random.Random(seed)
        self.idle = rng.choice([0.5, 30, 600])
        self.sessions = SimpleNamespace(bucket=SimpleNamespace(problem="") if seed % 2 else None)
        self.record, self.saved = Record(created=0.0), saved_state()
        self.lease = SimpleNamespace(take=self.delay, is_confirmed=True)
        self.lock, self.slots, self.tasks = asyncio.Lock(), asyncio.Semaphore(4), []
        self.box = self.guard = None
        self.is_full, self.healthy_since, self.refusals = False, 0.0, []
        self.writes, self.variables, self.crashes, self.told = [0.0], 0, 0, []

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

    async def wake(self):
        guard = ClaimGuard(
            self, self.lease, Claim(ADDRESS, 1), lambda: None, None, lambda _: box.owner.set_timer()
        )

        async def launch(origin):
            await self.delay()
            process = FakeInterpreter(origin.start, self.delay)
            return (process, origin.start), SimpleNamespace(idle=self.idle)

        def on_end():
            process = box.place.process
            assert process.ended or not box.life.uses, "it sleeps while it is in use"
            guard.close()
            self.box = None
            if process.ended == Exited(3) and not box.place.unsaved:
                # It has gone to sleep before its end was handled.
                assert (self.saved.variables, self.saved.files) == (process.variables, process.files)
                self.crashes -= 1

        box = AwakeSandbox(
            self, guard, self.record, launch=launch, lock=self.lock, background=self.background, on_end=on_end
        )
        await box.owner.start(Origin(self.saved))
        self.box, self.guard = box, guard
        return box

    @contextlib.asynccontextmanager
    async def use(self):
        while True:
            if self.box is not None:
                await self.box.owner.recover()
            async with self.lock:
                if (box := self.box or await self.wake()).owner.is_running:
                    box.owner.requests.begin_use()
                    break
        try:
            await box.place.guard.thawed.wait()
            yield box
        finally:
            box.owner.requests.end_use()

    # --- clients
    async def write(self, process):
        await process.start_up()
        if not process.ended:
            assert process.files == len(self.writes) - 1, "a file was lost"
            process.files += 1
            self.writes.append(now())

    def receive(self, losses):
        self.told += [each for each in losses if each in self.record.losses.pending]
        self.record = self.record.acknowledged(Receipt.of(losses))

    async def upload(self):
        async with self.use() as box:
            await self.write(box.place.process)

    async def snippet(self):
        async def code(process):
            self.receive(self.record.losses.pending)
            if process.variables != self.variables:
                restarts = [each for each in self.told if each.kind is LossKind.RESTART]
                assert len(restarts) == self.crashes > 0, "variables were lost in silence"
                assert (restarts[-1].kept is Kept.FILES) <= (process.variables == 0)
            self.variables = process.variables = process.variables + 1
            process.has_thread = self.rng.random() < 0.1
            process.network.open = self.rng.random() < 0.1
            if self.rng.random() < 0.5:  # a changed file would hide a missed change of variables
                await self.write(process)
            await asyncio.sleep(self.rng.choice([0, 0.1, 5, 100]))

        async with self.use() as box, box.turn(OPEN_GATE):
            await box.owner.run({"source": code}, None)
            self.receive((await box.record_warnings()).pending)

    async def command(self):
        async with self.use() as box:
            box.commands[pid := self.rng.getrandbits(32)] = SimpleNamespace(pid=1, has_exited=False)
            for _ in range(self.rng.choice([1, 10])):
                await self.write(box.place.process)
                await asyncio.sleep(20)
            del box.commands[pid]

    async def pause(self):
        async with self.lock:
            if self.box is not None and self.guard.is_certain:
                await self.box.save(Then.PAUSE)

    # --- faults
    async def crash(self):
        if (box := self.box) is not None and box.owner.is_running and not self.lock.locked():
            self.crashes += 1
            await box.place.process.end(Exited(3))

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
            assert not box.place.guard.is_certain, "it runs without a certain claim"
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
        self.box.place.process.has_thread = self.box.place.process.network.open = False
        await asyncio.sleep(self.idle + MAX_UNSAVED_SECONDS)
        await asyncio.gather(*self.tasks)
        assert self.box is None, "an idle sandbox stays awake"
        assert (self.saved.files, self.saved.variables) == (len(self.writes) - 1, self.variables)
        assert (self.record.unsaved_since, self.record.save_error) == (0, "")
        self.receive(self.record.losses.pending)
        assert sum(each.kind is LossKind.RESTART for each in self.told) == self.crashes


@pytest.fixture(autouse=True)
def virtual_clock(monkeypatch):
    monkeypatch.setattr(ledger_place, "SaveCharge", Mock(side_effect=lambda _process: Mock()))
    for module in awake, ledger_place, owner, requests:
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=now, time=lambda: 1e9 + now()))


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
                world.receive((await box.record_warnings()).pending)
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
