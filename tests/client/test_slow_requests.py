"""Waiting for a request without a timeout, while the node answers checks."""

import asyncio

import pytest
import virtual_time

from wetware.client.slow_requests import wait_while_alive
from wetware.errors import NodeLostError


def run(request, fail_after=None):
    """Return the request's outcome, the times of the checks, and the number of tasks left."""
    checks = []

    async def check(waited):
        checks.append(waited)
        if waited == fail_after:
            raise NodeLostError("frozen", node="anna")

    async def main():
        try:
            outcome = await wait_while_alive(request(), 10, check)
        except (NodeLostError, TimeoutError) as error:
            outcome = type(error)
        await asyncio.sleep(100)
        return outcome, checks, len(asyncio.all_tasks()) - 1

    return virtual_time.run(main())


@pytest.mark.parametrize(("seconds", "checks"), [(1, []), (25, [10, 20])])
def test_liveness_of_the_node_is_checked_periodically_until_a_slow_request_is_answered(seconds, checks):
    assert run(lambda: asyncio.sleep(seconds, "answer")) == ("answer", checks, 0)


def test_failed_liveness_check_cancels_the_request_and_raises_its_own_error():
    cancelled = []

    async def request():
        try:
            await asyncio.sleep(1000)
        except asyncio.CancelledError:
            cancelled.append(True)
            raise

    assert (run(request, fail_after=20), cancelled) == ((NodeLostError, [10, 20], 0), [True])


def test_timeout_error_raised_by_the_request_reaches_the_caller_unchanged():
    assert run(lambda: asyncio.wait_for(asyncio.sleep(1000), 15)) == (TimeoutError, [10], 0)
