"""A short snippet takes one message to its worker and one reply, without losing files or input."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS

from wetware import AsyncSandbox
from wetware.wasm.isolation import messages
from wetware.wasm.isolation.stream_server import StreamServer

pytestmark = PYTHON_GUESTS
USE_FILES = "open('note', 'w').close()"


@pytest.mark.slow
async def test_short_snippet_takes_one_message_each_way_also_after_using_files(monkeypatch):
    def send(self, kind, *rest):
        sent.append(kind)
        original_send(self, kind, *rest)

    def handle_message(self, kind, content):
        received.append(kind)
        return original_handle(self, kind, content)

    sent, received = [], []
    original_send, original_handle = StreamServer._send, StreamServer._handle_message
    async with AsyncSandbox(isolation="process") as box:
        await box.run(USE_FILES)
        await box.run("0")
        monkeypatch.setattr(StreamServer, "_send", send)
        monkeypatch.setattr(StreamServer, "_handle_message", handle_message)
        assert (await box.run("6 * 7")).value == 42
        assert sent == [messages.INPUT_DATA]
        # Separate writes would be flushed only once the guest waits, after both.
        of_output = [kind for kind in received if kind in {messages.WRITE_OUTPUT, messages.FLUSH_OUTPUT}]
        assert of_output[-4:] == [messages.WRITE_OUTPUT, messages.FLUSH_OUTPUT] * 2


@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_short_reply_is_used_only_by_steps_without_files(isolation):
    async with AsyncSandbox(isolation=isolation) as box:
        for source, files in (
            (USE_FILES, {"note": b""}),
            ("open('note').read()", {}),
            ("import os; os.rename('note', 'moved')", {"moved": b""}),
            ("open('/tmp/hidden', 'w').close()", {}),
            ("file = open('moved', 'w'); file.write('a')", {"moved": b"a"}),
            ("file.write('b')", {"moved": b"ab"}),  # only the guest's buffer has it
            ("file.close()", {}),
        ):
            result = await box.run(f"{source}\nprint('end', end='')\n42")
            assert (result.value, result.stdout, result.files) == (42, "end", files), source
