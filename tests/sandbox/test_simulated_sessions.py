"""The owner of an unnamed or a named `Sandbox`, with a fake process and name, in virtual time."""

import asyncio
import contextlib
import math
import random
from types import SimpleNamespace

import pytest
from fake_interpreter import FakeFiles, FakeInterpreter, saved_state
from virtual_time import run

from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.process.reasons import Exited
from wetware.sandbox.core.lifecycle import Lifecycle, Saving
from wetware.sandbox.core.losses import Kept
from wetware.sandbox.session import owner, requests
from wetware.sandbox.session.launcher import Origin
from wetware.sandbox.session.place import MemoryPlace, Place, Then

pytestmark = pytest.mark.search


class Name(Place):
    saving = Saving.CHECKPOINTS
    saved, is_held, is_full = None, False, False

    def __init__(self, delay):
        self.delay = delay

    async def open(self):
        await self.delay()
        self.is_held = True
        return Origin(self.saved)

    async def attach(self, _running, losses):
        assert self.is_held, "a process runs without the name"
        return losses

    async def store(self, snapshot, _then, _save):
        await self.delay()
        assert self.is_held, "it is saved without the name"
        if self.is_full:
            raise BrokenError("the store is full")
        self.saved = snapshot

    async def release(self, then):
        self.is_held &= then is Then.SLEEP


class World:
    def __init__(self, seed, is_named):
        self.rng = random.Random(seed)
        self.place = Name(self.delay) if is_named else MemoryPlace(Origin())
        idle = self.rng.choice([0.5, 30]) if is_named else math.inf
        self.owner = owner.SessionOwner(
            Lifecycle(self.place.saving, idle, survives_crashes=True),
            self.place,
            launch=self.launch,
            commands=tuple,
            lock=asyncio.Lock(),
            background=self.background,
        )
        self.tasks, self.processes, self.told = [], [], []
        self.files = self.variables = self.crashes = self.excused = 0
        self.has_room = True

    async def delay(self):
        await asyncio.sleep(self.rng.choice([0, 0.01, 0.5]))

    def background(self, work):
        self.tasks.append(asyncio.create_task(work))

    async def launch(self, origin):
        await self.delay()
        if not self.has_room:
            raise LimitError("the node is full", limit="memory")
        assert all(each.ended for each in self.processes), "it has two processes"
        self.processes.append(FakeInterpreter(origin.start, self.delay))
        return self.processes[-1], origin.start

    def receive(self):
        losses = self.owner.life.losses.pending
        self.owner.life.acknowledge(losses)
        self.told += [each for each in losses if not each.is_warning]

    def write(self, process):
        if not process.ended:
            assert process.files == self.files, "a file was lost"
            self.files = process.files = process.files + 1

    async def upload(self):
        process = await self.owner.wake(has_turn=False)
        self.owner.requests.begin_use()
        try:
            await process.start_up()
            await self.delay()
            self.write(process)
        finally:
            self.owner.requests.end_use()

    async def snippet(self):
        async def code(process):
            self.receive()
            if process.variables != self.variables:
                assert len(self.told) > self.excused, "variables were lost in silence"
                assert (self.told[-1].kept is Kept.FILES) <= (process.variables == 0)
            self.excused = len(self.told)
            self.variables = process.variables = process.variables + 1
            process.has_thread = self.rng.random() < 0.1
            self.write(process)
            await asyncio.sleep(self.rng.choice([0, 0.1, 5]))
            if self.rng.random() < 0.3:  # as a host function does
                await self.attempt(self.upload)

        async with self.owner.requests:
            await self.owner.give_turn_to_save()
            await self.owner.wake(has_turn=True)
            await self.owner.run({"source": code}, None)

    async def pause(self):
        await self.owner.pause(force=False)

    async def crash(self):
        is_second_try = not any(each.has_files for each in self.processes[-2:])  # which may cost the files
        if self.owner.is_running and not (self.owner.lock.locked() or is_second_try):
            self.crashes += 1
            await self.owner.running.end(Exited(3))

    async def fill_store(self):
        self.place.is_full = True
        await asyncio.sleep(self.rng.choice([1, 100]))
        self.place.is_full = False

    async def fill_node(self):
        self.has_room = False
        await asyncio.sleep(self.rng.choice([1, 20]))
        self.has_room = True

    async def attempt(self, step):
        with contextlib.suppress(WetwareError):
            await step()

    async def play(self):
        await self.owner.start()
        await self.upload()
        steps = (
            [self.upload, self.snippet] * 3 + [self.pause, self.crash] * 2 + [self.fill_store, self.fill_node]
        )
        for _ in range(60):
            self.background(self.attempt(self.rng.choice(steps)))
            await asyncio.sleep(self.rng.choice([0, 0.01, 1, 10]))
            self.receive()
        await asyncio.sleep(1000)
        await self.snippet()
        await self.owner.close()
        await asyncio.gather(*self.tasks)
        assert len(self.told) == self.crashes
        assert all(each.ended for each in self.processes)


