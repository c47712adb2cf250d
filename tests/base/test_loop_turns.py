"""Callbacks within one event loop iteration. See also `tests/node/test_loop_thread.py`."""

import asyncio
from collections import deque

from wetware.base.loop_turns import SameIterationCallbacks


async def test_ready_callbacks_can_be_counted_while_another_thread_schedules_more():
    turn = SameIterationCallbacks(asyncio.get_running_loop(), "")
    turn.ready = ready = deque()

    class Callback:
        def __eq__(self, _other):
            ready.append(None)  # as `call_soon_threadsafe` may at any moment
            return False

        __hash__ = None

    ready.append(Callback())
    assert turn.count_ready_callbacks(besides=object()) == 2
