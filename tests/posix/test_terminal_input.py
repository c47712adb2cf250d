"""The keys of a terminal, as its programs read them."""

from unittest.mock import Mock

import pytest

from wetware.wasm.posix.calls import descriptors
from wetware.wasm.posix.host_streams import HostStream
from wetware.wasm.posix.terminal_input import MAX_TYPED_BYTES, TerminalInput, prompt_arguments
from wetware.wasm.streams.inputs import BytesInput, PipeInput

SIGNAL = None


@pytest.mark.parametrize(
    ("events", "reads"),
    [
        ([b"a\nb\nc"], [b"a\n", b"b\n", b"c"]),
        ([b"a\n\x04b\n"], [b"a\n", b"", b"b\n"]),
        ([b"a\x04"], [b"a"]),
        ([b"a", b"\x04\x04b\n"], [b"a", b"", b"b\n"]),
        ([b"a\n\x03", SIGNAL, b"b\n"], [b"b\n"]),
        ([SIGNAL, b"a\n", b"b\n\x03c\n"], [b"c\n"]),
        ([SIGNAL, SIGNAL, b"\x03a\n", b"\x03", b"b\n"], [b"b\n"]),
    ],
)
async def test_reads_end_at_lines_and_keys(events, reads):
    terminal, seen = TerminalInput(pipe := PipeInput()), []
    for event in events:
        if event is SIGNAL:
            terminal.on_interrupt()
        else:
            await pipe.feed(event)
        while terminal.available(Mock()) is not None:
            seen.append(terminal.read(Mock(), 100))
    assert seen == reads
    assert terminal.read(Mock(), 100) is None
    pipe.feed_eof()
    assert [terminal.read(Mock(), 100) for _ in "ab"] == [b"", b""]


def test_pending_signal_interrupts_a_reader_before_it_sees_later_keys():
    keyboard = Mock(HostStream, is_keyboard=True, available=lambda _: 1)
    call = Mock(**{"files.get.return_value": keyboard, "process.pending": 2})
    assert descriptors.fd_read(call, 0, 0, 1, 0) is call.wait()
    assert descriptors.fd_read_line(call, 0, 0, 1, 10, 0) is call.wait()
    assert descriptors._event(call, descriptors.abi.EVENTTYPE_FD_READ, 0) is None
    keyboard.read.assert_not_called()
    call.process.pending = 0
    assert descriptors._event(call, descriptors.abi.EVENTTYPE_FD_READ, 0) is not None


def test_long_input_is_taken_in_bounded_parts():
    terminal = TerminalInput(source := BytesInput(b"x" * 3 * MAX_TYPED_BYTES))
    assert terminal.read(Mock(), 1) == b"x"
    assert source.available(Mock()) == 2 * MAX_TYPED_BYTES


@pytest.mark.parametrize("line", ["python -", "python a.py", "python -V", "python -m a", "pip", "pytest -q"])
def test_only_a_python_without_a_program_gets_a_prompt(line):
    assert not prompt_arguments(f"/usr/bin/{line.split()[0]}", line.encode().split())
    assert prompt_arguments("/usr/bin/python3", [b"python3", b"-u"])
