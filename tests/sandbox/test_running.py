"""Streaming the output of runs, and the results of runs that are stopped."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import OTHER_MODE_NIGHTLY
from memory_cluster import Cluster

from wetware.errors import BrokenError, LocalError
from wetware.process.reasons import Exited, NodeLost
from wetware.sandbox.replies import new_token, with_length_prefix
from wetware.sandbox.running import ActiveRun

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

WAITS = "print('tëa', flush=True)\nimport asyncio\nawait asyncio.sleep(100)"


@pytest.fixture(params=["here", "there"])
async def place(request, node):
    """Provide a local node, and a remote node over a client connection."""
    if request.param == "here":
        yield node
        return
    async with Cluster() as cluster:
        yield (await cluster.client()).node


@pytest.mark.slow
async def test_output_callback_receives_output_while_the_snippet_runs(place):
    told = []

    def answers(text):
        told.append(text)
        if "question" in text:
            asked.set()

    asked = asyncio.Event()
    source = (
        "import sys\nprint('question', flush=True)\nawait answer()\nprint('done')\nsys.stderr.write('!')\n7"
    )
    result = await place.run(source, capabilities={"answer": asked.wait}, on_output=answers)
    assert result.value == 7, result.stderr
    assert sorted("".join(told)) == sorted("question\ndone\n!")
    assert told[0].startswith("question")


@pytest.mark.slow
async def test_stopped_run_delivers_its_partial_output(place):
    told, printed = [], asyncio.Event()

    def tell(text):
        told.append(text)
        printed.set()

    running = asyncio.create_task(place.run(WAITS, on_output=tell))
    await printed.wait()
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running
    assert told == ["tëa\n"]
    told.clear()
    result = await place.run(WAITS, on_output=tell, limits={"deadline": 0.3})
    assert ("".join(told), result.reason.which) == (result.stdout, "deadline")


@pytest.mark.slow
async def test_exception_in_on_output_ends_the_run(place):
    def fail(text):
        raise ValueError(text)

    with pytest.raises(ValueError, match="tëa"):
        await place.run(WAITS, on_output=fail)
    with pytest.raises(LocalError, match="does not support on_output"):
        place.interpreter(on_output=fail)


class Stream:
    """Returns its chunks one by one, and optionally fails at the end."""

    def __init__(self, *pieces, breaks=False):
        self.pieces, self.breaks = list(pieces), breaks

    async def read(self, limit):
        if not self.pieces and self.breaks:
            raise BrokenError("the connection was lost")
        return self.pieces.pop(0) if self.pieces else b""


class Ended:
    """A process on another node that has exited with code 0."""

    def __init__(self, *output, breaks=False):
        self.stdout, self.stderr, self.node = Stream(*output, breaks=breaks), Stream(), self
        self.name = "anna"

    async def monitor(self):
        return Exited(0)

    async def info(self):
        raise BrokenError("the connection was lost")


async def test_run_ends_with_the_reason_node_lost_if_its_output_stream_breaks():
    assert await ActiveRun(Ended(b"a", breaks=True)).finish() == (NodeLost("anna"), None)
    whole = ActiveRun(Ended(b"a", b"b"))
    assert await whole.finish() == (Exited(0), None)
    assert whole.output == b"ab"


async def test_reply_of_the_guest_is_never_passed_to_the_output_callback():
    token, told = new_token(), []
    content = b"\xc3" + b"\xa4 " + token[:9].encode() + b"|" + token.encode() + with_length_prefix(b"reply")
    running = ActiveRun(Ended(*[bytes([byte]) for byte in content]), token, 1 << 20, told.append)
    await running.finish()
    assert "".join(told) == "ä " + token[:9] + "|"
