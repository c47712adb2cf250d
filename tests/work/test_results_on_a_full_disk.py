"""The result of a job or a function, on a node that has no space for its blob."""

import asyncio

import pytest
import virtual_time

from wetware.errors import LimitError
from wetware.process.reasons import Exited
from wetware.sandbox.result import Result
from wetware.services.blobs.full_disk import full_disk_error
from wetware.work.results import MAX_INLINE_BYTES, MAX_SPACE_WAIT_SECONDS, pack_result, unpack

LARGE = Result(stdout_bytes=b"", stderr_bytes=b"", reason=Exited(0), value="x" * 2 * MAX_INLINE_BYTES)
NEARLY_FULL = LimitError("the disk is nearly full", limit="blob-space", used=1, allowed=2)
TOO_LARGE = LimitError("the store is full", limit="blob-space", used=3, allowed=2)
QUOTA = LimitError("the account's limit is reached", limit="blobs", used=1, allowed=2)


@pytest.mark.parametrize(
    ("error", "lasts", "is_stored", "waits"),
    [
        (full_disk_error(), 60, True, 60),
        (NEARLY_FULL, 60, True, 60),
        (full_disk_error(), 9999, False, MAX_SPACE_WAIT_SECONDS),
        (TOO_LARGE, 60, False, 0),
        (QUOTA, 60, False, 0),
    ],
)
def test_result_waits_only_for_space_that_the_node_can_gain(error, lasts, is_stored, waits):
    async def main():
        loop = asyncio.get_running_loop()
        began = loop.time()

        class Blobs:
            async def put(self, *_, **__):
                if loop.time() < began + lasts:
                    raise error
                return "cid"

        packed = await pack_result(LARGE, None, begun=1, blobs=Blobs, name="a")
        assert (packed.blobs == ["cid"]) == is_stored
        assert (str(error) in str(unpack(packed.content)["reason"])) != is_stored
        assert loop.time() - began == pytest.approx(waits, abs=4)

    virtual_time.run(main())