@pytest.fixture
def virtual_clock(monkeypatch):
    for module in owner, requests:
        monkeypatch.setattr(
            module, "time", SimpleNamespace(monotonic=lambda: asyncio.get_running_loop().time())
        )


@pytest.mark.usefixtures("virtual_clock")
@pytest.mark.parametrize(("pause", "has_thread"), [(0, False), (5, False), (5, True)])
def test_named_session_in_use_is_saved_within_a_minute(pause, has_thread):
    async def code(process):
        process.files = process.variables = process.files + 1
        process.has_thread = has_thread
        changes.append(asyncio.get_running_loop().time())
        await asyncio.sleep(1)

    async def play():
        world.owner.life.set_idle(600)
        await world.owner.start()
        for _ in range(200):
            async with world.owner.requests:
                await world.owner.give_turn_to_save()
                await world.owner.wake(has_turn=True)
                await world.owner.run({"source": code}, None)
            if pause:
                await asyncio.sleep(pause)
            old = sum(each < asyncio.get_running_loop().time() - 60 for each in changes)
            saved = world.place.saved or saved_state()
            assert saved.files >= old
            assert has_thread or saved.variables >= old
        assert (len(world.processes), world.owner.life.losses.pending) == (1, ())
        await world.owner.close()

    world, changes = World(0, is_named=True), []
    run(play())


@pytest.mark.usefixtures("virtual_clock")
@pytest.mark.seeds(range(300), quick=10)
@pytest.mark.parametrize("is_named", [False, True])
def test_random_history_keeps_all_files_and_reports_each_loss_once(seed, is_named):
    world = World(seed, is_named)
    run(world.play())
    if is_named:
        saved = world.place.saved
        assert (saved.files, saved.variables, world.place.is_held) == (world.files, world.variables, False)


@pytest.mark.parametrize("fails", [False, True])
def test_late_start_up_of_an_ended_process_does_not_cost_its_successor_the_files(fails):
    async def play():
        await world.owner.start()
        await world.upload()
        await world.owner.running.end(Exited(3))
        slow = await world.owner.wake(has_turn=False)

        async def keep_files(start):
            await slow.end(Exited(3))
            await world.owner.wake(has_turn=False)  # as another request does meanwhile
            if fails:
                raise BrokenError("it has ended")
            return FakeFiles(slow, start)

        slow.keep_files = keep_files
        await slow.start_up()
        await world.upload()
        assert world.owner.running.has_files
        await world.owner.close()

    world = World(0, is_named=False)
    run(play())


def test_deleting_a_name_waits_for_the_running_snippet():
    async def code(_process):
        world.background(world.owner.delete())
        await asyncio.sleep(10)

    async def play():
        await world.owner.start()
        async with world.owner.requests:
            assert (await world.owner.run({"source": code}, None)).reason == Exited(0)
        await asyncio.gather(*world.tasks)
        assert world.owner.ended

    world = World(0, is_named=True)
    run(play())
