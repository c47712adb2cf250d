"""Programs that spawn in a tight loop while `test_signals.py` sends them signals."""

import asyncio
import itertools
import signal
import sys
import threading
from pathlib import Path

from wetware import Node
from wetware.host.spawn_plan import SpawnPlan

GUESTS = Path(__file__).parent.parent / "guests" / "wat"
HELLO = (GUESTS / "hello.wat").read_bytes()
SPIN = (GUESTS / "spin.wat").read_bytes()


class Interruption(Exception):  # noqa: N818 - it is not an error
    """Raised by a signal handler at an arbitrary point in the program."""


def said(word):
    print(word, flush=True)


async def spawn_for_ever(announce):
    async with Node(runners=2) as node:
        program = await node.load(HELLO)
        spinning = await node.load(SPIN)
        await node.spawn(spinning)
        for number in itertools.count():
            if number == 50:
                said(announce)
            process = await node.spawn(program, stdout="null")
            other = await node.spawn(spinning)
            other.pause()
            other.resume()
            other.kill()
            await process.wait()


def interrupt():
    """Handle Ctrl-C as `asyncio.run` does: the first one cancels, and the second raises anywhere."""
    asyncio.run(spawn_for_ever("ready"))


def interrupt_raising():
    """Ctrl-C raises KeyboardInterrupt wherever it arrives."""
    runner = asyncio.Runner()
    with runner:
        task = runner.get_loop().create_task(spawn_for_ever("ready"))
        signal.signal(signal.SIGINT, signal.default_int_handler)
        runner.get_loop().run_until_complete(task)


class Alarm:
    """A signal handler that raises once, at an arbitrary point after `arm`."""

    def __init__(self):
        self.armed = False

    def __call__(self, *_arguments):
        if self.armed:
            self.armed = False
            raise Interruption


async def survive(installed_late):
    """Raise alarms in the middle of spawns, and check that the node is consistent after each."""
    alarm = Alarm()
    if not installed_late:
        signal.signal(signal.SIGALRM, alarm)
    async with Node(runners=2) as node:
        if installed_late:
            signal.signal(signal.SIGALRM, alarm)
        program = await node.load(HELLO)
        for _ in range(5):
            await (await node.spawn(program, stdout="null")).wait()
        start = node._running_components[2].start  # alarms inside the event loop itself are out of scope
        caught = 0
        signal.setitimer(signal.ITIMER_REAL, 0.0003, 0.0003)
        while caught < 200:
            try:
                alarm.armed = True
                while True:
                    start(SpawnPlan(program=program, name="x", stdout="null"))
            except Interruption:
                caught += 1
            await asyncio.sleep(0)
        signal.setitimer(signal.ITIMER_REAL, 0)
        async with asyncio.timeout(60):
            while node.ps():  # noqa: ASYNC110 - nobody holds these processes
                await asyncio.sleep(0.001)
            code = await (await node.spawn(program, stdout="null")).wait()
    said(f"code {code} left {len([t for t in threading.enumerate() if t.name.startswith('ww-')])}")


def alarm():
    asyncio.run(survive(installed_late=False))


def alarm_installed_late():
    asyncio.run(survive(installed_late=True))


async def kill_from_a_handler():
    """Kill from a signal handler while this thread changes the table, without deadlock or corruption."""
    async with Node(runners=2) as node:
        program = await node.load(HELLO)
        spinning = await node.load(SPIN)
        victims = []

        def kill(*_arguments):
            for victim in victims:
                victim.kill()
            victims.clear()

        signal.signal(signal.SIGALRM, kill)
        signal.setitimer(signal.ITIMER_REAL, 0.0003, 0.0003)
        for _ in range(300):
            victim = await node.spawn(spinning)
            victims.append(victim)
            process = await node.spawn(program, stdout="null", link=None)
            assert await process.wait() == 0
            assert await victim.wait() == 0xFFFFFFFF
        signal.setitimer(signal.ITIMER_REAL, 0)
        assert node.ps() == []
    said("done")


def handler_kills():
    asyncio.run(kill_from_a_handler())


if __name__ == "__main__":
    globals()[sys.argv[1]]()
