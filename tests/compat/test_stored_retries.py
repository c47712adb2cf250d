"""The retries of jobs and messages that formats since 15 store continue with their guarantees.

`make_data.py` writes the folder `retries`, with `programs/write_retries.py`. Until a release has recorded it,
the current code writes it here.
"""

import contextlib

import pytest
from guests_fixtures import PYTHON_GUESTS
from versions import FORMATS, ROOT, TIMEOUT_SECONDS, environment, opened, recorded, restore, run_program, ww
from waiting import until

from wetware.durable_actors.core import turn
from wetware.errors import BrokenError

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture(params=[version for version in FORMATS if version >= 15] or ["current"])
def folder(request, tmp_path):
    """Provide a folder with the files of a format."""
    if request.param == "current":
        env = environment(ROOT, tmp_path)
        ww(env, "cluster", "key", "create")
        run_program(env, "write_retries.py", tmp_path)
    else:
        restore(recorded(request.param), tmp_path)
    return tmp_path


async def test_stored_retries_make_no_change_twice_unless_they_are_fresh(folder, monkeypatch):
    monkeypatch.setattr(turn, "FIRST_RETRY_SECONDS", 0.001)

    async def failed(tills):
        with contextlib.suppress(BrokenError):
            return [each async for each in tills.messages() if each.has_failed]

    for _ in range(2):
        async with opened(folder, "retries") as client:
            tills = client.actors["Till"]
            [message] = await until(lambda kind=tills: failed(kind), seconds=10 * TIMEOUT_SECONDS)
            assert message.attempts == 5
            await (jobs := await client.jobs("fresh")).resume()
            assert (await jobs.result("a", wait="10m")).ok
            for name, reason in ("timed", "with other arguments"), ("undone", "may have undone"):
                await (jobs := await client.jobs(name)).retry()
                assert reason in (await jobs.result("a", wait="10m")).attempts[-1].error
            counts = {"message": 2, "fresh": 2, "timed": 1, "undone": 0}
            assert {key: await tills[key].read() for key in counts} == {
                key: [count, "PAID"] for key, count in counts.items()
            }
