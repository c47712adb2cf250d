"""An unnamed sandbox from a template has a timeout, which its program renews until it closes the sandbox."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from virtual_time import in_virtual_time

from wetware.api.backends import ORPHAN_SECONDS, KeptBackend
from wetware.errors import BrokenError


class FakeSandboxes:
    """A cluster's sandboxes, and also the only one of them. The first `failures` renewals fail."""

    def __init__(self, failures):
        self.failures, self.expired, self.kill = failures, asyncio.Event(), AsyncMock()

    def __getitem__(self, _id):
        return self

    async def create(self, template, **options):
        self._expire_after(options["timeout"])
        return SimpleNamespace(id="box", directory="", template=template, unapplied_env=())

    async def set_timeout(self, seconds):
        if self.failures:
            self.failures -= 1
            raise BrokenError("the connection was lost")
        self._timer.cancel()
        self._expire_after(seconds)

    def _expire_after(self, seconds):
        self._timer = asyncio.get_running_loop().call_later(seconds, self.expired.set)


@pytest.mark.parametrize("failures", [0, 3])
@in_virtual_time
async def test_timeout_of_an_unnamed_sandbox_is_renewed_until_it_is_closed(failures):
    sandboxes = FakeSandboxes(failures)
    find_node = AsyncMock(return_value=SimpleNamespace(sandboxes=sandboxes))
    backend = await KeptBackend.create(find_node, template="", name=None, env=None, typed=None)
    await asyncio.sleep(10 * ORPHAN_SECONDS)
    assert not sandboxes.expired.is_set()
    await backend.close(delete=False)
    sandboxes.kill.assert_awaited_once()
    await asyncio.sleep(ORPHAN_SECONDS + 1)
    assert sandboxes.expired.is_set()
