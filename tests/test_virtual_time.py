"""Nothing but the program determines what happens in virtual time (`support/virtual_time.py`)."""

import asyncio
import gc
import weakref

import virtual_time


def test_order_of_a_set_of_tasks_or_futures_does_not_depend_on_their_addresses():
    async def main():
        loop = asyncio.get_running_loop()
        made = [loop.create_future() for _ in range(50)]
        made += [asyncio.create_task(asyncio.sleep(0)) for _ in range(50)]
        await asyncio.sleep(1)
        return made, [made.index(each) for each in set(made)]

    (_kept, first), (_, second) = virtual_time.run(main()), virtual_time.run(main())
    assert first == second


def test_garbage_is_not_collected_during_a_run():
    class Cycle:
        def __init__(self):
            self.me = self

    async def main():
        garbage = [weakref.ref(Cycle()) for _ in range(10_000)]
        return all(each() for each in garbage)

    assert virtual_time.run(main())
    assert gc.isenabled()
