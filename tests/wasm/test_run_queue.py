"""A sandbox gets one share of the runners while others wait, and idle runners otherwise."""

from collections import Counter, deque

import pytest

from wetware.wasm.scheduling.run_queue import MAX_CONSECUTIVE_WOKEN_FIBERS, RunQueue

SLICE = 100


def simulate(runners, sizes, *, woken=False, turn=SLICE):
    """Return each sandbox's fraction of the time. `woken` and `turn` apply to those with subprocesses."""
    queue, running, used = RunQueue(SLICE), deque(), Counter()

    def push(name):
        queue.push(name, name if sizes[name] > 1 else None, woken=woken and sizes[name] > 1)

    for name in Counter(sizes).elements():
        push(name)
    for _ in range(3000):
        while len(running) < runners:
            running.append(queue.pop())
        name, share = running.popleft()
        used[name] += turn if sizes[name] > 1 else SLICE
        push(name)
        if share is not None:
            queue.end_turn(share, turn)
    return pytest.approx([used[name] / used.total() for name in sizes], abs=0.01)


@pytest.mark.guarantee("allowances")
@pytest.mark.parametrize("runners", [1, 2, 3])
def test_sandbox_with_forty_busy_processes_gets_one_share(runners):
    assert simulate(runners, {"a": 40, "b": 1, "c": 3}) == [1 / 3] * 3


@pytest.mark.parametrize("turn", [5, 90, SLICE])
def test_processes_that_wake_each_other_get_one_share(turn):
    assert simulate(1, {"a": 40, "b": 1}, woken=True, turn=turn) == [0.5, 0.5]


def test_sandboxes_divide_the_idle_runners():
    assert simulate(8, {"a": 40, "b": 1}) == [7 / 8, 1 / 8]
    assert simulate(9, {"a": 400, "b": 1, "c": 10}) == [4 / 9, 1 / 9, 4 / 9]


@pytest.mark.parametrize("sandbox", [None, "sandbox"])
def test_woken_fibers_go_first_without_starving_a_preempted_one(sandbox):
    queue, order = RunQueue(SLICE), []
    for fiber in range(100):
        queue.push(fiber, sandbox, woken=fiber > 0)
    for _ in range(100):
        fiber, share = queue.pop()
        order.append(fiber)
        if share is not None:
            queue.end_turn(share, 1)
    assert order.index(0) == MAX_CONSECUTIVE_WOKEN_FIBERS
    assert (queue.pop(), queue._shares) == ((None, None), {})
